package rooms

import (
	"slices"

	"muster/feature/messaging/rooms/state"
	"muster/fsm/config"
)

// What a new room is like until its owner changes it. A room keeps what it began with when one of these changes.
var (
	byDefault = config.Enum("rooms.default", "open", []string{"open", "members"}, config.Cluster,
		"Default access for new MUC rooms: open to all users, or members-only.")
	anonymous = config.Bool("rooms.anonymous", false, config.Cluster,
		"Make new MUC rooms semi-anonymous, so that only moderators see real JIDs. Some enterprise clients require real JIDs.")
	newOccupants = config.Int("rooms.new_occupants", 0, 0, 10_000, config.Cluster,
		"Default occupant limit for new MUC rooms. 0: use rooms.max_occupants.")
	newModerated = config.Bool("rooms.new_moderated", false, config.Cluster,
		"Make new MUC rooms moderated: visitors cannot send messages until a moderator grants voice.")
	newHidden = config.Bool("rooms.new_hidden", false, config.Cluster,
		"Hide new MUC rooms from room lists and search.")
	newInvites = config.Enum("rooms.new_invites", "administrators", []string{"administrators", "members"}, config.Cluster,
		"Who may send invitations in new members-only MUC rooms: admins and owners, or all members.")
	newTopics = config.Enum("rooms.new_subject", "moderators", []string{"moderators", "participants"}, config.Cluster,
		"Who may change the subject in new MUC rooms: moderators, or all participants.")
	newPrivate = config.Enum("rooms.new_private_messages", privateMessages.Values[0], privateMessages.Values, config.Cluster,
		"Who may send private messages in new MUC rooms.")
	newHistory = config.Int("rooms.new_history", -1, -1, maxHistory, config.Cluster,
		"Default number of history messages sent on joining a new MUC room. -1: follow rooms.history.")
	newArchive = config.Bool("rooms.new_archive", true, config.Cluster,
		"Allow occupants of new MUC rooms to read the room archive (MAM). Messages are stored either way.")
)

var privateMessages, _ = optionNamed("private_messages")

// NewConfig is how a room is set up that nobody has configured.
func NewConfig(live *config.Live) *state.Config {
	cfg := &state.Config{
		MembersOnly:  live.String(byDefault) == "members",
		Anonymous:    live.Bool(anonymous),
		MaxOccupants: uint32(live.Int(newOccupants)),
		Moderated:    live.Bool(newModerated),
		Hidden:       live.Bool(newHidden),
		OpenInvites:  live.String(newInvites) == "members",
		OpenSubject:  live.String(newTopics) == "participants",
		History:      uint32(live.Int(newHistory) + 1),
		Unlogged:     !live.Bool(newArchive),
	}
	cfg.PrivateMessages = uint32(slices.Index(privateMessages.Values, live.String(newPrivate)))
	return cfg
}

// historySize is how many messages people get who enter the room and do not say how many they want.
func (r *room) historySize() int {
	if r.config.History > 0 {
		return int(r.config.History) - 1
	}
	return int(r.f.r.Live().Int(historyLength))
}
