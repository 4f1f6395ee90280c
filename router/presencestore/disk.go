package presencestore

import (
	"encoding/binary"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
)

// Key prefixes in the database. The node in a key is the one that wrote the rows, and its incarnation identifies one
// run of that node.
//
//	'r' node user 0x00 resource → the node's incarnation, and the row encoded as a put operation
//	'p' node                    → how far the node's replication stream has been applied (Position)
//	's' user                    → last-seen time and status text
const (
	keyRow      = 'r'
	keyPosition = 'p'
	keySeen     = 's'
)

func rowKey(r *Row) []byte {
	b := binary.BigEndian.AppendUint32(append(make([]byte, 0, 64), keyRow), r.Node)
	b = r.User.Append(b)
	return append(append(b, 0), r.Resource...)
}

func positionKey(node uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte{keyPosition}, node)
}

func seenKey(user jid.JID) []byte { return user.Append([]byte{keySeen}) }

// batch collects the database writes of one operation. As in the other stores, a failed write is fatal, because the
// database would no longer match the in-memory state.
type batch struct {
	s *Store
	b databaseBatch
}

func (s *Store) batch() batch {
	if s.db == nil {
		return batch{s: s}
	}
	return batch{s, s.db.newBatch()}
}

func (b batch) put(r *Row) {
	if b.b == nil {
		return
	}
	value := binary.BigEndian.AppendUint64(make([]byte, 0, 96+len(r.Presence)), r.Incarnation)
	must(b.b.set(rowKey(r), appendOperation(value, &operation{kind: opPut, row: *r})))
}

func (b batch) remove(r *Row) {
	if b.b != nil {
		must(b.b.delete(rowKey(r)))
	}
}

func (b batch) seen(user jid.JID, at time.Time, status string) {
	if b.b == nil {
		return
	}
	must(b.b.set(seenKey(user), append(binary.BigEndian.AppendUint64(nil, uint64(at.UnixNano())), status...)))
}

func (b batch) position(node uint32, p Position) {
	if b.b == nil {
		return
	}
	v := binary.BigEndian.AppendUint64(nil, p.Incarnation)
	must(b.b.set(positionKey(node), binary.BigEndian.AppendUint64(v, p.Sequence)))
}

func (b batch) commit() {
	if b.b == nil {
		return
	}
	b.s.gate.RLock()
	defer b.s.gate.RUnlock()
	if !b.b.Empty() && !b.s.closed {
		must(b.b.commit())
	}
	must(b.b.Close())
}

func must(err error) {
	if err != nil {
		panic(&fault.Error{Code: fault.Internal, Op: "hot.write", Err: err})
	}
}

// get returns a copy of a key's value.
func (s *Store) get(key []byte) ([]byte, bool) {
	s.gate.RLock()
	defer s.gate.RUnlock()
	if s.closed || s.db == nil {
		return nil, false
	}
	return s.db.get(key)
}

// read loads a complete presence row, including its stanza, from the database. It returns false if the row has been
// removed or replaced.
func (s *Store) read(sl *slot) (Row, bool) {
	v, ok := s.get(rowKey(&sl.Row))
	if !ok || len(v) < 8 {
		return Row{}, false
	}
	op, err := read(v[8:]).operation()
	if err != nil || op.row.Version != sl.Version && op.row.Session != sl.Session {
		return Row{}, false
	}
	r := sl.Row
	r.Presence = op.row.Presence
	return r, true
}

// load builds the in-memory index from the database at startup.
func (s *Store) load() error {
	if s.db == nil {
		return nil
	}
	if err := s.db.scan(keyPosition, func(k, v []byte) {
		if len(k) == 5 && len(v) == 16 {
			o := s.origins.get(binary.BigEndian.Uint32(k[1:]))
			o.pos = Position{binary.BigEndian.Uint64(v), binary.BigEndian.Uint64(v[8:])}
			o.saved = true
		}
	}); err != nil {
		return err
	}
	return s.db.scan(keyRow, func(k, v []byte) {
		if len(k) < 5 || len(v) < 8 {
			return
		}
		op, err := read(v[8:]).operation()
		if err != nil {
			return // skip a corrupt row: the next snapshot from its node restores it
		}
		op.row.Node, op.row.Incarnation = binary.BigEndian.Uint32(k[1:]), binary.BigEndian.Uint64(v)
		s.shard(op.row.User).insert(s, &op.row)
	})
}

// LastSeen returns when the user's last session went offline, and its status text. ok is false if the user is online or
// no time is recorded.
func (s *Store) LastSeen(user jid.JID) (at time.Time, status string, ok bool) {
	if s.Online(user) {
		return time.Time{}, "", false
	}
	v, ok := s.get(seenKey(user))
	if !ok || len(v) < 8 {
		return time.Time{}, "", false
	}
	return time.Unix(0, int64(binary.BigEndian.Uint64(v))).UTC(), string(v[8:]), true
}

// SetLastSeen stores a user's last-seen time and status text. Tests and imports use it.
func (s *Store) SetLastSeen(user jid.JID, at time.Time, status string) {
	b := s.batch()
	b.seen(user, at, status)
	b.commit()
}

// DeleteLastSeen deletes the last-seen record of a deleted user.
func (s *Store) DeleteLastSeen(user jid.JID) {
	if b := s.batch(); b.b != nil {
		must(b.b.delete(seenKey(user)))
		b.commit()
	}
}
