package rooms

import (
	"context"
	"regexp"
	"time"

	groups "muster/feature/identity/groups/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// A client creates a group chat as it creates any room (XEP-0045 section 10.1). The JID tells the two apart, because
// the right to create a room is checked at the join, before the client has sent a configuration.

var groupChatName = regexp.MustCompile(`^group-chat-[0-9a-f]{24}$`)

var (
	maxGroupChats = config.Int(state.GroupChatLimitSetting, 500, 0, 10_000, config.Cluster,
		"Maximum group chats (unnamed MUC rooms) per creating user. They do not count toward rooms.max_persistent. 0: users cannot create group chats.")
	groupChatsForAll = config.Bool("rooms.group_chats_for_all", true, config.Cluster,
		"Allow all users to create group chats even if rooms.create is administrators.")
)

const (
	// minGroupChatAge gives the members of a new group chat time to write its first message.
	minGroupChatAge = 24 * time.Hour
	expireEvery     = 6 * time.Hour
)

func groupChatConfig(live *config.Live) *state.Config {
	cfg := NewConfig(live)
	cfg.Persistent, cfg.MembersOnly, cfg.Hidden, cfg.OpenInvites, cfg.OpenSubject = true, true, true, true, true
	cfg.Anonymous, cfg.Moderated, cfg.MaxOccupants = false, false, 0
	return cfg
}

// isGroupChat includes a group chat that is not stored yet.
func (r *room) isGroupChat(c *router.Ctx) bool {
	if r.row {
		return state.IsGroupChat(c.State(), r.jid)
	}
	return groupChatName.MatchString(r.jid.Local)
}

func (f *Feature) createsRooms(c *router.Ctx, who jid.JID) bool {
	return f.r.Live().String(creators) == "everyone" || isAdmin(c, who) || groups.CreatesRooms(c.State(), who.Bare().String())
}

// mayCreate returns why a user of this cluster or a peer may not create the room, or nil.
func (r *room) mayCreate(c *router.Ctx, who jid.JID) *stanza.Error {
	for _, x := range r.f.extensions {
		if x.RefuseCreation != nil {
			if refusal := x.RefuseCreation(r.public(), who); refusal != nil {
				return refusal
			}
		}
	}

	live, privileged := r.f.r.Live(), r.f.createsRooms(c, who)
	switch {
	case !r.isGroupChat(c) && privileged:
		return nil
	case !r.isGroupChat(c):
		return stanza.NewError(stanza.NotAllowed, "only administrators may create rooms")
	case live.Int(maxGroupChats) == 0:
		return stanza.NewError(stanza.NotAllowed, "group chats are disabled (setting "+state.GroupChatLimitSetting+")")
	case !privileged && !live.Bool(groupChatsForAll):
		return stanza.NewError(stanza.NotAllowed, "only administrators may create group chats (setting rooms.group_chats_for_all)")
	}
	if err := state.CheckGroupChatLimit(c.State(), who.Bare().String(), int(live.Int(maxGroupChats))); err != nil {
		return stanza.NewError(stanza.NotAllowed, fault.Public(err))
	}
	return nil
}

// mayConfigure refuses to make a group chat an ordinary room for a user who may not create one.
func (r *room) mayConfigure(c *router.Ctx, who jid.JID, cfg *state.Config) *stanza.Error {
	if r.isGroupChat(c) && !state.IsGroupChatConfig(cfg) && (r.f.IsFederated(who) || !r.f.createsRooms(c, who)) {
		return stanza.NewError(stanza.NotAllowed, "naming or opening a group chat makes it a room, and only administrators may create rooms")
	}
	return nil
}

// expireGroupChats deletes the group chats whose last message has expired.
func (f *Feature) expireGroupChats(ctx context.Context) (_ bool, failed error) {
	for _, room := range state.GroupChats(f.r.State()) {
		if ctx.Err() != nil {
			break
		}
		if !f.expired(room) {
			continue
		}
		empty, err := f.archive.IsEmpty(ctx, f.r.Messages(), room)
		if err == nil && empty {
			_, err = f.r.Call(ctx, room, askExpire, rpc.None{})
		}
		if err != nil {
			failed = err
		}
	}
	return false, failed
}

// expired reports whether a group chat is old enough, has no message on the nodes, and neither it nor a member is under a legal hold.
func (f *Feature) expired(where jid.JID) bool {
	control, messages := f.r.State(), f.r.Messages()
	if _, _, has := message.Ends(messages, where.String()); has || !state.IsGroupChat(control, where) {
		return false
	}
	room, _ := state.Get(control, where)
	guard, parties := compliance.NewGuard(control, messages, time.Now()), append(state.Candidates(control, where), where.String())
	return guard.Now().Sub(room.Created) >= minGroupChatAge &&
		guard.Keeps(compliance.Item{Kind: compliance.Recorded, Parties: parties}, compliance.Removal) == compliance.Deletable
}

// expire answers askExpire. Only the room's actor knows whether a message is being written.
func (f *Feature) expire(c *router.Ctx, _ rpc.None, reply func(rpc.None, error)) {
	f.in(c, func(c *router.Ctx, r *room) {
		if r.writing+r.recording > 0 || !f.expired(r.jid) {
			reply(rpc.None{}, nil)
			return
		}
		f.endRoom(c, nil, reply)
	})
}
