package scale

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"time"

	"muster/cmd/musterbench/wire"
)

// rejoinDelay is the web chat's pause after a temporary refusal.
const rejoinDelay = 3 * time.Second

// occupant is a session's state in one MUC room.
type occupant struct {
	pending, joined bool
	large           bool     // the last self-presence said that the room is above its presence threshold
	refusals        int      // joins that were answered with an error
	repetitions     int      // of joins
	unanswered      []string // IDs of the joins that may still get one answer each
	extraAnswers    int      // self-presences and errors that no join asked for
	bytes           int      // of the room's presence
	posts           uint64   // set of the numbered messages received
	duplicates      int
}

// join joins a room unless the session is in it or awaits the answer. s is locked.
func (s *session) join(room string) {
	if s.rooms[room] == nil {
		s.rooms[room] = &occupant{}
	}
	if o := s.rooms[room]; !o.pending && !o.joined {
		o.pending, o.unanswered = true, append(o.unanswered, "")
		s.sendJoin(room, "")
	}
}

// repeatJoins sends the unanswered joins again. Unlike the page, it gives them IDs, to match the answers. s is locked.
func (s *session) repeatJoins() {
	for room, o := range s.rooms {
		if o.pending {
			o.repetitions++
			id := "join-" + strconv.Itoa(o.repetitions)
			o.unanswered = append(o.unanswered, id)
			s.sendJoin(room, " id='"+id+"'")
		}
	}
}

func (s *session) sendJoin(room, attributes string) {
	s.Queue(fmt.Appendf(nil, `<presence to='%s/%s'%s><x xmlns='http://jabber.org/protocol/muc'><history maxstanzas='0'/></x></presence>`, room, account(s.user).Local, attributes))
}

func (s *session) joining() bool {
	for _, o := range s.rooms {
		if o.pending {
			return true
		}
	}
	return false
}

// fromRoom handles a presence or message if it is from one of the session's rooms. s is locked.
func (s *session) fromRoom(frame []byte) bool {
	if len(s.rooms) == 0 {
		return false
	}
	from, _, _ := bytes.Cut(wire.Attr(frame, "from"), []byte("/"))
	o := s.rooms[string(from)]
	switch {
	case o == nil:
		return false
	case wire.Named(frame, "message"):
		o.takeMessage(frame)
	case o.takePresence(frame):
		room := string(from)
		time.AfterFunc(rejoinDelay, func() {
			s.Lock()
			defer s.Unlock()
			s.join(room)
		})
	}
	return true
}

func (o *occupant) takeMessage(frame []byte) {
	digits, ours := bytes.CutPrefix(wire.Attr(frame, "id"), []byte(postPrefix))
	if n, err := strconv.ParseUint(string(digits), 10, 6); ours && err == nil && string(wire.Attr(frame, "type")) == "groupchat" {
		o.duplicates += int(o.posts >> n & 1)
		o.posts |= 1 << n
	}
}

// takePresence reports whether the client should join again.
func (o *occupant) takePresence(frame []byte) (rejoin bool) {
	o.bytes += len(frame)
	own := bytes.Contains(frame, []byte(`code="110"`)) || bytes.Contains(frame, []byte(`code='110'`))
	resized := own && o.large != bytes.Contains(frame, []byte("<large "))
	o.large = o.large != resized
	switch kind := string(wire.Attr(frame, "type")); {
	case resized && o.joined && kind == "": // the room announces that it crossed the threshold
	case !own && kind != "error":
	case kind == "unavailable":
		o.joined = false
		return true
	default:
		return o.takeAnswer(frame, kind == "error")
	}
	return false
}

// takeAnswer handles a self-presence or an error, and reports whether the client should join again.
func (o *occupant) takeAnswer(frame []byte, refused bool) (rejoin bool) {
	if asked := slices.Index(o.unanswered, string(wire.Attr(frame, "id"))); asked >= 0 {
		o.unanswered = slices.Delete(o.unanswered, asked, asked+1)
	} else {
		o.extraAnswers++
	}

	wasPending := o.pending
	o.pending = false
	o.joined = o.joined || !refused
	if !refused || !wasPending {
		return false
	}

	o.refusals++
	return string(wire.Attr(wire.Tag(frame, "error"), "type")) == "wait"
}
