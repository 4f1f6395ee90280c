package rooms

import (
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"time"

	memberships "muster/feature/messaging/membership/state"
	message "muster/feature/messaging/message/state"
	pubsub "muster/feature/messaging/pubsub/state"
	"muster/feature/messaging/revision"
	"muster/feature/messaging/rooms/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// A client that ignores bookmarks does not return to a group chat by itself, so a new message invites the members who
// are not joined. The room's row lists those who have an invitation, until they join: an absence yields only one, even
// if the room moves or is empty meanwhile. The row is written last, so a crash repeats an invitation.

// reminderPrefix begins the ID of a repeated invitation.
const reminderPrefix = "invite-again-"

// bouncePause is how long a member whose invitation has bounced gets no other.
const bouncePause = time.Hour

// invitees spares most messages of a group chat any reading.
type invitees struct {
	uninvited map[jid.JID]string // occupant IDs of the members who are not awaited; nil: not loaded
	bounced   map[jid.JID]time.Time
}

// awaitedWrites holds the changes of state.Room.Awaited that are not stored yet, by occupant ID. Only one write is in
// flight, because proposals can overtake each other.
type awaitedWrites struct {
	inFlight, next map[string]bool
}

// awaited returns the occupant IDs of the members who have an invitation and have not joined since.
func (r *room) awaited(c *router.Ctx) map[string]bool {
	stored, _ := state.Get(c.State(), r.jid)
	all := map[string]bool{}
	for _, id := range stored.Awaited {
		all[id] = true
	}

	maps.Copy(all, r.awaiting.inFlight)
	maps.Copy(all, r.awaiting.next)
	maps.DeleteFunc(all, func(_ string, is bool) bool { return !is })
	return all
}

func (r *room) setAwaited(c *router.Ctx, add, remove []string) {
	if r.awaiting.next == nil {
		r.awaiting.next = map[string]bool{}
	}
	for i, id := range slices.Concat(add, remove) {
		r.awaiting.next[id] = i < len(add)
	}

	r.writeAwaited(c)
}

func (r *room) writeAwaited(c *router.Ctx) {
	w := &r.awaiting
	if w.inFlight != nil || len(w.next) == 0 {
		return
	}
	if !r.servesAllClients(c) { // it was named or destroyed meanwhile
		w.next = nil
		return
	}

	var ch state.Change
	for _, id := range slices.Sorted(maps.Keys(w.next)) {
		if w.next[id] {
			ch.Await = append(ch.Await, id)
		} else {
			ch.Unawait = append(ch.Unawait, id)
		}
	}

	w.inFlight, w.next = w.next, nil
	r.change(c, ch, func(c *router.Ctx, err error) {
		if err == nil {
			w.inFlight = nil
			r.writeAwaited(c)
			return
		}

		c.After(recordPause, func(c *router.Ctx) {
			maps.Copy(w.inFlight, w.next)
			w.inFlight, w.next = nil, w.inFlight
			r.writeAwaited(c)
		})
	})
}

// stopAwaiting lets a later message invite a member again.
func (r *room) stopAwaiting(c *router.Ctx, who jid.JID) {
	if !r.servesAllClients(c) {
		return
	}

	delete(r.invitees.bounced, who.Bare())
	if id := r.occupantID(c, who); r.awaited(c)[id] {
		r.invitees.uninvited = nil
		r.setAwaited(c, nil, []string{id})
	}
}

// loadUninvited also stops awaiting those who have joined or are no longer members.
func (r *room) loadUninvited(c *router.Ctx) {
	r.invitees.uninvited = map[jid.JID]string{}
	outdated := r.awaited(c)
	for _, who := range r.members(c) {
		if id := r.occupantID(c, who); outdated[id] && len(r.users[who]) == 0 {
			delete(outdated, id)
		} else {
			r.invitees.uninvited[who] = id
		}
	}

	r.setAwaited(c, nil, slices.Sorted(maps.Keys(outdated)))
}

// dueInvitees returns the absent members who may get an invitation now.
func (r *room) dueInvitees(c *router.Ctx) (due []jid.JID) {
	if r.invitees.uninvited == nil && r.servesAllClients(c) {
		r.loadUninvited(c)
	}

	for who := range r.invitees.uninvited {
		if len(r.users[who]) == 0 && time.Since(r.invitees.bounced[who]) >= bouncePause && r.mayRemind(c, who) {
			due = append(due, who)
		}
	}
	return due
}

// inviteAbsent follows a stored message.
func (r *room) inviteAbsent(c *router.Ctx, p *stanza.Packet) {
	due := r.dueInvitees(c)
	if len(due) == 0 || !revision.IsOriginal(p) || !r.servesAllClients(c) {
		return
	}

	var author jid.JID
	message.Each(c.Messages(), r.jid.String(), p.Number, p.Number+1, false, func(m *message.Message) bool {
		author, _ = jid.Parse(m.From) // the room wrote it
		return false
	})
	if author.IsZero() {
		return // the message is deleted already
	}

	inviter := author
	if p.Has(stanza.NSBot, "bot") { // a webhook posts under its creator's JID
		inviter = p.From
	}

	var invited []string
	for _, who := range due {
		if who == inviter || !r.f.r.May(author, router.Introduce, who) {
			continue
		}

		id := r.invitees.uninvited[who]
		c.Route(r.reminder(c, inviter, who))
		r.noteInvitation(id, author)
		invited = append(invited, id)
		delete(r.invitees.uninvited, who)
	}
	r.setAwaited(c, invited, nil)
}

// mayRemind excludes a member who has left by deleting the bookmark. Closing a group chat only turns off its autojoin.
func (r *room) mayRemind(c *router.Ctx, who jid.JID) bool {
	if user.Exists(c.State(), who.String()) {
		_, bookmarked := pubsub.GetItem(c.State(), who, pubsub.BookmarksNode, r.jid.String())
		left := !bookmarked && memberships.Bookmarked(c.State(), r.jid.String(), who.String())
		keepsOffline, _, _ := config.Effective(c.State(), "offline.enabled", 0)
		wouldBounce := keepsOffline == "false" && !r.f.r.PresenceStore().Online(who)
		if left || wouldBounce {
			return false
		}
	}
	return r.f.r.May(r.jid, router.Contact, who) && r.access(c, who).may(ToStay)
}

// reminder waits for an offline member, but stays out of the archive. Its reason is all that some clients show of the title.
// One that waits names no member, because it may outlast the room and their accounts.
func (r *room) reminder(c *router.Ctx, inviter, to jid.JID) *stanza.Packet {
	title := untitled
	if r.f.r.PresenceStore().Online(to) {
		title = r.groupChatTitle(c, to)
	}

	b := stanza.NewBuilder("").Open("x", stanza.NSMUCUser).Open("invite", "", "from", inviter.String())
	b.TextElement("reason", "", title).Close().Close()
	b.Leaf("x", nsConference, "jid", r.jid.String(), "reason", title).Leaf("no-permanent-store", stanza.NSHints)
	return stanza.WithInner(stanza.KindMessage, "", reminderPrefix+rand.Text(), r.jid, to, b.Bytes())
}

// reminderBounced takes an error for the room. The first message after bouncePause repeats the invitation.
func (r *room) reminderBounced(c *router.Ctx, p *stanza.Packet) {
	if !strings.HasPrefix(p.ID, reminderPrefix) || !r.awaited(c)[r.occupantID(c, p.From)] {
		return
	}

	r.stopAwaiting(c, p.From)
	if r.invitees.bounced == nil {
		r.invitees.bounced = map[jid.JID]time.Time{}
	}
	r.invitees.bounced[p.From.Bare()] = time.Now()
}
