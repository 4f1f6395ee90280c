package presence

import (
	"sync"
	"time"

	"muster/internal/jid"
	"muster/router/stanza"
)

// A remote watcher must receive "subscribed" before the presence (RFC 6121 section 3.1.5). That stanza travels through the
// message log, and the roster's change through the control log. Both reach the node that sends to the watcher, in either order.

// approvalWait limits the wait for the approval of a pending request. An administrator's approval has no stanza.
const approvalWait = 5 * time.Second

type subscription struct{ subject, watcher jid.JID }

// approval is a new subscription of which only one half has reached this node.
type approval struct {
	arrived    half
	introduced bool // the watcher was sent the subject's presence
}

type approvals struct {
	mu   sync.Mutex // held while a subject is introduced, so that a later change of presence follows
	open map[subscription]*approval
}

// withholds reports whether a watcher is yet to be sent the approval. It waits for an introduction in progress.
func (as *approvals) withholds(subject, watcher jid.JID) bool {
	as.mu.Lock()
	defer as.mu.Unlock()
	a := as.open[subscription{subject, watcher}]
	return a != nil && a.arrived == granted
}

// cancel forgets a subscription that has ended.
func (as *approvals) cancel(s subscription) {
	as.mu.Lock()
	defer as.mu.Unlock()
	delete(as.open, s)
}

// Sent must be called for each queued stanza that the outbound queue has passed to its transport.
func (f *Feature) Sent(p *stanza.Packet) {
	if p.Kind == stanza.KindPresence && p.Type == stanza.TypeSubscribed && f.reg.Router().IsLocal(p.From) {
		f.approveRemote(subscription{p.From.Bare(), p.To.Bare()}, heard, approvalWait)
	}
}

// remoteChanged follows the start or end of a remote watcher's subscription. Without a pending request, it is an
// automatic approval or an import.
func (f *Feature) remoteChanged(s subscription, subscribed, requested bool) {
	if !subscribed {
		f.audience.forget(s.subject)
		f.approvals.cancel(s)
		f.introduceRemote(s.subject, s.watcher, false)
		return
	}
	wait := grantWait
	if requested {
		wait = approvalWait
	}
	f.audience.forgetAnd(s.subject, func() { f.approveRemote(s, granted, wait) })
}

// approveRemote notes one half of an approval. The subject is introduced once the stanza is sent and the roster permits
// it, or after wait if no stanza follows.
func (f *Feature) approveRemote(s subscription, arrived half, wait time.Duration) {
	r, as := f.reg.Router(), &f.approvals
	if !sendsTo(r, s.watcher) {
		return
	}
	as.mu.Lock()
	defer as.mu.Unlock()
	if a := as.open[s]; a != nil && a.arrived != arrived {
		delete(as.open, s)
		f.introduceApproved(s, a)
		return
	}
	a := &approval{arrived: arrived}
	as.open[s] = a
	if arrived == heard { // a repeated request is approved without a change of the roster
		f.introduceApproved(s, a)
	}
	time.AfterFunc(wait, func() {
		r.Background(func() {
			as.mu.Lock()
			defer as.mu.Unlock()
			if as.open[s] == a {
				delete(as.open, s)
				f.introduceApproved(s, a)
			}
		})
	})
}

func (f *Feature) introduceApproved(s subscription, a *approval) {
	if a.introduced {
		return
	}
	var all []*stanza.Packet
	all, a.introduced = f.Current(s.subject, s.watcher)
	for _, p := range all {
		f.reg.Router().RoutePacket(p)
	}
}
