package scenarios_test

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/identity/groups/state"
	"muster/router/stanza"
)

func (c *managedClient) rosterPushes() (ids []string) {
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	for _, p := range c.conn.unacked {
		if p.Type == stanza.TypeSet && p.Has(stanza.NSRoster, "query") {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// TestRosterAfterResumption: after a crash, only unanswered pushes are repeated, and only an unanswered group change ends the session.
func TestRosterAfterResumption(t *testing.T) {
	contacts := func(c *managedClient) {
		for _, name := range []string{"x", "y"} {
			c.send("<iq type='set' id='s'><query xmlns='jabber:iq:roster'><item jid='" + name + "@example.net'/></query></iq>")
		}
	}
	alone := func(c *managedClient) { c.w.do("roster.group-add", []string{"group=Sales", "users=" + at("bob")}) }
	group := func(c *managedClient) {
		alone(c)
		c.w.do("roster.group-add", []string{"group=Sales", "users=" + at("alice")})
	}
	deleted := func(c *managedClient) {
		group(c)
		c.w.do("roster.group-delete", []string{"group=Sales"})
	}
	batch := func(c *managedClient) {
		both := []string{at("alice"), at("bob")}
		c.w.must(state.RosterEntry("1", "Old", both, nil))
		if _, err := c.w.Propose(c.w.t.Context(), state.RosterEntry("2", "New", both, nil),
			state.RosterEntry("1", "Old", nil, both), state.RosterEntry("3", "Other", both[:1], nil)); err != nil {
			c.w.t.Fatal(err)
		}
	}
	request := func(c *managedClient) {
		c.w.managedAt(1, "alice", "pad").send("<presence type='subscribe' to='bob@example.com'/>")
	}
	for _, tc := range []struct {
		name                 string
		change               func(*managedClient)
		unanswered, repeated int
		homeMoves            bool // instead of a resumption
		handover             bool // instead of a crash
		ended                stanza.StreamCondition
	}{
		{name: "answered", change: contacts},
		{name: "partly answered", change: contacts, unanswered: 1, repeated: 2},
		{name: "request in an empty roster", change: request},
		{name: "alone in a group", change: alone},
		{name: "group answered", change: group},
		{name: "group deleted", change: deleted},
		{name: "several groups in one log record", change: batch},
		{name: "group unanswered", change: group, unanswered: 1, ended: stanza.StreamReset},
		{name: "group still queued", change: group, unanswered: 1, homeMoves: true},
		{name: "partly answered, handed over", change: contacts, unanswered: 1, handover: true},
		{name: "group unanswered, handed over", change: group, unanswered: 1, handover: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 3)
				defer w.close()
				w.settle()
				w.step("users alice bob")
				w.step("home bob 1")
				bob := w.managedAt(3, "bob", "desk")
				bob.send("<iq type='get' id='g'><query xmlns='jabber:iq:roster'/></iq>")
				time.Sleep(time.Second)
				tc.change(bob)
				time.Sleep(time.Second)
				ids := bob.rosterPushes()
				for _, id := range ids[:len(ids)-tc.unanswered] {
					bob.send("<iq type='result' id='" + id + "'/>")
				}
				bob.receive(0)
				bob.acknowledge()
				time.Sleep(time.Second)
				switch {
				case tc.homeMoves:
					w.step("home bob 2")
				case tc.handover:
					bob.resume(2)
				default:
					w.step("kill 3")
					bob.resume(2)
				}
				time.Sleep(5 * time.Second)
				repeated := len(bob.rosterPushes())
				bob.conn.mu.Lock()
				defer bob.conn.mu.Unlock()
				if repeated != tc.repeated || bob.conn.ended != tc.ended {
					t.Errorf("%d pushes and stream error %q, want %d and %q", repeated, bob.conn.ended, tc.repeated, tc.ended)
				}
			})
		})
	}
}
