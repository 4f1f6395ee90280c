package scenarios_test

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/router/session"
	"muster/router/stanza"
)

func (c *managedConn) Numbered() (uint32, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.acked + uint32(len(c.unacked)), !c.ambiguous
}

// watchingClient is a managedClient that applies the presence of its contacts.
type watchingClient struct {
	*managedClient
	contacts []*client
	view     map[jid.JID]string // status by resource
	want     map[jid.JID]string
}

const watchedContacts = 40

// apply reads all but the last inFlight stanzas, and returns how many were a contact's available presence.
func (c *watchingClient) apply(inFlight int) (available int) {
	c.w.settle()
	first := c.h
	c.receive(inFlight)
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	for _, p := range c.conn.unacked[first-c.conn.acked : c.h-c.conn.acked] {
		if status, ok := p.Child(stanza.NSClient, "status"); ok {
			c.view[p.From] = p.Element(status).Text()
			available++
		} else if p.Type == stanza.TypeUnavailable {
			maps.DeleteFunc(c.view, func(j jid.JID, _ string) bool { return j == p.From || j.Bare() == p.From })
		}
	}
	return available
}

func (c *watchingClient) setStatus(contact int, status string) {
	c.contacts[contact].send("<presence><status>" + status + "</status></presence>")
	c.want[c.contacts[contact].session.JID()] = status
}

func (c *watchingClient) block(contact int, command string) {
	c.contacts[contact].send("<iq type='set' id='b'><" + command + " xmlns='urn:xmpp:blocking'><item jid='bob@example.com'/></" + command + "></iq>")
}

// withWatcher runs a test with bob at node 3, after that node has reported his view. His contacts are at node 1.
func withWatcher(t *testing.T, home int, test func(t *testing.T, bob *watchingClient)) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		defer w.close()
		w.step("users bob")
		w.step(fmt.Sprint("home bob ", home))
		bob := &watchingClient{view: map[jid.JID]string{}, want: map[jid.JID]string{}}
		for i := range watchedContacts {
			name := fmt.Sprint("contact", i)
			for _, step := range []string{"users " + name, "home " + name + " 1", "befriend bob " + name} {
				w.step(step)
			}
			bob.contacts = append(bob.contacts, w.loginAt(1, name+"/desk"))
			bob.setStatus(i, "in")
		}
		bob.managedClient = w.managedAt(3, "bob", "desk")
		bob.apply(0)
		time.Sleep(2 * session.CopyEvery)
		test(t, bob)
		if !maps.Equal(bob.view, bob.want) {
			t.Errorf("bob sees %v, want %v", bob.view, bob.want)
		}
	})
}

func TestResumptionSendsWhatChanged(t *testing.T) {
	slow.Test(t)
	nothing := func(*watchingClient) {}
	for name, tc := range map[string]struct {
		before, after func(*watchingClient) // the crash
		most          int
	}{
		"no change": {nothing, nothing, 0},
		"changes meanwhile": {nothing, func(bob *watchingClient) {
			bob.setStatus(0, "out")
			bob.contacts[1].session.End(true, nil)
			bob.block(2, "block")
			delete(bob.want, bob.contacts[1].session.JID())
			delete(bob.want, bob.contacts[2].session.JID())
		}, watchedContacts / 3},
		"reported change not received": {func(bob *watchingClient) {
			bob.setStatus(0, "out")
			time.Sleep(2 * session.CopyEvery)
		}, nothing, watchedContacts},
		"received change undone": {func(bob *watchingClient) {
			bob.setStatus(0, "out")
			bob.setStatus(0, "in")
			bob.apply(1)
		}, nothing, watchedContacts},
		"received block undone": {func(bob *watchingClient) {
			bob.block(0, "block")
			bob.apply(0)
		}, func(bob *watchingClient) { bob.block(0, "unblock") }, watchedContacts},
	} {
		for home := 1; home <= 3; home++ {
			t.Run(fmt.Sprint(name, ", home ", home), func(t *testing.T) {
				withWatcher(t, home, func(t *testing.T, bob *watchingClient) {
					tc.before(bob)
					bob.w.step("kill 3")
					tc.after(bob)
					bob.w.settle()
					bob.resume(2)
					if got := bob.apply(0); got > tc.most {
						t.Errorf("%d presences were resent, want at most %d", got, tc.most)
					}
					bob.contacts[9].session.End(true, nil) // the new node must know the resources that it did not send
					delete(bob.want, bob.contacts[9].session.JID())
					bob.apply(0)
				})
			})
		}
	}
}

// TestHandoverAfterReconciliation: the client reaches the reported count at another node, with other presence.
func TestHandoverAfterReconciliation(t *testing.T) {
	withWatcher(t, 1, func(_ *testing.T, bob *watchingClient) {
		bob.setStatus(0, "out")
		time.Sleep(2 * session.CopyEvery)
		reported := bob.h + 1
		bob.w.step("kill 3")
		bob.setStatus(0, "lunch")
		bob.resume(2)
		bob.w.settle()
		sent, _ := bob.conn.Numbered()
		bob.apply(int(sent - reported))
		bob.setStatus(0, "out")
		bob.resume(1)
		bob.apply(0)
	})
}

func TestRepeatPresenceSendsEverything(t *testing.T) {
	withWatcher(t, 1, func(_ *testing.T, bob *watchingClient) {
		clear(bob.view)
		bob.conn.s.RepeatPresence()
		bob.apply(0)
	})
}
