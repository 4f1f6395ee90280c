package rooms

import (
	"cmp"
	"slices"
	"time"

	"muster/feature/messaging/archive"
	message "muster/feature/messaging/message/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// historyRank says how much a message deserves a place in the join history.
type historyRank uint8

const (
	omitted    historyRank = iota // read markers, subjects, attendance
	annotation                    // reactions and other payloads: only if there is room
	content                       // text, encrypted text and retractions
)

func rankOf(m *message.Message) historyRank {
	p, err := stanza.ParsePacket(m.XML)
	if err != nil {
		return omitted
	}
	_, subject := newSubject(p)
	switch {
	case subject || p.Has(stanza.NSAttendance, ""):
		return omitted
	case p.Has(stanza.NSClient, "body") || p.Has(nsRetract, "") || slices.ContainsFunc(p.Children, func(ch stanza.Child) bool { return ch.Local == "encrypted" }):
		return content
	case p.Has(stanza.NSMarkers, "") && !p.Has(stanza.NSMarkers, "markable") || p.Has(stanza.NSReceipts, "received"):
		return omitted
	}
	return annotation
}

// historyCache is the last join history of a large room. Reading it skips an attendance entry for every earlier join.
type historyCache struct {
	request historyRequest
	read    time.Time
	list    []message.Message
}

type historyRequest struct {
	wanted
	latest uint64 // the room's last message
	state  uint64 // control log index
	walls  router.Walls
	sides  string // of the reader
}

// historyCacheFor is how long the join history can contain a message that retention has deleted.
const historyCacheFor = time.Second

// joinHistory is readHistory, shared by the joins of a crowd.
func (r *room) joinHistory(c *router.Ctx, reader jid.JID, w wanted) []message.Message {
	if !r.large {
		return r.readHistory(c, reader, w)
	}
	request := historyRequest{wanted: w, latest: r.latest, state: c.State().Index(), walls: r.f.r.Walls()}
	if request.walls != nil {
		request.sides = request.walls.Sides(reader)
	}
	if h := &r.lastHistory; h.request == request && time.Since(h.read) <= historyCacheFor {
		return h.list
	}

	list := r.readHistory(c, reader, w)
	own := func(m message.Message) bool { return archive.MayHaveWritten(r.f.r, reader, &m) }
	if request.sides == "" || !slices.ContainsFunc(list, own) { // the reader may have written them on the other side
		r.lastHistory = historyCache{request: request, list: list, read: time.Now()}
	}
	return list
}

// readHistory returns the messages for a joining client, oldest first.
func (r *room) readHistory(c *router.Ctx, reader jid.JID, w wanted) (list []message.Message) {
	for _, rank := range []historyRank{content, annotation} {
		if len(list) == w.messages {
			break
		}
		page, err := message.Read(c.Messages(), message.Query{Owner: r.jid.String(), Start: w.since, Last: true, Max: w.messages - len(list),
			MaxBytes: max(w.bytes, 0), Match: archive.WithinWalls(r.f.r, reader, func(m *message.Message) bool { return rankOf(m) == rank })})
		if err != nil {
			break
		}
		list = append(list, page.Messages...)
	}
	slices.SortStableFunc(list, func(a, b message.Message) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), a.Time.Compare(b.Time)) // imported messages have no number
	})
	return list
}
