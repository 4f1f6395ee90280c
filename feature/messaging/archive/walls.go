package archive

import (
	"time"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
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
		names := possibleAuthors(r.State(), m)
		unknown := !user.Exists(r.State(), names[0])
		for _, name := range names {
			author, err := jid.Parse(name)
			deleted := author.Local != "" && r.IsLocal(author) && (unknown || user.IsStandIn(name))
			if err == nil && (deleted || walls.Separates(reader, author)) {
				return false
			}
		}
		return match == nil || match(m)
	}
}

// possibleAuthors returns the present names of all accounts that had a message's JID within clockSkew of its time. The
// earliest holder comes first.
func possibleAuthors(r fsm.Reader, m *message.Message) []string {
	from, until := m.Time.Add(-clockSkew), m.Time.Add(clockSkew+time.Nanosecond) // until is exclusive
	names := []string{compliance.PresentName(r, m.From, from)}
	for {
		left, ok := compliance.LastRenamed(r, m.From, until)
		if !ok || !left.After(from) {
			return names
		}
		names = append(names, compliance.PresentName(r, m.From, left))
		until = left
	}
}
