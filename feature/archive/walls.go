package archive

import (
	"time"

	compliance "muster/feature/compliance/state"
	message "muster/feature/message/state"
	"muster/internal/jid"
	"muster/router"
)

// clockSkew allows for the different clocks of the message log and the control log.
const clockSkew = 10 * time.Second

// WithinWalls narrows a match of room messages to those whose authors no ethical wall separates from a reader. match may be nil.
// A room's archive keeps the JID that a renamed author had at the time.
func WithinWalls(r *router.Router, reader jid.JID, match func(*message.Message) bool) func(*message.Message) bool {
	walls := r.Walls()
	if walls == nil || !walls.Covers(reader) {
		return match
	}
	return func(m *message.Message) bool {
		for _, name := range [...]string{m.From, compliance.PresentName(r.State(), m.From, m.Time.Add(-clockSkew))} {
			if author, err := jid.Parse(name); err == nil && walls.Separates(reader, author) {
				return false
			}
		}
		return match == nil || match(m)
	}
}
