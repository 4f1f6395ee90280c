package rooms

// Values of Config.MentionAll and Config.Pin.
const (
	byModerators = iota
	byParticipants
	byNobody
)

func (r Role) granted(to uint32) bool {
	return to == byModerators && r == Moderator || to == byParticipants && r >= Participant
}
