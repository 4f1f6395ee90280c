package archive

import (
	"time"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
)

// clockSkew allows for the different clocks of the message log and the control log.
const clockSkew = 10 * time.Second

// WithinWalls narrows a match of room messages to those whose authors no ethical wall separates from a reader. match may be nil.
// A room's archive keeps the JID that a renamed author had at the time. A deleted author's side is unknown, so those messages are hidden.
func WithinWalls(r *router.Router, reader jid.JID, match func(*message.Message) bool) func(*message.Message) bool {
	walls := r.Walls()
	if walls == nil || !walls.Covers(reader) {
		return match
	}
	return func(m *message.Message) bool {
		present := compliance.PresentName(r.State(), m.From, m.Time.Add(-clockSkew))
		for _, name := range [...]string{present, compliance.PresentName(r.State(), m.From, m.Time.Add(clockSkew))} {
			author, err := jid.Parse(name)
			if err == nil && (walls.Separates(reader, author) || author.Local != "" && r.IsLocal(author) && !user.Exists(r.State(), present)) {
				return false
			}
		}
		return match == nil || match(m)
	}
}
