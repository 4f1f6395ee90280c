package archive

import (
	message "muster/feature/message/state"
	"muster/internal/jid"
	"muster/router"
)

// WithinWalls narrows a match of room messages to those whose authors no ethical wall separates from a reader. match may be nil.
func WithinWalls(r *router.Router, reader jid.JID, match func(*message.Message) bool) func(*message.Message) bool {
	walls := r.Walls()
	if walls == nil || !walls.Covers(reader) {
		return match
	}
	return func(m *message.Message) bool {
		author, err := jid.Parse(m.From)
		return (err != nil || !walls.Separates(reader, author)) && (match == nil || match(m))
	}
}
