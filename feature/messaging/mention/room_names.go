package mention

import (
	"slices"
	"sync"

	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router/stanza"
)

// Bounds of the work for one room. A name beyond them can cause a needless alert, but never prevent one.
const (
	maxMembers     = 2000
	recentMessages = 200
)

// RoomNames returns a function for Parse that reads, at most once, the nicknames and display names of a room's members
// and recent authors. The authors stand in for the occupants, whom only the room's actor knows.
func RoomNames(control, messages fsm.Reader, room jid.JID) func() []string {
	return sync.OnceValue(func() (names []string) {
		members := rooms.Everybody(control, room.Bare(), maxMembers)
		for _, p := range members[:min(len(members), maxMembers)] {
			if p.Affiliation >= rooms.Member {
				names = append(names, p.Nick, rooms.DisplayName(control, p.JID))
			}
		}

		left := recentMessages
		message.Walk(messages, message.Range{Owner: room.Bare().String(), Reverse: true}, func(m *message.Message) bool {
			if p, err := stanza.ParsePacket(m.XML); err == nil {
				names = append(names, p.From.Resource, rooms.DisplayName(control, m.From))
			}
			left--
			return left > 0
		})

		slices.Sort(names)
		return slices.Compact(names)
	})
}
