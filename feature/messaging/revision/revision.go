// Package revision applies amendments to stored messages as clients read them: retractions (XEP-0424), moderation
// (XEP-0425) and corrections (XEP-0308). The message log is immutable, so compliance searches and legal holds keep every version.
//
// Callers: MAM, room history, the offline queue, the conversation list and uploaded files.
//
// Invariants: only a message's author or its room can amend it; a message keeps its IDs and its position; no version
// of a message is returned with text that was retracted or replaced, unless that text is encrypted and only replaced.
package revision

import (
	"bytes"
	"context"
	"slices"

	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/router/stanza"
)

// Status says what has become of a message.
type Status uint8

// The statuses.
const (
	Current   Status = iota
	Corrected        // a later version exists
	Retracted        // by its author or a moderator
)

const (
	// originalReach is how many messages before a correction are searched for its earlier versions.
	originalReach = 200
	// uniqueID is the length, in bytes, from which the same ID and body mean a retransmission. Shorter IDs may be counters that restart.
	uniqueID = 32
	// reuseReach is how many messages are searched for another use of an ID.
	reuseReach = 2000
)

// View applies amendments for one request.
type View struct {
	ctx      context.Context
	index    *Index
	src      source
	owner    string
	split    bool                        // each correspondent has a conversation of its own
	last     uint64                      // no message has a higher number
	moved    uint64                      // messages with lower numbers are in the external archive
	outcomes map[string]*outcome         // by archive ID
	readable func(*message.Message) bool // nil: all messages are
}

// outcome is shared by all versions of a message.
type outcome struct{ newest, retraction *header }

// Archive returns a view of a user's or a room's archive.
func (x *Index) Archive(ctx context.Context, r fsm.Reader, owner string, room bool) *View {
	x.validate(r, owner)
	v := &View{ctx: ctx, index: x, src: archiveSource{r, owner}, owner: owner, split: !room, last: message.Last(r)}
	if message.IsExtended(r) {
		boundary, _ := message.Moved(r)
		v.moved = boundary.Number
	}
	return v
}

// Queue returns a view of a user's offline messages, which need not be archived.
func (x *Index) Queue(r fsm.Reader, owner string) *View {
	x.validate(r, owner)
	last, numbers := message.Last(r), message.Queue(r, owner)
	load := func(n uint64) message.Message {
		m, _ := message.ByNumber(r, n)
		m.Number = n
		return m
	}
	return &View{ctx: context.Background(), index: x, owner: owner, last: last, src: listSource{len(numbers),
		func(i int) *message.Message { return new(load(numbers[i])) },
		func(id string) message.Message { return load(message.NumberOf(id)) }}}
}

// Among returns a view of the newest messages of a conversation, oldest first. It reads nothing else. Apply must be given copies.
func Among(ctx context.Context, owner string, list []message.Message) *View {
	var byID map[string]message.Message
	find := func(id string) message.Message {
		if byID == nil {
			byID = make(map[string]message.Message, len(list))
			for _, m := range list {
				byID[m.ID(owner)] = m
			}
		}
		return byID[id]
	}
	return &View{ctx: ctx, index: &Index{conversations: map[string]*conversation{}}, owner: owner,
		src: listSource{len(list), func(i int) *message.Message { return &list[i] }, find}}
}

// Within makes the view ignore the corrections that its reader may not read. readable may be nil.
func (v *View) Within(readable func(*message.Message) bool) *View {
	v.readable = readable
	return v
}

// RoomHistory applies corrections to a room's messages, oldest first, and removes the retracted ones.
// It scans the archive from the first of them on, so it is meant for recent messages.
func RoomHistory(r fsm.Reader, room string, list []message.Message, readable func(*message.Message) bool) (out []message.Message) {
	if len(list) == 0 {
		return nil
	}
	v := new(Index).Archive(context.Background(), r, room, true).Within(readable)
	for _, m := range list {
		if v.Apply(&m) != Retracted {
			out = append(out, m)
		}
	}
	return out
}

// Err returns an error if the view's context has ended. The results of Apply must then be discarded.
func (v *View) Err() error { return v.ctx.Err() }

// Apply replaces the XML of a retracted message by a tombstone, and the content of a corrected one by that of its newest version.
func (v *View) Apply(m *message.Message) Status {
	o := v.resolve(m)
	if o == nil || o.retraction == nil && o.newest.at.Compare(m) <= 0 {
		return Current
	}
	p, _ := stanza.ParsePacket(m.XML) // it has a header
	if o.retraction != nil {
		m.XML = tombstone(p, o.retraction, v.src.byID(o.retraction.archiveID).XML).AppendTo(nil)
		return Retracted
	}
	if !hasText(p) {
		return Current
	}
	correction, err := stanza.ParsePacket(v.src.byID(o.newest.archiveID).XML)
	if err != nil { // it has left the offline queue
		correction = &stanza.Packet{}
	}
	m.XML = withContent(p, correction).AppendTo(nil)
	return Corrected
}

// resolve may return nil for a message without amendments.
func (v *View) resolve(m *message.Message) *outcome {
	with := ""
	if v.split {
		with = m.Other(v.owner)
	}
	c := v.index.conversations[with]
	if c == nil || c.until > v.last { // an older view cannot extend what a newer one has indexed
		c = &conversation{with: with}
		v.index.conversations[with] = c
	}
	if v.cover(c, m); len(c.amendments) == 0 || v.Err() != nil {
		return nil
	}
	if o := v.outcomes[m.ID(v.owner)]; o != nil {
		return o
	}
	h := readHeader(m, v.owner)
	if h == nil || h.author == byRoom {
		return nil
	}
	return v.follow(c, v.earliest(c, h))
}

// earliest returns the first version of a message within originalReach. Some clients refer to the previous correction
// instead of the original.
func (v *View) earliest(c *conversation, h *header) *header {
	if h.replaces == "" {
		return h
	}
	var first *message.Message
	left := originalReach
	v.src.walk(message.Range{With: c.with, Before: h.at, Reverse: true}, func(m *message.Message) bool {
		if earlier := v.bySameAuthor(m, h); earlier != nil && earlier.has(h.replaces) {
			h, first = earlier, new(*m)
		}
		left--
		return h.replaces != "" && left > 0
	})
	if first != nil {
		v.cover(c, first)
	}
	return h
}

func (v *View) bySameAuthor(m *message.Message, as *header) *header {
	if m.From != as.at.From && (as.occupantID == nil || !bytes.Contains(m.XML, as.occupantID)) {
		return nil
	}
	if h := readHeader(m, v.owner); h != nil && h.author == as.author {
		return h
	}
	return nil
}

// follow finds the later versions of a message and their retraction. A moderator's takes precedence.
func (v *View) follow(c *conversation, first *header) *outcome {
	if v.outcomes == nil {
		v.outcomes = map[string]*outcome{}
	}
	o, versions, followed := &outcome{newest: first}, []*header{first}, map[string]bool{"": true}
	take := func(amendments []*header) {
		for _, a := range amendments {
			switch {
			case a.retracts != "":
				if o.retraction == nil || a.author == byRoom {
					o.retraction = a
				}
			case a.author == first.author && v.outcomes[a.archiveID] != o:
				versions, v.outcomes[a.archiveID] = append(versions, a), o
			}
		}
	}
	take(v.aimedAt(c, first, first.replaces, c.withdrawn)) // the original is out of reach
	for i := 0; i < len(versions); i++ {
		h := versions[i]
		if h.groupchat {
			take(c.amendments[reference{byRoom, h.archiveID}])
			take(c.amendments[reference{h.author, h.archiveID}])
		}
		for _, id := range append(h.ids[:], h.replaces) {
			if !followed[id] {
				followed[id] = true
				take(v.aimedAt(c, h, id, c.amendments))
			}
		}
	}
	if v.readable != nil {
		versions = slices.DeleteFunc(versions, func(h *header) bool { return h != first && !v.readable(new(v.src.byID(h.archiveID))) })
	}
	o.newest = slices.MaxFunc(versions, byPosition)
	return o
}

// aimedAt returns the amendments that refer to h by a client's ID, up to the author's next message with that ID.
func (v *View) aimedAt(c *conversation, h *header, id string, among map[reference][]*header) []*header {
	list := following(among[reference{h.author, id}], h)
	if len(list) == 0 || h.groupchat && len(id) >= uniqueID { // a room is too large to search, and an occupant ID is one account's
		return list
	}
	// A nearer use is most likely just before the amendment, so the search runs backwards.
	after := h.at
	for i, a := range list {
		reused, left := false, reuseReach
		v.src.walk(message.Range{With: c.with, After: after, Before: a.at, Reverse: true}, func(m *message.Message) bool {
			other := v.bySameAuthor(m, h)
			resent := other != nil && len(id) >= uniqueID && (other.body == h.body || !other.hasText)
			reused, left = other != nil && !resent && other.has(id) && other.replaces != id && other.retracts == "", left-1
			return !reused && left > 0 && v.Err() == nil
		})
		if after = a.at; reused {
			return list[:i]
		}
	}
	return list
}
