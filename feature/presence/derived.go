package presence

import (
	"muster/feature/presence/absence"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
)

// Derived composes the presence of the accounts that derive it from other users, as a duty does. Their rows and notices
// show those users as a stranger sees them. A watcher to whom one of them shows something else gets a presence of its own.
type Derived interface {
	// DerivedFor returns an account's rows, and its notice if there are none, for a watcher who must not get the published ones.
	DerivedFor(account, watcher jid.JID) (rows []presencestore.Row, notice absence.Notice, differs bool)
}

// UseDerived connects the feature to the derived accounts. Call it before the router starts.
func (f *Feature) UseDerived(d Derived) { f.derived = d }

// DerivedChanged updates an account's watchers after the result of DerivedFor may have changed.
func (f *Feature) DerivedChanged(account jid.JID) {
	f.audience.tell(account, func(circle *circle) {
		for watcher := range circle.watchers.all() {
			f.reg.Router().ActiveBackground(watcher, func(c *router.Ctx) {
				forAvailable(c, func(at *router.Attached) { f.showDerived(c, at, account) })
			})
		}
	})
}

// rowsFor returns a subject's rows, before the subject's own rules apply to a watcher.
func (f *Feature) rowsFor(subject, watcher jid.JID) []presencestore.Row {
	if rows, _, differs := f.derived.DerivedFor(subject, watcher); differs {
		return rows
	}
	return f.reg.Router().PresenceStore().Rows(subject)
}

// showsOwnDerived reports whether a session gets a subject's presence from showDerived only.
func (f *Feature) showsOwnDerived(at *router.Attached, subject jid.JID) bool {
	_, _, differs := f.derived.DerivedFor(subject, at.JID)
	return differs
}

// derivedKey is the key of the presence that showDerived last sent a session; "" stands for the published one.
type derivedKey struct{ account jid.JID }

// showDerived repeats nothing, because that would tell a blocked watcher when the other users' presence changes.
func (f *Feature) showDerived(c *router.Ctx, at *router.Attached, account jid.JID) {
	rows, notice, _ := f.derived.DerivedFor(account, at.JID)
	shown := notice.Text
	for _, row := range rows {
		shown += string(row.Presence)
	}
	if before, known := at.Data(derivedKey{account}).(string); known && before == shown {
		return
	}
	at.SetData(derivedKey{account}, shown)

	rows = f.visibleRows(account, at.JID)
	if len(rows) == 0 {
		c.WithdrawPresence(at, account, nil)
	}
	showRows(c, at, rows)
	f.showOffline(c, at, account)
}
