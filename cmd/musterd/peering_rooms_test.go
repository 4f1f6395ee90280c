package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
)

// Only the client's cluster notices an outage, as when the room's cluster was suspended. The room must learn that the client has left.
func TestPeerRoomDropsDepartedOccupant(t *testing.T) {
	slow.Test(t)
	for _, kill := range []string{"before", "after"} {
		t.Run("node failure "+kill, func(t *testing.T) {
			inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
				a, b := m.Add("a", 3), m.Add("b", 1)
				a.CreateUsers("alice")
				b.CreateUsers("bob")
				m.Peer(a, b)
				a.Until("all nodes vote", trafficWait, func() bool { return strings.Count(a.Describe(), "voters [1 2 3]") == 6 })
				const own, onB = "hall@conference.sim.test", "hall@conference-b.sim.test"
				home := func() *nodetest.Host {
					id, _ := a.AnyReady().Node().Router().ServiceHome(jid.MustParse(onB))
					return a.Hosts()[id-1]
				}
				first := home()
				alice, bob := a.Login("alice", "desk", a.Hosts()[first.ID%3]), b.Login("bob", "desk", nil)
				createRoom(bob, own)
				joinRoom(alice, onB)
				time.Sleep(time.Second)
				if kill == "before" {
					first.Kill(100)
					time.Sleep(5 * time.Second)
				}
				isolated, other := home(), b.AnyReady().Name
				m.Net.Cut(isolated.Name, other)
				m.Net.Cut(other, isolated.Name)
				alice.Expect(`from="`+onB+`/alice"`, `code="333"`)
				if kill == "after" {
					first.Kill(100)
				}
				time.Sleep(5 * time.Second)
				m.Net.Heal(isolated.Name, other)
				m.Net.Heal(other, isolated.Name)
				bob.Expect(`from="`+own+`/alice"`, `type="unavailable"`)
			})
		})
	}
}

// The users' clusters have the wall, and the room's cluster cannot copy it, as in an older release.
func TestWallsApplyInPeerRooms(t *testing.T) {
	slow.Test(t)
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		for _, cluster := range []*nodetest.Cluster{a, b, c} {
			peeringOf(cluster.AnyReady()).Handle("walls.pull", nil)
		}
		time.Sleep(time.Minute) // for the pending pulls to end
		for _, cluster := range []*nodetest.Cluster{a, b} {
			cluster.MustDo("wall.add-members", map[string]any{"group": "x", "users": []string{"alice@sim.test"}}, nil)
			cluster.MustDo("wall.add-members", map[string]any{"group": "y", "users": []string{"bob@sim.test"}}, nil)
			cluster.MustDo("wall.set", map[string]any{"name": "w", "side_a": []string{"group:x"}, "side_b": []string{"group:y", "domain:c.example"}}, nil)
		}
		alice, bob, carol, dave := a.Login("alice", "desk", nil), b.Login("bob", "desk", nil), c.Login("carol", "desk", nil), c.Login("dave@c.example", "desk", nil)
		const own, onC = "hall@conference.sim.test", "hall@conference-c.sim.test"
		createRoom(carol, own)
		askIQ(carol, "set", own, "<query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'><field var='muc#roomconfig_whois'><value>anyone</value></field></x></query>")
		joinRoom(alice, onC)
		sayIn(alice, onC, "secret")
		carol.Expect("secret")

		// The later one is refused, and the earlier one notices nothing.
		mustContain(t, "join", joinRoom(bob, onC), `type="error"`, "policy-violation")
		carol.Expect(`from="`+own+`/bob"`, `type="unavailable"`)
		time.Sleep(time.Minute)
		sayIn(alice, onC, "still here")
		alice.Expect("still here")
		if got := append(bob.Received("alice"), alice.Received("bob")...); got != nil {
			t.Errorf("crossed the wall: %q", got)
		}

		// A cluster without the wall admits its user, so the local occupant leaves.
		joinRoom(dave, own)
		sayIn(dave, own, "from the other side")
		alice.Expect(`from="`+onC+`/alice"`, `type="unavailable"`, `code="321"`, "ethical wall")
		carol.Expect(`from="`+own+`/alice"`, `type="unavailable"`)
		if got := alice.Received("dave"); got != nil {
			t.Errorf("crossed the wall: %q", got)
		}
		mustContain(t, "join after the other has left", joinRoom(bob, onC), `code="110"`)

		var jobs json.RawMessage
		a.MustDo("job.list", nil, &jobs)
		mustContain(t, "jobs", string(jobs), "cannot update the ethical walls of peer c")
	})
}
