package roster

import (
	"cmp"

	"muster/feature/contacts/roster/state"
	company "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
)

// groupChanged tells the clients of a company's group who came and who went.
func (f *Feature) groupChanged(ch fsm.Change) {
	group, ok := company.DecodeChange(ch)
	if !ok {
		return
	}
	latest := cmp.Or(group.After.Revision, f.groupRevision)
	group.Each(func(person jid.JID, contacts []jid.JID) {
		f.reg.Router().Active(person, func(c *router.Ctx) {
			deltas := make([]state.Delta, 0, len(contacts))
			for _, contact := range contacts {
				if contact != person {
					deltas = append(deltas, presentDelta(c, contact))
				}
			}
			reached := min(latest, company.Revision(c.State(), person)) // the rest of the log record may not concern this user
			for _, at := range c.Sessions() {
				tell(c, at, deltas, group.After.Revision, reached)
			}
		})
	})
}

// tell pushes what a group's change did to a client's roster. Only with the last one has the client all of it:
// if it is lost before that, it gets the whole roster at its next login.
//
// revision is the group's, or 0 if it was deleted. The session's version advances to reached even then, and even without
// a push, so that catchUp sees no missed change.
func tell(c *router.Ctx, at *router.Attached, deltas []state.Delta, revision, reached uint64) {
	has, ok := parseVersion(at.Attr(mark))
	if !ok {
		return
	}
	sent := has
	if sent.groups >= revision {
		sent.groups = 0 // it would claim this change
	}
	for i, d := range deltas {
		if i == len(deltas)-1 {
			sent.groups = min(revision, reached)
		}
		push(c, at, d, sent)
	}
	has.groups = max(has.groups, reached)
	setOrReset(c, at, mark, has.String())
}
