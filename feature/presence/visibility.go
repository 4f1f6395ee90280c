package presence

import (
	"slices"
	"time"

	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/blocking/state"
	rosterstate "muster/feature/contacts/roster/state"
	company "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// rosterChanged shows or hides the roster owner's presence to a contact that
// gained or lost the right to it.
func (f *Feature) rosterChanged(ch fsm.Change) {
	subject, before, after, _ := rosterstate.DecodeChange(ch)
	defer f.contactsChanged(subject)
	if after != nil && after.Sub.HasTo() && (before == nil || !before.Sub.HasTo()) {
		f.showGrantedEarlier(subject, after.Contact, ch.Index)
	}
	had := before != nil && before.Sub.HasFrom()
	has := after != nil && after.Sub.HasFrom()
	watcher := contactOf(before, after)
	if had == has || company.Shared(f.reg.Router().State(), subject, watcher) != nil { // colleagues see each other in any case
		return
	}
	requested := before != nil && (before.PendingIn || before.Approved)
	asked := requested || f.reg.Router().Live().Bool(reach.AutoApprove)
	if s := (subscription{subject, watcher}); f.reg.Router().IsRemote(watcher) {
		f.remoteChanged(s, has, requested)
		return
	}
	f.audience.forget(subject)
	if had {
		f.reg.Router().Active(subject, func(c *router.Ctx) { forgetDirected(c, watcher) })
	}
	f.reg.Router().Active(watcher, func(c *router.Ctx) {
		if has && asked {
			f.grant(c, subject, granted)
			return
		}
		f.review(c, subject, has || f.watchesAsFollower(c, subject))
	})
}

// showGrantedEarlier shows a contact whose roster had the subscription before the log entry that added the watcher's
// half, as after an import or a migration from a SIP server. The watcher's login in between did not list that contact.
func (f *Feature) showGrantedEarlier(watcher, contact jid.JID, index uint64) {
	f.reg.Router().Active(watcher, func(c *router.Ctx) {
		if theirs, _ := rosterstate.Own(c.State(), contact, watcher); theirs.Sub.HasFrom() && theirs.Revision < index {
			f.review(c, contact, true)
		}
	})
}

// groupChanged shows the people of a company's group to who joined, and hides them from who left.
func (f *Feature) groupChanged(ch fsm.Change) {
	group, ok := company.DecodeChange(ch)
	if !ok {
		return
	}
	group.Each(func(person jid.JID, _ []jid.JID) { f.audience.forget(person) })
	r := f.reg.Router()
	group.Each(func(watcher jid.JID, contacts []jid.JID) {
		defer f.contactsChanged(watcher)
		r.Active(watcher, func(c *router.Ctx) {
			for _, subject := range contacts {
				if gained, lost := rosterstate.Gained(c.State(), &group, watcher, subject); gained || lost {
					f.review(c, subject, gained || f.watchesAsFollower(c, subject))
				}
			}
		})
	})
}

func contactOf(before, after *rosterstate.Item) jid.JID {
	if after != nil {
		return after.Contact
	}
	return before.Contact
}

// blockingChanged hides the owner's presence from whom it blocks, and after an
// unblocking shows both sides to each other again (XEP-0191 section 3).
func (f *Feature) blockingChanged(ch fsm.Change) {
	owner, blocked, _, _ := state.DecodeChange(ch)
	was, added := state.UnconditionalChange(ch)
	if was == added { // an item of a privacy list
		return
	}
	f.audience.forget(owner)
	defer f.reconsider(owner)
	r := f.reg.Router()
	r.Active(owner, func(c *router.Ctx) {
		reach.Forget(c)
		if !added {
			f.reviewContacts(c, blocked)
		}
	})
	for _, watcher := range watchersOf(r.State(), owner) {
		switch {
		case !matches(blocked, watcher):
		case r.IsRemote(watcher):
			f.introduceRemote(owner, watcher, !added)
		default:
			r.Active(watcher, func(c *router.Ctx) { f.review(c, owner, !added) })
		}
	}
}

// matches reports whether an entry of a blocking list concerns a contact: its address, a resource of it, or its domain.
func matches(blocked, contact jid.JID) bool {
	return blocked.Domain == contact.Domain && (blocked.Local == "" || blocked.Local == contact.Local)
}

// reviewContacts shows the user those contacts again that an unblocked address stands for.
func (f *Feature) reviewContacts(c *router.Ctx, unblocked jid.JID) {
	for _, item := range f.watched(c) {
		switch {
		case !item.Sub.HasTo() || !matches(unblocked, item.Contact):
		case c.Router().IsRemote(item.Contact): // its presence was dropped while it was blocked
			f.withdrawEnded(c, item.Contact)
			probeRemote(c, item)
		default:
			f.withdrawEnded(c, item.Contact)
			f.review(c, item.Contact, true)
		}
	}
}

// withdrawEnded withdraws the resources of a contact that the user's clients show, but can no longer see.
func (f *Feature) withdrawEnded(c *router.Ctx, contact jid.JID) {
	forAvailable(c, func(at *router.Attached) {
		var visible []string
		for _, row := range f.visibleRows(contact, at.JID) {
			visible = append(visible, row.Resource)
		}
		c.WithdrawPresence(at, contact, visible)
	})
}

// userChanged forgets who watches a user that came, went or was given or denied presence.
func (f *Feature) userChanged(ch fsm.Change) {
	name, before, after, _ := user.DecodeChange(ch)
	had, has := before != nil && before.Presence, after != nil && after.Presence
	subject, err := jid.Parse(name)
	if had == has || err != nil {
		return
	}
	f.audience.forget(subject)
	r := f.reg.Router()
	for _, watcher := range watchersOf(r.State(), subject) {
		if r.IsPeer(watcher) {
			f.introduceRemote(subject, watcher, has)
		} else {
			r.Active(watcher, func(c *router.Ctx) { f.review(c, subject, has) })
		}
	}
}

// review tells the actor's available clients what they should now believe of a
// subject: its present rows if it is shown, else that each of them is gone. A
// row that ended while the watcher had lost its right, and the change feed had
// not come to that yet, counts as gone too.
func (f *Feature) review(c *router.Ctx, subject jid.JID, shown bool) {
	walled := !c.Router().May(c.User(), router.Route, subject)
	if shown {
		forAvailable(c, func(at *router.Attached) {
			if walled { // so that the wall's end shows it
				addMuted(at, subject)
			} else {
				showRows(c, at, f.visibleRows(subject, at.JID))
				f.showNotice(c, at, subject)
			}
		})
		return
	}
	store := c.Router().PresenceStore()
	rows := store.Rows(subject)
	gone := f.audience.unheard(subject, c.User(), store.Recent(subject))
	for i := range rows {
		if !slices.Contains(gone, rows[i].Resource) {
			gone = append(gone, rows[i].Resource)
		}
	}
	forAvailable(c, func(at *router.Attached) {
		if walled && mutedOf(at)[subject] {
			return // it shows nothing of the subject, whose JID and resources it must not learn
		}

		for _, resource := range gone {
			hide(c, at, subject, resource)
		}
		f.withdrawNotice(c, at, subject)
	})
}

func forAvailable(c *router.Ctx, fn func(at *router.Attached)) {
	for _, at := range c.Sessions() {
		if at.Available() {
			fn(at)
		}
	}
}

// showRows sends one client the rows that its own rules let it receive.
func showRows(c *router.Ctx, at *router.Attached, rows []presencestore.Row) {
	for i := range rows {
		if accepts(c, at, rows[i].User.WithResource(rows[i].Resource)) {
			c.ShowPresence(at, current(&rows[i], at.JID), version(&rows[i]))
		}
	}
}

func hide(c *router.Ctx, at *router.Attached, subject jid.JID, resource string) {
	c.ShowPresence(at, stanza.WithInner(stanza.KindPresence, stanza.TypeUnavailable, "", subject.WithResource(resource), c.User(), nil), 0)
}

// current is a row's presence as an answer to who asks for it: the stanza as
// it was sent, with the time when it was (XEP-0203).
func current(row *presencestore.Row, to jid.JID) *stanza.Packet {
	p := newNotice(row.User, row.Resource, row, nil).stanza
	// A login or resumption calls this for every contact, so the new child is not parsed again.
	const tagBytes = 80
	from := row.User.String()
	inner := append(make([]byte, 0, len(p.Inner)+len(from)+tagBytes), p.Inner...)
	inner = xmltok.AppendAttr(append(inner, `<delay xmlns="`+stanza.NSDelay+`" from="`...), from)
	inner = append(row.Since.UTC().AppendFormat(append(inner, `" stamp="`...), time.RFC3339), `"/>`...)
	p.Children = append(p.Children, stanza.Child{Space: stanza.NSDelay, Local: "delay", Start: len(p.Inner), End: len(inner)})
	p.Type, p.To, p.Inner = "", to, inner
	return p
}
