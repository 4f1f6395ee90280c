package rooms

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/rooms/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// A group chat shows its members in every client: by its title, and by a notice when a member is added.

const (
	namesInTitle = 3 // as in the web chat

	// titleLead is how long before its join a client may have read the title. A change in that time sends it status 104.
	titleLead = 30 * time.Second
)

// servesAllClients reports whether the room is a group chat with a title, notices and repeated invitations.
func (r *room) servesAllClients(c *router.Ctx) bool {
	return r.row && !r.ending && state.IsGroupChatConfig(r.config) && r.isGroupChat(c)
}

// members returns the users who are members by their own JID, without deleted ones.
func (r *room) members(c *router.Ctx) (all []jid.JID) {
	for _, p := range state.People(c.State(), r.jid) {
		who, err := jid.Parse(p.JID)
		if err == nil && who.Local != "" && p.Affiliation >= state.Member && !user.IsStandIn(p.JID) {
			all = append(all, who)
		}
	}
	return all
}

// memberName returns the JID if the member or a reader is federated, because those get no display names.
func (r *room) memberName(c *router.Ctx, who jid.JID, readers ...jid.JID) string {
	if r.f.IsFederated(who) || slices.ContainsFunc(readers, r.f.IsFederated) {
		return who.String()
	}
	return cmp.Or(state.DisplayName(c.State(), who.String()), jid.Unescape(who.Local))
}

// untitled is the title of a group chat that names no member.
const untitled = "Group chat"

// groupChatTitle names the other members whom a viewer may see. It is never stored: a name makes the room an ordinary one.
func (r *room) groupChatTitle(c *router.Ctx, viewer jid.JID) string {
	a := r.access(c, viewer)
	if !a.may(ToStay) || !r.readsMembers(a) {
		return untitled
	}

	var names []string
	for _, who := range r.members(c) {
		if who != viewer.Bare() && r.f.r.May(viewer.Bare(), router.Introduce, who) {
			names = append(names, r.memberName(c, who, viewer))
		}
	}
	slices.Sort(names)

	if len(names) > namesInTitle {
		return fmt.Sprintf("%s +%d", strings.Join(names[:namesInTitle], ", "), len(names)-namesInTitle)
	}
	return cmp.Or(strings.Join(names, ", "), untitled)
}

// newMembers returns the users whom a change adds to a group chat that is in use. Its first members need no notice.
func (r *room) newMembers(c *router.Ctx, people []state.Person) (all []jid.JID) {
	if len(people) == 0 || !r.servesAllClients(c) {
		return nil
	}
	if _, written := r.spokenBefore(c, math.MaxUint64); !written && len(r.users) <= 1 {
		return nil
	}

	for _, p := range people {
		who, err := jid.Parse(p.JID)
		if err == nil && p.Affiliation >= state.Member && r.personal(c, who) < state.Member {
			all = append(all, who)
		}
	}
	return all
}

// announceAdded archives a notice as the new member's, so that ethical walls apply to it later too. It has no body, and
// so is never unread. All members get the same notice, so it has a name only if all may see it.
func (r *room) announceAdded(c *router.Ctx, who jid.JID) {
	if !r.servesAllClients(c) || who.Local == "" {
		return
	}

	members := r.members(c)
	name := r.memberName(c, who, members...)
	withheld := r.config.MemberList != 0 || r.keptOut(c, who)
	if withheld || slices.ContainsFunc(members, func(other jid.JID) bool { return !r.f.r.May(other, router.Introduce, who) }) {
		name = ""
	}

	id := rand.Text()
	inner := stanza.NewBuilder("").Leaf("added", Namespace, "name", name).Bytes()
	notice := stanza.WithInner(stanza.KindMessage, stanza.TypeGroupchat, id, r.jid, r.jid, inner)
	r.record(c, notice, who, message.Origin{ID: id, To: r.jid.String()}, nil, func(err error) { r.f.noticeEnded(r.jid, who, err) })
}

// noticeEnded logs a failure, which does not undo the membership.
func (f *Feature) noticeEnded(room, who jid.JID, err error) {
	if err != nil {
		f.r.Logger().Warn("group_chat_notice_not_stored", "room", room, "user", who, "error", err)
	}
}

// reportAdded has a group chat announce a member whom an administrator has added.
func (f *Feature) reportAdded(ctx context.Context, room, who jid.JID) {
	if state.IsGroupChat(f.r.State(), room) {
		_, err := f.r.Call(ctx, room, askAdded, who.String())
		f.noticeEnded(room, who, err)
	}
}

// takeAdded answers askAdded.
func (f *Feature) takeAdded(c *router.Ctx, member string, reply func(rpc.None, error)) {
	who, _ := jid.Parse(member) // the zero JID is no member
	f.in(c, func(c *router.Ctx, r *room) {
		r.stopAwaiting(c, who) // an invitation from an earlier membership does not count
		r.announceAdded(c, who)
		reply(rpc.None{}, nil)
	})
}

// withNoticeText gives a notice a body for the clients that are joined. It returns other messages unchanged.
func withNoticeText(p *stanza.Packet) *stanza.Packet {
	added, ok := p.Child(Namespace, "added")
	if !ok {
		return p
	}

	text := cmp.Or(p.Element(added).Attr("name"), "A user") + " was added to the group chat."
	return p.With(stanza.NewBuilder("").TextElement("body", "", text).Bytes())
}
