package rooms

import (
	"crypto/rand"
	"strings"
	"time"

	"muster/feature/messaging/archive"
	"muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
)

// Readable is a room of this cluster whose archive a user may read.
type Readable struct {
	JID        jid.JID
	OccupantID string
	Nicks      []string // reserved or in use; some may be empty
	Authors    archive.Authors
	Joined     bool // by one of the user's sessions
}

// Readable returns the readable rooms among those that c's user has bookmarked, has joined or is affiliated with.
// It runs in the user's actor and starts no room's, so the caller must apply ethical walls to each message.
func (f *Feature) Readable(c *router.Ctx, bookmarked []jid.JID) (all []Readable) {
	candidates := map[jid.JID]sessionAttr{}
	for _, where := range bookmarked {
		candidates[where] = sessionAttr{}
	}
	for _, stored := range state.Affiliated(c.State(), c.User()) {
		candidates[stored.JID] = sessionAttr{}
	}
	for _, at := range c.Sessions() {
		at.Attrs(router.ServiceAttr, func(key, value string) {
			where, err := jid.Parse(strings.TrimPrefix(key, router.ServiceAttr))
			if joined, ok := parseSessionAttr(value); err == nil && ok && joined.how != entering {
				candidates[where] = joined
			}
		})
	}
	for where, joined := range candidates {
		if !f.Serves(where) {
			continue
		}
		r := &room{f: f, jid: where}
		r.load(c)
		who := r.access(c, c.User())
		if who.role = joined.role; (r.row || who.role != NoRole) && who.may(ToReadArchive) {
			all = append(all, Readable{where, r.occupantID(c, c.User()), []string{joined.nick, state.PersonOf(c.State(), where, c.User()).Nick}, r.authors(c, who), joined.nick != ""})
		}
	}
	return all
}

// HistoryEntry returns the compliance record that a reader is sent a room's messages between two times; nil if none is needed.
func (f *Feature) HistoryEntry(room, reader jid.JID, first, last time.Time) *log.Entry {
	if !f.recorder.Covers(room, reader) {
		return nil
	}
	return compliance.EventEntry(f.r.State(), compliance.HistoryRecord(room.String(), reader.String(), first, last), []byte(rand.Text()))
}
