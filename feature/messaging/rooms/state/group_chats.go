package state

import (
	"slices"
	"strconv"

	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// A group chat is a room that was created as one and still has its configuration. It is counted against its creator's
// limit instead of LimitSetting. Any other configuration makes it an ordinary room permanently.

// GroupChatsSince is the cluster version that stores group chats, and who added a member.
const GroupChatsSince log.ClusterVersion = 7

// MaxGroupChatMembers is the number of affiliations that a group chat may have. Larger teams need a named room.
const MaxGroupChatMembers = 100

// GroupChatLimitSetting is the name of the setting that Change.GroupChatLimit comes from.
const GroupChatLimitSetting = "rooms.max_group_chats"

var groupChats = newUserLinks[string]("rooms.group-chats") // room → creator

var errGroupChatLimit = fault.Declare("room.group-chat-limit", fault.TooLarge, "you have reached the limit of %s group chats (setting "+GroupChatLimitSetting+"); delete or name one first")

// IsGroupChatConfig reports whether a group chat may have a configuration.
func IsGroupChatConfig(c *Config) bool {
	return c.Name == "" && c.Password == "" && c.Persistent && c.MembersOnly && c.Hidden && c.OpenInvites && !c.Anonymous
}

// IsGroupChat reports whether a room is a group chat.
func IsGroupChat(r fsm.Reader, room jid.JID) bool {
	return groupChats.users.Has(r, room.Bare().String())
}

// GroupChats returns the JIDs of all group chats.
func GroupChats(r fsm.Reader) (all []jid.JID) {
	for key := range groupChats.users.Keys(r) {
		all = append(all, jid.MustParse(key))
	}
	return all
}

// CheckGroupChatLimit returns a TooLarge fault if a user may create no further group chat.
func CheckGroupChatLimit(r fsm.Reader, creator string, limit int) error {
	if groupChats.keys.Range(r, creator).Count() < limit {
		return nil
	}
	return errGroupChatLimit.New(creator, strconv.Itoa(limit))
}

// countRoom counts a room that gets a configuration, either as a persistent room or as a group chat.
func countRoom(tx *fsm.Tx, before *Config, isNew bool, body *roomspb.Set) error {
	isGroupChat := groupChats.users.Has(tx, body.Room)
	switch fits := IsGroupChatConfig(body.Config); {
	case isGroupChat && fits:
		return nil
	case isGroupChat:
		groupChats.delete(tx, body.Room)
		return countPersistent(tx, false, body.Config.Persistent, body.Limit)
	case isNew && fits && body.GroupChatCreator != "" && tx.Version() >= GroupChatsSince:
		if err := CheckGroupChatLimit(tx, body.GroupChatCreator, int(body.GroupChatLimit)); err != nil {
			return err
		}
		groupChats.put(tx, body.Room, body.GroupChatCreator)
		return nil
	}
	return countPersistent(tx, before.GetPersistent(), body.Config.Persistent, body.Limit)
}

func uncountRoom(tx *fsm.Tx, room string, c *Config) error {
	isGroupChat := groupChats.users.Has(tx, room)
	groupChats.delete(tx, room)
	return countPersistent(tx, c.GetPersistent() && !isGroupChat, false, 0)
}

// setAwaited drops the oldest IDs beyond the limit, which former members can cause.
func setAwaited(row *roomspb.RoomRow, body *roomspb.Set) {
	changed := slices.Concat(body.Await, body.Unawait)
	row.Awaited = slices.DeleteFunc(row.Awaited, func(id string) bool { return slices.Contains(changed, id) })
	row.Awaited = append(row.Awaited, body.Await...)
	row.Awaited = row.Awaited[max(0, len(row.Awaited)-MaxGroupChatMembers):]
}
