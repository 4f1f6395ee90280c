package scenarios_test

import (
	"testing"

	groups "muster/feature/identity/groups/state"
	"muster/log"
)

const (
	getRoster = "<iq type='get' id='r'><query xmlns='jabber:iq:roster' ver='%s'/></iq>"
	rosterVer = `(?s).*ver='([^']+)'` // the last one
)

// inDividedGroup puts alice, bob and carol into a shared roster group, and alice, bob and dave into wall groups.
func inDividedGroup(t *testing.T, test func(h hospital, wall *log.Entry)) {
	inHospital(t, func(h hospital) {
		h.steps("home alice 2", "group Staff alice bob carol")
		h.must(joinsWallGroup("a", "alice"))
		h.must(joinsWallGroup("b", "bob"))
		h.must(joinsWallGroup("b", "dave"))
		h.steps("forget")
		test(h, wallBetween(wallGroup("a"), wallGroup("b")))
	})
}

func TestWallDividesSharedRosterGroup(t *testing.T) {
	inDividedGroup(t, func(h hospital, wall *log.Entry) {
		whole := h.capture(h.send("alice", getRoster, ""), rosterVer)
		h.send("carol", getRoster, "")

		h.must(wall)
		pushed := h.got("alice")
		h.want(pushed, `jid='bob@example.com' subscription='remove'`, `!carol`)
		h.want(h.got("carol"), `!<item`)
		h.got("bob") // the end of the presence that he had
		divided := h.capture(pushed, rosterVer)
		h.want(h.send("alice", getRoster, divided), `type='result'`, `!<item`)
		h.want(h.send("alice", getRoster, whole), `jid='carol@`, `!bob`)
		h.want(h.send("bob", getRoster, ""), `jid='carol@`, `!alice`)
		h.want(h.send("carol", getRoster, ""), `jid='alice@`, `jid='bob@`)

		h.steps("do wall.delete name=deal")
		h.want(h.got("alice"), `jid='bob@example.com' subscription='both'><group>Staff`)
		h.want(h.send("alice", getRoster, divided), `jid='bob@`, `jid='carol@`)
	})
}

func TestSharedRosterGroupNamesNobodyAcrossAWall(t *testing.T) {
	inDividedGroup(t, func(h hospital, wall *log.Entry) {
		h.must(wall)
		h.steps("forget")
		version := h.capture(h.send("alice", getRoster, ""), rosterVer)

		for _, step := range []string{
			"group Staff alice bob carol dave", "name dave Dave Dunn", "online dave/desk", "close dave/desk",
			"group Staff alice bob carol", "delete bob", "home alice 3",
		} {
			h.steps(step, "wait 1s")
			if got := h.got("alice"); got != "" {
				t.Errorf("after %q, alice received %s", step, got)
			}
		}
		h.want(h.send("alice", getRoster, version), `type='result'`, `!bob`, `!dave`)

		h.steps("group Staff alice carol dave")
		const remove = "<iq type='set' id='s'><query xmlns='jabber:iq:roster'><item jid='dave@example.com' subscription='remove'/></query></iq>"
		h.want(h.send("alice", remove), `item-not-found`, `!Staff`)
	})
}

func TestOwnContactStaysAcrossAWall(t *testing.T) {
	inDividedGroup(t, func(h hospital, wall *log.Entry) {
		const rename = "<iq type='set' id='s'><query xmlns='jabber:iq:roster'><item jid='bob@example.com' name='%s'/></query></iq>"
		h.send("alice", getRoster, "")
		h.send("alice", rename, "Bobby")

		h.must(wall)
		h.want(h.got("alice"), `name='Bobby' subscription='none'`, `!Staff`)
		h.want(h.send("alice", rename, "Rob"), `name='Rob' subscription='none'`, `!Staff`)
		h.want(h.send("alice", getRoster, ""), `name='Rob' subscription='none'/>`)
	})
}

// One log record takes carol out of the shared roster group and puts her behind the wall.
func TestTransferLeavesSharedRosterGroup(t *testing.T) {
	inDividedGroup(t, func(h hospital, wall *log.Entry) {
		h.must(wall)
		h.send("alice", getRoster, "")

		leaves := groups.RosterEntry("Staff", "Staff", nil, []string{at("carol")})
		if _, err := h.Propose(t.Context(), joinsWallGroup("b", "carol"), leaves); err != nil {
			t.Fatal(err)
		}
		h.want(h.got("alice"), `jid='carol@example.com' subscription='remove'`, `unavailable[^>]*carol@|carol@[^>]*unavailable`, `!bob`)
	})
}
