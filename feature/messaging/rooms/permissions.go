package rooms

import (
	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/cluster"
)

// Values of Config.MentionAll and Config.Pin.
const (
	byModerators = iota
	byParticipants
	byNobody
)

func (r role) granted(to uint32) bool {
	return to == byModerators && r == moderator || to == byParticipants && r >= participant
}

// storesPins reports whether the cluster version stores pins and permissions.
func storesPins(r fsm.Reader) bool {
	return cluster.AtLeast(r, state.PinsSince)
}
