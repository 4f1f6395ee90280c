package state

import (
	"regexp"
	"slices"
	"time"

	"muster/internal/rpc"
)

// Stay is a time range of a MUC room whose messages a user received.
type Stay struct {
	Room        string
	From, Until time.Time // Until is exclusive; neither is zero
}

// AskRooms is the RPC in which a node lists its rooms that a bare JID is in now, a line each.
const AskRooms rpc.Node[string, string] = "compliance.rooms"

// Broadcast lists the types of the records that all occupants receive, if they are addressed to the room itself.
var Broadcast = []Type{Groupchat, Correction, Retraction, Moderation, Receipt}

func (s Stay) covers(r *Record) bool {
	return r.Room == s.Room && r.To == s.Room && slices.Contains(Broadcast, r.Type) && !r.Time.Before(s.From) && r.Time.Before(s.Until)
}

// HistoryRecord returns the record that a room has sent a reader its earlier messages between two times.
func HistoryRecord(room, reader string, first, last time.Time) Record {
	xml := "<history xmlns='urn:muster:compliance' start='" + first.UTC().Format(time.RFC3339Nano) + "' end='" + last.UTC().Format(time.RFC3339Nano) + "'/>"
	return Record{Type: History, From: room, To: reader, Room: room, XML: []byte(xml)}
}

var historyRange = regexp.MustCompile(`start='([^']*)' end='([^']*)'`)

// Retrieved returns the time range of a HistoryRecord.
func (r *Record) Retrieved() (s Stay, ok bool) {
	match := historyRange.FindSubmatch(r.XML)
	if r.Type != History || match == nil {
		return s, false
	}
	first, err := time.Parse(time.RFC3339Nano, string(match[1]))
	last, err2 := time.Parse(time.RFC3339Nano, string(match[2]))
	return Stay{r.Room, first.Truncate(time.Microsecond), last.Truncate(time.Microsecond).Add(time.Microsecond)}, err == nil && err2 == nil
}
