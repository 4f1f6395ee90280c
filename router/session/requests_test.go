package session

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/stanza"
)

// asker is a logged-in client that sends IQ requests.
type asker struct {
	*rig
	*client
	s   *Session
	req frame.Attach
}

func withAsker(t *testing.T, test func(t *testing.T, a *asker)) {
	synctest.Test(t, func(t *testing.T) {
		a := &asker{rig: newRig(t)}
		a.s, a.client, a.req = a.login()
		test(t, a)
	})
}

func (a *asker) ask(id string, to jid.JID) {
	if err := a.s.Receive(a.t.Context(), stanza.WithInner(stanza.KindIQ, stanza.TypeGet, id, a.s.JID(), to, nil)); err != nil {
		a.t.Fatal(err)
	}
}

func (a *asker) answer(id string, from jid.JID) {
	a.update(a.req, frame.Item{Op: frame.OpDeliver, Packet: stanza.WithInner(stanza.KindIQ, stanza.TypeResult, id, from, a.s.JID(), nil)})
}

func (a *asker) credit(n uint64) { a.update(a.req, frame.Item{Op: frame.OpCredit, N: n}) }

// wait passes time as the router does.
func (a *asker) wait(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(CopyEvery) {
		a.table.ExpireRequests()
	}
}

func TestLostAnswerBecomesOneError(t *testing.T) {
	withAsker(t, func(t *testing.T, a *asker) {
		a.ask("1", addr("ann"))
		a.wait(3 * answerTimeout)
		a.want(t) // a home node has yet to process it

		a.credit(1)
		a.wait(answerTimeout)
		a.want(t)
		a.wait(2 * CopyEvery)
		a.want(t, "iq error ann 1")

		a.wait(3 * answerTimeout) // as when a node returns after an outage
		a.answer("1", addr("ann"))
		a.wait(3 * answerTimeout)
		a.want(t)
		if a.table.Unanswered() != 1 || a.s.requests != nil {
			t.Errorf("%d requests were counted, and %v are remembered", a.table.Unanswered(), a.s.requests)
		}
	})
}

func TestReplayedRequestIsAnsweredOnce(t *testing.T) {
	withAsker(t, func(t *testing.T, a *asker) {
		a.ask("1", addr("ann"))
		a.answer("1", addr("ann"))
		a.answer("1", addr("ann"))
		a.want(t, "iq result ann 1")

		a.ask("1", addr("ann"))
		a.ask("1", addr("cy"))
		a.answer("1", addr("cy"))
		a.answer("1", addr("ann"))
		a.credit(3)
		a.wait(3 * answerTimeout)
		a.want(t, "iq result cy 1", "iq result ann 1")
	})
}

func TestClientsAndOtherServersMayTakeTheirTime(t *testing.T) {
	withAsker(t, func(t *testing.T, a *asker) {
		remote := jid.JID{Local: "far", Domain: remoteDomain}
		a.ask("1", addr("ann"))
		a.answer("1", addr("ann"))
		a.ask("1", addr("ann/desk"))
		a.ask("1", remote)
		a.credit(3)
		a.wait(answerTimeout / 2)
		a.answer("1", addr("ann/desk"))
		a.wait(time.Hour)
		a.answer("1", remote)
		a.want(t, "iq result ann 1", "iq result ann 1", "iq result far 1")
	})
}

func TestOpenRequestsMoveWithTheSession(t *testing.T) {
	withAsker(t, func(t *testing.T, a *asker) {
		a.ask("answered", addr("ann"))
		a.ask("open", addr("ann"))
		a.ask("sent again by the client", addr("ann"))
		a.answer("answered", addr("ann"))
		a.credit(2)
		open := a.s.openRequests()

		next := &asker{rig: newRig(t)}
		next.s, next.client, next.req = next.login()
		next.s.restoreRequests(open)
		next.answer("answered", addr("ann"))
		next.wait(2 * answerTimeout)
		next.want(t, "iq error ann open")
	})
}

func TestTooManyOpenRequestsAreRefused(t *testing.T) {
	withAsker(t, func(t *testing.T, a *asker) {
		for i := range uint64(maxRequests) {
			a.ask(fmt.Sprint(i), addr("ann"))
			a.credit(i + 1)
		}
		err := a.s.Receive(t.Context(), stanza.WithInner(stanza.KindIQ, stanza.TypeGet, "more", a.s.JID(), addr("ann"), nil))
		if !fault.Is(err, fault.Overloaded) {
			t.Errorf("a further request: %v", err)
		}

		a.answer("0", addr("ann"))
		a.ask("more", addr("ann"))
	})
}

var peerUser = jid.JID{Local: "peer", Domain: remoteDomain}

// A peer cluster sends its answer again if the node that had the link fails.
func TestPeerAnswersOnce(t *testing.T) {
	withAsker(t, func(t *testing.T, a *asker) {
		a.ask("1", peerUser)
		a.answer("1", peerUser)
		a.answer("1", peerUser)
		a.want(t, "iq result peer 1")
	})
}
