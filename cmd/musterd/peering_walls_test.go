package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/feature/compliance/walls"
	blocking "muster/feature/contacts/blocking/state"
	directory "muster/feature/identity/groups/state"
	peers "muster/feature/identity/peers/state"
	"muster/feature/peering/move"
	"muster/fsm/user"
	"muster/internal/testutil/slow"
	"muster/router"
)

func buildWall(c *nodetest.Cluster, x, y string) {
	c.MustDo("wall.add-members", walls.Membership{Group: "x", Users: []string{x}}, nil)
	c.MustDo("wall.add-members", walls.Membership{Group: "y", Users: []string{y}}, nil)
	c.MustDo("wall.set", walls.WallInput{Name: "deal", SideA: []string{"group:x"}, SideB: []string{"group:y"}}, nil)
}

func awaitWall(x, y string, want bool, clusters ...*nodetest.Cluster) {
	for _, c := range clusters {
		c.Until(fmt.Sprintf("%s separates %s and %s: %t", c.Name(), x, y, want), trafficWait, func() bool {
			ready := c.Ready()
			return len(ready) > 0 && !slices.ContainsFunc(ready, func(h *nodetest.Host) bool {
				return h.Node().Router().May(nodetest.User(x), router.Route, nodetest.User(y)) == want
			})
		})
	}
}

func awaitPeerWall(c *nodetest.Cluster, link string) {
	c.Until("the wall of a is listed as "+link, trafficWait, func() bool {
		var list walls.WallList
		c.MustDo("wall.list", nil, &list)
		return len(list.PeerWalls) == 1 && list.PeerWalls[0].Peer == "a" && list.PeerWalls[0].Link == link
	})
}

func TestWallsApplyAcrossTheMesh(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		buildWall(a, "bob@sim.test", "carol@sim.test")
		awaitWall("bob", "carol", true, a, b, c)
		awaitPeerWall(b, "connected")
		wantRefusal(t, b.Do("wall.delete", walls.WallName{Name: "deal", Peer: "a"}, nil), "delete it there")

		// The copy survives an outage, a restart and a rename, also when the next report still has the old JID.
		m.Cut(a, b)
		b.KillAll()
		b.StartAll()
		awaitPeerWall(b, "unreachable")
		b.Must(user.RenameEntry("bob@sim.test", "robert@sim.test"))
		awaitWall("robert", "carol", true, b, c)
		a.MustDo("wall.add-members", walls.Membership{Group: "x", Users: []string{mover}}, nil)
		awaitWall("alice", "carol", true, c)
		time.Sleep(time.Second)
		awaitWall("robert", "carol", true, c)
		m.Heal(a, b)
		awaitWall("bob", "carol", false, a, b, c)
		awaitWall("robert", "carol", true, a, b, c)

		// A moved user stays behind the wall, even after the source is removed.
		acceptMoves(b, "a")
		a.MustDo("user.move", move.Request{Users: []string{mover}, To: "b", Force: true}, nil)
		awaitPhase(a, "done")
		b.Must(removalOf(b, "a"))
		awaitPeerWall(b, "removed")
		alice := b.Login("alice", "desk", nil)
		chatTo(alice, "carol", "secret")
		alice.Expect("policy-violation")
		b.MustDo("wall.delete", walls.WallName{Name: "deal", Peer: "a"}, nil)
		a.MustDo("wall.delete", walls.WallName{Name: "deal"}, nil)
		awaitWall("alice", "carol", false, a, b, c)
		for _, one := range []*nodetest.Cluster{b, c} {
			one.Until("the members are deleted", trafficWait, func() bool { return blocking.PeerWallMembers.Range(controlOf(one)).Count() == 0 })
		}
	})
}

func TestMessageStaysOnItsSideAcrossTheMesh(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		buildWall(a, "bob@sim.test", "carol@sim.test")
		awaitWall("bob", "carol", true, a, b, c)
		author := router.Author{JID: nodetest.User("bob"), Account: "bob@sim.test", Written: time.Now()}

		time.Sleep(time.Minute)
		a.MustDo("wall.remove-members", walls.Membership{Group: "x", Users: []string{"bob@sim.test"}}, nil)
		awaitWall("bob", "carol", false, a, b, c)
		later := author
		later.Written = time.Now().Add(time.Minute)

		for _, one := range []*nodetest.Cluster{a, b, c} {
			r, carol := one.Ready()[0].Node().Router(), nodetest.User("carol")
			if r.MayRead(carol, author) || !r.MayRead(carol, later) {
				t.Errorf("on %s, carol reads the earlier message: %v, the later one: %v", one.Name(), r.MayRead(carol, author), r.MayRead(carol, later))
			}
		}
	})
}

func TestMeshWallsOfGroupsAndDomains(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		bob, dave := b.Login("bob", "desk", nil), c.Login("dave@c.example", "desk", nil)
		subscribeBoth(bob, dave)
		showAndSee(b, dave, bob, "working")
		a.Must(directory.RosterEntry("7", "Trading", []string{"alice@sim.test"}, nil))
		b.Must(directory.RosterEntry("7", "Trading", []string{"bob@sim.test"}, nil))
		large := make([]string, 5000) // several entries
		for i := range large {
			large[i] = fmt.Sprintf("u%d@bank.example", i)
		}
		a.MustDo("wall.add-members", walls.Membership{Group: "large", Users: large}, nil)
		a.MustDo("wall.set", walls.WallInput{Name: "deal", SideA: []string{"ldap:Trading"}, SideB: []string{"domain:c.example", "group:large"}}, nil)
		awaitWall("alice", "u4999@bank.example", true, a, b, c)
		awaitWall("bob", "dave@c.example", true, a, b, c)
		awaitWall("bob", "hall@conference-c.c.example", false, b)
		seesStatus(b, bob, dave, "")
		b.Must(directory.RosterEntry("7", "Trading", nil, []string{"bob@sim.test"}))
		awaitWall("bob", "dave@c.example", false, a, b, c)
		seesStatus(b, bob, dave, "working")

		// A presumed member stays on the domain's side too, in every cluster.
		c.Must(directory.Update{ID: "7", Name: "Trading", Put: []directory.Member{directory.Presume("new@c.example")}}.Entry())
		awaitWall("new@c.example", "dave@c.example", true, a, b, c)
		awaitWall("alice@sim.test", "new@c.example", true, a, b, c)
	})
}

// deleteBob deletes bob on his cluster, and returns his alias.
func deleteBob(c *nodetest.Cluster) string {
	c.Must(user.DeleteEntry(controlOf(c), "bob@sim.test"))
	return user.DeletedWith(controlOf(c), "bob@sim.test")[0].Alias
}

// awaitJournal waits until the peers have applied a cluster's renames, deletions and restores.
func awaitJournal(from *nodetest.Cluster, clusters ...*nodetest.Cluster) {
	for _, c := range clusters {
		peer, _ := peeringOf(from.AnyReady()).PeerByName(c.Name())
		from.Until(c.Name()+" has applied the journal", trafficWait, func() bool { return !peers.Confirmable(controlOf(from), peer.ID, math.MaxUint64) })
	}
}

// wallOffNextHolder gives bob's JID to a new account on cluster a, and separates that from carol.
func wallOffNextHolder(a, home *nodetest.Cluster) {
	awaitJournal(home, a)
	a.Must(user.CreateEntry(user.User{Name: "bob@sim.test", IM: true}))
	awaitIdentity(home, a, "bob@sim.test")
	buildWall(a, "bob@sim.test", "carol@sim.test")
}

func TestRestoredUserIsNotBehindTheNextHoldersWall(t *testing.T) {
	for name, late := range map[string]bool{"in order": false, "the third cluster learns of the deletion last": true} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
				a, b, c := meshOfThree(m, 1, 1)
				if late {
					m.Cut(b, c)
				}
				alias := deleteBob(b)
				wallOffNextHolder(a, b)
				awaitWall("bob", "carol", true, a, b, c)

				b.Must(user.RestoreEntry(alias, "robert@sim.test"))
				awaitIdentity(a, b, "robert@sim.test")
				m.Heal(b, c)
				awaitJournal(b, a, c)
				awaitWall("robert", "carol", false, a, b, c)
				awaitWall("bob", "carol", true, a, b, c)
			})
		})
	}
}

// Cluster c restores bob with an outdated copy of the wall, in which his JID has meanwhile passed to the next holder.
func TestRestoredUserLeavesAWallAtThePeersNextReport(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		buildWall(a, "bob@sim.test", "carol@sim.test")
		awaitWall("bob", "carol", true, a, b, c)

		m.Cut(a, c)
		a.MustDo("wall.remove-members", walls.Membership{Group: "x", Users: []string{"bob@sim.test"}}, nil)
		alias := deleteBob(b)
		wallOffNextHolder(a, b)
		b.Must(user.RestoreEntry(alias, "robert@sim.test"))
		awaitWall("robert", "carol", true, c)

		m.Heal(a, c)
		awaitWall("robert", "carol", false, a, b, c)
		awaitWall("bob", "carol", true, a, b, c)
	})
}

// Bob is in a group of cluster a, which is unreachable when he is restored as robert.
func TestRestoredUserStaysBehindAnUnreachablePeersWall(t *testing.T) {
	slow.Test(t)
	const pulled = 5 * time.Second // of virtual time, in which a change reaches every peer that it can reach

	for _, steps := range []string{
		"wall cut delete reuse",
		"delete wall cut reuse",
		"wall delete reuse cut",
		"delete reuse wall cut",
		"delete cut reuse wall heal cut",
		"cut-b delete wall reuse",
		"cut-b delete reuse wall",
		"cut-b delete reuse add wall",
	} {
		t.Run(steps, func(t *testing.T) {
			inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
				a, b, c := meshOfThree(m, 1, 1)
				add := func() {
					a.MustDo("wall.add-members", walls.Membership{Group: "x", Users: []string{"bob@sim.test"}}, nil)
				}
				if !strings.Contains(steps, "add") {
					add()
				}

				var alias string
				for step := range strings.FieldsSeq(steps) {
					switch step {
					case "add":
						add()
					case "wall":
						buildWall(a, mover, "carol@sim.test")
					case "delete":
						alias = deleteBob(b)
					case "reuse":
						b.Must(user.CreateEntry(user.User{Name: "bob@sim.test", IM: true}))
					case "cut":
						m.Cut(a, b)
						m.Cut(a, c)
					case "cut-b":
						m.Cut(a, b)
					case "heal":
						m.Heal(a, b)
						m.Heal(a, c)
						awaitWall("bob", "carol", true, b, c)
					}
					time.Sleep(pulled)
				}

				b.Must(user.RestoreEntry(alias, "robert@sim.test"))
				awaitWall("robert", "carol", true, c)
				if !strings.HasPrefix(steps, "cut-b") { // otherwise b has never had the wall
					awaitWall("robert", "carol", true, b)
				}

				m.Heal(a, b)
				m.Heal(a, c)
				awaitJournal(b, a, c)
				time.Sleep(pulled)
				awaitWall("robert", "carol", true, a, b, c)
			})
		})
	}
}

func TestRestoredUserStaysBehindAWallBesideADuplicate(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		buildWall(a, "bob@sim.test", "carol@sim.test")
		awaitWall("bob", "carol", true, a, b, c)

		m.Cut(a, b)
		m.Cut(a, c)
		c.Must(user.CreateEntry(user.User{Name: "bob@sim.test", IM: true}))
		alias := deleteBob(b)
		awaitJournal(b, c)
		b.Must(user.RestoreEntry(alias, "robert@sim.test"))
		awaitWall("robert", "carol", true, b, c)
	})
}

// Cluster a shelves the restored user's memberships, because it has an account with the new JID.
func TestRestoredUserStaysBehindAWallAsADuplicate(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		a.MustDo("wall.add-members", walls.Membership{Group: "x", Users: []string{"bob@sim.test"}}, nil)
		alias := deleteBob(b)
		awaitJournal(b, a, c)
		buildWall(a, mover, "carol@sim.test")
		awaitWall("alice", "carol", true, a, b, c)

		m.Cut(a, b)
		m.Cut(a, c)
		a.Must(user.CreateEntry(user.User{Name: "robert@sim.test", IM: true}))
		b.Must(user.RestoreEntry(alias, "robert@sim.test"))
		awaitWall("robert", "carol", true, b, c)

		m.Heal(a, b)
		m.Heal(a, c)
		awaitJournal(b, a, c)
		a.MustDo("wall.add-members", walls.Membership{Group: "x", Users: []string{"dave@c.example"}}, nil)
		awaitWall("dave@c.example", "carol", true, b, c)
		awaitWall("robert", "carol", true, b, c)
	})
}
