package rooms

// Values of Config.MentionAll and Config.Pin.
const (
	byModerators = iota
	byParticipants
	byNobody
)

func (r role) granted(to uint32) bool {
	return to == byModerators && r == moderator || to == byParticipants && r >= participant
}
