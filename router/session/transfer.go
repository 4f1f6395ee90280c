package session

import (
	"encoding/json"
	"errors"
	"time"

	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/stanza"
	"muster/router/wire"
)

// Transfer is what a session's next node needs besides the session record. It is valid while Claims is the record's
// claim number. Nodes exchange it as JSON and save it across a restart, so its keys must not change.
type Transfer struct {
	Session     uint64      `json:"session"`
	Claims      uint64      `json:"claims"`
	View        viewEntries `json:"view,omitempty"` // every sender that the client may show as available
	CopiesAcked Copies      `json:"copies_acked"`

	// After a crash, only the copy of the view is left.
	Report *viewReport `json:"report,omitempty"`

	// The other fields come from the session itself. It is then described for a client that has read the queue.
	Queue     *Queue            `json:"queue,omitempty"`
	Copies    Copies            `json:"copies,omitzero"`
	Rooms     []roomState       `json:"rooms,omitempty"`
	Senders   map[string]uint64 `json:"senders,omitempty"` // see view.senders
	Positions string            `json:"positions,omitempty"`
	Offered   uint64            `json:"offered,omitempty"`
	Age       time.Duration     `json:"age,omitempty"`
	Transport string            `json:"transport,omitempty"`
	Remote    string            `json:"remote,omitempty"`
	Pause     uint64            `json:"pause,omitempty"` // the home node holds all later stanzas under this number; 0: it does not
	Final     bool              `json:"final,omitempty"` // the old node never serves the client again

	Requests       []openRequest `json:"requests,omitempty"`
	RemoteMessages []uint64      `json:"remote_messages,omitempty"` // see repeatsRemote; each is in the queue or was acknowledged
}

// Queue is a session's outbound queue (XEP-0198 section 4).
type Queue struct {
	Acked     uint32          `json:"acked"`               // number of stanzas that the client has acknowledged, modulo 2^32
	Stanzas   Stanzas         `json:"stanzas,omitempty"`   // the following ones, in order, whether written or not
	Times     []time.Time     `json:"times,omitempty"`     // when each was queued; zero or missing if it needs no delay stamp
	Ambiguous bool            `json:"ambiguous,omitempty"` // the client's count may include stanzas from another node
	Adapter   json.RawMessage `json:"adapter,omitempty"`   // what the protocol adapter needs to adopt the session
}

// split divides the queue at the client's count. It returns false, and counts nothing as received, if that count may
// refer to another connection.
func (q *Queue) split(handled uint32) (received, rest []*stanza.Packet, ok bool) {
	n := handled - q.Acked // modulo 2^32
	if n > uint32(len(q.Stanzas)) || q.Ambiguous && n > 0 {
		return nil, q.Stanzas, false
	}
	return q.Stanzas[:n], q.Stanzas[n:], true
}

// viewReport is the digest of the presence that a client has after exactly Count stanzas.
type viewReport struct {
	Count  uint32       `json:"count"`
	Digest frame.Digest `json:"digest"`
}

// roomState is a roomCursor in a Transfer.
type roomState struct {
	Room      string    `json:"room"`
	Sent      uint64    `json:"sent,omitempty"`
	History   bool      `json:"history,omitempty"`
	Confirmed uint64    `json:"confirmed,omitempty"`
	Presence  uint64    `json:"presence,omitempty"`
	Own       [2]uint64 `json:"own"`
	Others    [2]uint64 `json:"others"`
}

// roomStates describes the room cursors. The caller must hold the s.out mutex.
func (s *Session) roomStates() (all []roomState) {
	for _, h := range s.cursors {
		all = append(all, roomState{h.name, h.sent.Number, h.sent.History, h.confirmed, h.presence,
			[2]uint64{h.own.Epoch, h.own.Sequence}, [2]uint64{h.others.Epoch, h.others.Sequence}})
	}
	return all
}

// restoreCursor returns nil if the room's JID is malformed.
func (s *Session) restoreCursor(r roomState) *roomCursor {
	room, err := jid.Parse(r.Room)
	if err != nil {
		return nil
	}

	h := s.cursorOf(room)
	h.sent = Position{r.Sent, r.History}
	h.confirmed = r.Confirmed
	h.presence = r.Presence
	h.own = stanza.Order{Epoch: r.Own[0], Sequence: r.Own[1]}
	h.others = stanza.Order{Epoch: r.Others[0], Sequence: r.Others[1]}
	return h
}

var errMalformed = errors.New("malformed session transfer")

// Stanzas is a list of stanzas that keeps their log numbers and stamps in JSON.
type Stanzas []*stanza.Packet

// MarshalText implements encoding.TextMarshaler.
func (ps Stanzas) MarshalText() ([]byte, error) {
	var b, one []byte
	for _, p := range ps {
		one = stanza.AppendBinary(one[:0], p)
		b = wire.AppendText(b, one)
	}
	return []byte(encodeAttr(b)), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (ps *Stanzas) UnmarshalText(text []byte) error {
	r := decodeAttr(string(text))
	for len(r.B) > 0 && !r.Bad {
		p, err := stanza.DecodeBinary(r.Bytes())
		if err != nil {
			return err
		}
		*ps = append(*ps, p)
	}

	if r.Bad {
		return errMalformed
	}
	return nil
}
