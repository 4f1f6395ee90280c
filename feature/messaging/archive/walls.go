package archive

import (
	"slices"
	"time"

	groups "muster/feature/identity/groups/state"
	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
)

// WithinWalls narrows a match of room messages to those whose authors no ethical wall separates from a reader. match may be nil.
// A room's archive keeps the JID that a renamed author had at the time.
func WithinWalls(r *router.Router, reader jid.JID, match func(*message.Message) bool) func(*message.Message) bool {
	if !r.BehindWall(reader) {
		return match
	}
	return func(m *message.Message) bool {
		if !mayRead(r, reader, m, possibleAuthors(r.State(), m)) || archivedForwardCrossesWall(r, m, reader) {
			return false
		}
		return match == nil || match(m)
	}
}

// MayHaveWritten reports whether a reader may be the author of a room message, and so can read it across a wall.
func MayHaveWritten(r *router.Router, reader jid.JID, m *message.Message) bool {
	return slices.Contains(possibleAuthors(r.State(), m), reader.Bare().String())
}

// mayRead reports whether a reader may read a message whichever of some accounts wrote it.
func mayRead(r *router.Router, reader jid.JID, m *message.Message, accounts []string) bool {
	from, _ := jid.Parse(m.From) // zero: on no side
	return !slices.ContainsFunc(accounts, func(account string) bool {
		return !r.MayRead(reader, router.Author{JID: from, Account: account, Written: m.Time})
	})
}

// possibleAuthors returns the present names of all accounts that had a message's JID within groups.ClockSkew of its time. The
// earliest holder comes first.
func possibleAuthors(r fsm.Reader, m *message.Message) []string {
	from, until := m.Time.Add(-groups.ClockSkew), m.Time.Add(groups.ClockSkew+time.Nanosecond) // until is exclusive
	createdLater := func() bool {
		holder, held := user.Get(r, m.From)
		return held && holder.Created.After(m.Time.Add(groups.ClockSkew))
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
