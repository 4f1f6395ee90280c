package presence

import (
	"muster/feature/presence/absence"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
)

// A duty's row and notice show its holders as a stranger sees them. A watcher to whom a holder shows something else gets
// a presence of its own.

// Duties composes the presence of duties.
type Duties interface {
	// DutyFor returns a duty's rows, and its notice if there are none, for a watcher who must not get the published ones.
	DutyFor(duty, watcher jid.JID) (rows []presencestore.Row, notice absence.Notice, differs bool)
	// WatchDuties registers fn to be told of duties for which the answer of DutyFor may have changed.
	WatchDuties(fn func(duty jid.JID))
}

// UseDuties connects the feature to duties. Call it before the router starts.
func (f *Feature) UseDuties(d Duties) {
	f.duties = d
	d.WatchDuties(func(duty jid.JID) {
		f.audience.tell(duty, func(circle *circle) {
			for watcher := range circle.watchers.all() {
				f.reg.Router().ActiveBackground(watcher, func(c *router.Ctx) {
					forAvailable(c, func(at *router.Attached) { f.showDuty(c, at, duty) })
				})
			}
		})
	})
}

// rowsFor returns a subject's rows, before the subject's own rules apply to a watcher.
func (f *Feature) rowsFor(subject, watcher jid.JID) []presencestore.Row {
	if rows, _, differs := f.duties.DutyFor(subject, watcher); differs {
		return rows
	}
	return f.reg.Router().PresenceStore().Rows(subject)
}

// showsOwnDuty reports whether a session gets a subject's presence from showDuty only.
func (f *Feature) showsOwnDuty(at *router.Attached, subject jid.JID) bool {
	_, _, differs := f.duties.DutyFor(subject, at.JID)
	return differs
}

// dutyKey is the key of the presence that showDuty last sent a session; "" stands for the published one.
type dutyKey struct{ duty jid.JID }

// showDuty repeats nothing, because that would tell a blocked watcher when the holder's presence changes.
func (f *Feature) showDuty(c *router.Ctx, at *router.Attached, duty jid.JID) {
	rows, notice, _ := f.duties.DutyFor(duty, at.JID)
	shown := notice.Text
	for _, row := range rows {
		shown += string(row.Presence)
	}
	if before, known := at.Data(dutyKey{duty}).(string); known && before == shown {
		return
	}
	at.SetData(dutyKey{duty}, shown)

	rows = f.visibleRows(duty, at.JID)
	if len(rows) == 0 {
		c.WithdrawPresence(at, duty, nil)
	}
	showRows(c, at, rows)
	f.showOffline(c, at, duty)
}
