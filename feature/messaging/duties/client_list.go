package duties

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/duties/conversations"
	"muster/feature/messaging/duties/state"
	roomstate "muster/feature/messaging/rooms/state"
	"muster/feature/presence/endtime"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// What the web chat reads of duties (docs/xmpp.md#duties). It changes them with the commands of personal.go.

// maxListedMembers keeps the list of those to whom a duty can be handed over within one stanza.
const maxListedMembers = 2000

// waiting is an open conversation.
type waiting struct {
	room jid.JID
	conversations.Wait
}

// byWait returns a duty's open conversations: the longest wait first, and the answered ones last.
func (f *Feature) byWait(d state.Duty) (all []waiting) {
	for _, room := range f.openConversations(d) {
		all = append(all, waiting{room, f.conversations.WaitIn(room)})
	}
	slices.SortStableFunc(all, func(a, b waiting) int { return cmp.Compare(a.First-1, b.First-1) }) // 0 wraps around
	return all
}

func (f *Feature) listForClient(c *router.Ctx, iq *stanza.Packet) {
	if !c.Own() {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.NotAllowed, textOnlyLocal)))
		return
	}

	r, me := c.State(), c.User()
	b := stanza.NewBuilder("").Open("duties", namespace)
	for _, d := range state.All(r) {
		member := d.Eligible(r, me.String())
		if !member && !f.r.May(me, router.Route, d.JID) {
			continue
		}

		b.Open("duty", "", "jid", d.JID.String(), "id", strconv.FormatUint(d.ID, 16), "name", d.Name, "member", strconv.FormatBool(member))
		if room, exists := f.conversations.ConversationOf(d, me); exists {
			b.Attr("room", room.String())
		}
		for _, h := range d.Holders(r) {
			if f.r.May(me, router.SeeHolder, h.JID) {
				b.Leaf("holder", "", "jid", h.JID.String(), "name", h.Name, "until", endtime.Format(h.Until))
			} else {
				b.Leaf("holder", "", "name", state.Unnamed)
			}
		}
		if d.HeldBy(r, me) {
			f.writeConversations(b, d, me)
		}
		b.Close()
	}
	c.Reply(iq.Result(b.Bytes()))
}

func (f *Feature) writeConversations(b *stanza.Builder, d state.Duty, holder jid.JID) {
	for _, w := range f.byWait(d) {
		asker := roomstate.AskerOf(f.r.State(), w.room)
		if !f.r.May(holder, router.ShareRoom, asker) {
			continue
		}

		b.Open("conversation", "", "room", w.room.String(), "name", state.NameOf(f.r.State(), asker))
		if w.First != 0 {
			b.Attr("waited", strconv.Itoa(int(time.Since(w.Since).Seconds())))
			b.Attr("escalated", strconv.FormatBool(w.Escalated))
		}
		b.Close()
	}
}

// membersForClient tells a member to whom else a duty can be handed over.
func (f *Feature) membersForClient(c *router.Ctx, iq *stanza.Packet) {
	payload, _ := iq.Payload()
	d, ok := state.Get(c.State(), iq.Element(payload).Attr("duty"))
	if !ok || !c.Own() || !d.Eligible(c.State(), c.User().String()) {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.Forbidden, "only the members of a duty's group can list its members")))
		return
	}
	if g, _ := groups.Get(c.State(), d.Group); g.Members > maxListedMembers {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.NotAcceptable, "the duty's group is too large to list; ask your colleague to take the duty over")))
		return
	}

	b := stanza.NewBuilder("").Open("members", namespace)
	for _, who := range d.Members(c.State()) {
		if who != c.User() && f.r.May(c.User(), router.Pick, who) {
			b.Leaf("member", "", "jid", who.String(), "name", state.NameOf(c.State(), who))
		}
	}
	c.Reply(iq.Result(b.Bytes()))
}

// tellMembers has the clients of a duty's members on this node read the list again.
func (f *Feature) tellMembers(ch fsm.Change) {
	tell := func(c *router.Ctx) {
		inner := stanza.NewBuilder("").Leaf("changed", namespace).Bytes()
		for _, at := range c.Sessions() {
			if at.Available() {
				c.Deliver(at, stanza.WithInner(stanza.KindMessage, stanza.TypeHeadline, "", jid.JID{Domain: c.User().Domain}, at.JID, inner))
			}
		}
	}

	before, after := state.GroupsInChange(ch)
	told := groups.JIDs(f.r.State(), cmp.Or(after, before))
	if before != "" && after != "" && before != after {
		told = append(told, groups.JIDs(f.r.State(), before)...)
	}
	for _, name := range told {
		f.r.Active(jid.MustParse(name), tell)
	}
}
