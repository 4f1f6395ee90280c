package archive

import (
	"time"

	groups "muster/feature/identity/groups/state"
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
// A room's archive keeps the JID that a renamed author had at the time.
func WithinWalls(r *router.Router, reader jid.JID, match func(*message.Message) bool) func(*message.Message) bool {
	walls := r.Walls()
	if walls == nil || !walls.Covers(reader) {
		return match
	}
	return func(m *message.Message) bool {
		for _, name := range possibleAuthors(r.State(), m) {
			if separatedFromAuthor(r, walls, reader, name) {
				return false
			}
		}
		if archivedForwardCrossesWall(r, m, reader) {
			return false
		}
		return match == nil || match(m)
	}
}

// separatedFromAuthor judges a deleted author by the groups that the account had. If those are unknown, it may have been
// on either side.
func separatedFromAuthor(r *router.Router, walls router.Walls, reader jid.JID, name string) bool {
	author, err := jid.Parse(name)
	if err != nil {
		return false
	}
	if author.Local == "" || user.Exists(r.State(), name) {
		return walls.Separates(reader, author)
	}

	if ids, known := groups.OfDeleted(r.State(), name); known {
		return walls.SeparatesDeleted(reader, author, ids)
	}
	return r.IsLocal(author) || walls.Separates(reader, author)
}

// possibleAuthors returns the present names of all accounts that had a message's JID within clockSkew of its time. The
// earliest holder comes first.
func possibleAuthors(r fsm.Reader, m *message.Message) []string {
	from, until := m.Time.Add(-clockSkew), m.Time.Add(clockSkew+time.Nanosecond) // until is exclusive
	createdLater := func() bool {
		holder, held := user.Get(r, m.From)
		return held && holder.Created.After(m.Time.Add(clockSkew))
	}

	names := []string{compliance.PresentName(r, m.From, from)}
	for {
		left, ok := compliance.LastRenamed(r, m.From, until)
		if !ok || !left.After(from) {
			return names
		}
		if next := compliance.PresentName(r, m.From, left); next != m.From || !user.LeftByRename(r, next) && !createdLater() {
			names = append(names, next)
		}
		until = left
	}
}
