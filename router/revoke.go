package router

import (
	"sync"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
)

// Revocation is an event that says that access rights may have been withdrawn. Features and protocol adapters must then
// recheck any long-lived access, such as open sessions. Changes in quick succession are merged into one event.
//
// The event arrives with a delay, during which a user may have legitimately gained access again. A handler must
// therefore check the current state before it ends any access.
type Revocation struct {
	Accounts map[jid.JID]user.Revocation // accounts that lost rights, by bare JID; read-only
	Trust    bool                        // true if a setting or secret changed; handlers must check whether remote servers and other parties are still trusted
	All      bool                        // true if a Raft snapshot replaced the state; re-check every account. The Trust field is then also true
}

// Affects reports whether an account may have lost one of the rights.
func (e Revocation) Affects(account jid.JID, rights fsm.Rights) bool {
	return e.All || e.Accounts[account].Rights&rights != 0
}

// revocations passes Revocation events to the OnRevoke handlers. Changes that occur while the handlers are busy are
// merged into a single next event.
type revocations struct {
	handlers []func(Revocation)

	mu      sync.Mutex
	next    *Revocation
	running bool
}

// recordRevocation checks whether a state change may withdraw access rights, and if so adds it to the pending
// Revocation event.
func (r *Router) recordRevocation(c fsm.Change) {
	if c.Table == config.SettingTable || c.Table == cluster.SecretTable {
		r.revoke(func(e *Revocation) { e.Trust = true })
	}
	lost, ok := user.RevocationOf(c)
	if !ok {
		return
	}
	account, err := jid.Parse(lost.User)
	if err != nil {
		return // cannot happen: the JID was validated when the user was created
	}
	r.logger.Info("access_revoked", "user", lost.User, "cause", lost.Cause.String())
	r.revoke(func(e *Revocation) {
		earlier := e.Accounts[account]
		e.Accounts[account] = user.Revocation{User: lost.User, Cause: max(lost.Cause, earlier.Cause), Rights: lost.Rights | earlier.Rights}
	})
}

// revoke notifies the OnRevoke handlers, asynchronously, that access rights may have been withdrawn. The given function
// adds the details to the next Revocation event. revoke is called on the goroutine that processes control log changes.
func (r *Router) revoke(amend func(*Revocation)) {
	q := &r.reg.revocations
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.next == nil {
		q.next = &Revocation{Accounts: map[jid.JID]user.Revocation{}}
	}
	amend(q.next)
	if q.running {
		return
	}
	q.running = true
	r.wg.Go(func() {
		for e := q.take(); e != nil; e = q.take() {
			for _, fn := range q.handlers {
				r.guard("revoke", func() { fn(*e) })
			}
		}
	})
}

// take removes and returns the pending event. If it returns nil, the calling goroutine must exit.
func (q *revocations) take() *Revocation {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.next
	q.next, q.running = nil, e != nil
	return e
}
