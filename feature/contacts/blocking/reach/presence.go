package reach

import (
	"slices"

	"muster/feature/contacts/blocking/state"
	roster "muster/feature/contacts/roster/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
)

// AutoApprove is the setting that replaces the approval of subscriptions among the cluster's users.
var AutoApprove = config.Bool("presence.auto_approve", false, config.Cluster,
	"Automatically approve XMPP and SIP presence subscription requests that local users receive from users of this cluster or a peer cluster. Every such user can then see any user's presence, unless a block, privacy list or ethical wall prevents it. Approved subscriptions remain if you turn it off again.")

// Subscription completes a subscription stanza's request with what the recipient's rules and the settings say.
func Subscription(r *router.Router, q roster.Request) roster.Request {
	rules := Load(r.State(), q.To)
	q.Blocked = rules.Inbound(r, "", q.From, state.Other) != router.NoBarrier
	q.Approve = !q.Blocked && q.Type == roster.Subscribe && approves(r, q.To, q.From)
	return q
}

func approves(r *router.Router, subject, watcher jid.JID) bool {
	if user.IsDuty(r.State(), subject.Bare().String()) {
		return r.IsUser(watcher.Bare())
	}
	return r.Live().Bool(AutoApprove) && (r.IsMeshUser(watcher.Bare()) || inPartition(r, watcher)) && r.IsUser(subject.Bare())
}

// inPartition reports whether a JID is a colleague's on the SIP server that shares an IM domain.
func inPartition(r *router.Router, j jid.JID) bool {
	return r.IsLocalDomain(j.Domain) && r.Resolve(j).Transport == user.SIPTransport
}

// Authorized reports whether a watcher may hold a subscription to a user: it is approved, by the user or
// automatically, and not blocked. Walls and privacy lists suspend such a subscription without ending it.
func Authorized(r *router.Router, subject, watcher jid.JID) bool {
	return approved(r, subject, watcher) && (!state.Any(r.State(), subject) || !state.Blocked(state.Unconditional(r.State(), subject), watcher))
}

func approved(r *router.Router, subject, watcher jid.JID) bool {
	item, _ := roster.Get(r.State(), subject, watcher)
	return item.Sub.HasFrom() || approves(r, subject, watcher)
}

// Visible returns those of a user's presence rows that walls and lists let a watcher see, and whether they let it see
// the account's own presence: phones, calendar and overrides. It does not check the subscription. A zero watcher is a stranger.
func Visible(r *router.Router, subject, watcher jid.JID) (rows []presencestore.Row, account bool) {
	rules := Load(r.State(), subject)
	return rules.Visible(r, r.PresenceStore().Rows(subject.Bare()), watcher)
}

// Visible is the function of that name for given rules and rows, which must be all of the owner's.
func (u *Rules) Visible(r *router.Router, all []presencestore.Row, watcher jid.JID) (rows []presencestore.Row, account bool) {
	if watcher.Bare() == u.Owner {
		return all, true
	}
	if !r.May(u.Owner, router.Route, watcher) || state.Blocked(u.Blocked, watcher) {
		return nil, false
	}
	if u.Privacy == nil && !slices.ContainsFunc(all, func(row presencestore.Row) bool { return row.Tag() != "" }) {
		return all, true
	}
	account = !u.hidesAccount(r, all, watcher)
	for i := range all {
		if row := &all[i]; row.Session == 0 && account || row.Session != 0 && !u.Behind(row) && !u.Hides(r, all, row, watcher) {
			rows = append(rows, *row)
		}
	}
	return rows, account
}

// Hides reports whether the privacy lists hide one of the owner's rows from a watcher.
func (u *Rules) Hides(r *router.Router, all []presencestore.Row, row *presencestore.Row, watcher jid.JID) bool {
	if row.Session == 0 {
		return u.hidesAccount(r, all, watcher)
	}
	return u.ListDenies(r, ParseTag(row.Tag()).Active, watcher, state.PresenceOut)
}

// HasConcealedSession reports whether a privacy list may hide one of the sessions that have these rows.
func HasConcealedSession(all []presencestore.Row) bool {
	return slices.ContainsFunc(all, func(row presencestore.Row) bool { return row.Session != 0 && ParseTag(row.Tag()).Conceals })
}

// hidesAccount decides for presence that belongs to no session. One invisible session hides it: it would give the user away.
// If it was composed from such a session, it is also hidden before that session's row arrives, and after it has gone.
func (u *Rules) hidesAccount(r *router.Router, all []presencestore.Row, watcher jid.JID) bool {
	sessions := false
	for i := range all {
		if row := &all[i]; row.Session != 0 {
			if sessions = true; u.Behind(row) && ParseTag(row.Tag()).Conceals || u.Hides(r, all, row, watcher) {
				return true
			}
		}
	}

	composedFromConcealed := func(row presencestore.Row) bool { return ParseTag(row.Tag()).Conceals }
	return !sessions && (slices.ContainsFunc(all, composedFromConcealed) || u.ListDenies(r, 0, watcher, state.PresenceOut))
}
