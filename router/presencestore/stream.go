package presencestore

import (
	"bytes"
	"encoding/binary"
	"maps"
	"sync"

	"muster/internal/fault"
	"muster/internal/jid"
)

// Frame types of the presence replication stream. Each frame carries the sender's incarnation, a number that identifies
// the current run of that node. The receiver uses it to ignore frames from earlier runs.
const (
	frameOps   = 1 // carries put and delete operations
	frameBegin = 2 // starts a snapshot of all the sender's rows (a full set)
	frameEnd   = 3 // ends a snapshot and gives its sequence number; the receiver then deletes the sender's rows that were not in it
)

// A snapshot of this node's presence rows is sent in chunks, so that sending it does not block this node's writes.
const (
	chunkRows  = 64
	chunkBytes = 64 << 10
)

// Stream sends frames to one peer.
type Stream interface {
	// Send queues a frame, in order. It never blocks; false means that the stream has ended.
	Send(frame []byte) bool
	// Wait blocks until the queue has space for the next chunk of a snapshot. It returns false if the stream has ended.
	Wait() bool
}

// own is the sending side of presence replication: this node's stream position, recent operations and subscribed peers.
type own struct {
	mu    sync.Mutex
	inc   uint64
	seq   uint64
	ring  [][]byte // this node's latest presence writes as encoded frames, oldest first; the seq field is the number of the newest
	bytes int      // total size of the frames in the ring buffer
	peers map[uint32]*subscription
}

type subscription struct{ to Stream }

func (o *own) restart(incarnation uint64) {
	o.inc, o.seq, o.ring, o.bytes = incarnation, 0, nil, 0
	clear(o.peers)
}

// record sends a presence write to the subscribed nodes. It also buffers the write, so that a node that reconnects can
// catch up. The caller must hold the o.mu mutex.
func (o *own) record(op *operation) {
	frame := appendOperation(o.header(make([]byte, 0, 128+len(op.row.Presence)+len(op.unavailable))), op)
	o.ring = append(o.ring, frame)
	o.bytes += len(frame)
	for len(o.ring) > maxRing || o.bytes > maxRingBytes && len(o.ring) > 1 {
		o.bytes -= len(o.ring[0])
		o.ring[0] = nil
		o.ring = o.ring[1:]
	}
	for node, sub := range o.peers {
		if !sub.to.Send(frame) {
			delete(o.peers, node)
		}
	}
}

func (o *own) header(b []byte) []byte {
	return binary.BigEndian.AppendUint64(append(b, frameOps), o.inc)
}

// Subscribe starts replicating this node's presence rows to a peer. The Position argument says which writes the peer
// already has. Subscribe first sends the writes that the peer missed. If those are no longer buffered, it sends a
// snapshot of all this node's rows instead. Every new write follows, until the stream ends.
func (s *Store) Subscribe(peer uint32, have Position, to Stream) {
	s.own.mu.Lock()
	defer s.own.mu.Unlock()
	sub := &subscription{to}
	s.own.peers[peer] = sub
	oldest := s.own.seq - uint64(len(s.own.ring))
	if have.Incarnation == s.own.inc && have.Sequence >= oldest && have.Sequence <= s.own.seq {
		for _, frame := range s.own.ring[have.Sequence-oldest:] {
			to.Send(frame)
		}
		if have.Sequence == s.own.seq { // an empty frame confirms the peer's rows
			to.Send(binary.BigEndian.AppendUint64([]byte{frameOps}, s.own.inc))
		}
		return
	}
	to.Send(binary.BigEndian.AppendUint64([]byte{frameBegin}, s.own.inc))
	go s.fullSet(peer, sub, s.own.inc)
}

// Unsubscribe stops replicating this node's presence to the given peer.
func (s *Store) Unsubscribe(peer uint32) {
	s.own.mu.Lock()
	defer s.own.mu.Unlock()
	delete(s.own.peers, peer)
}

// fullSet sends a peer a snapshot of this node's rows, in chunks. Concurrent changes are streamed as usual, and the
// peer uses the row versions to keep the newer state.
func (s *Store) fullSet(peer uint32, sub *subscription, incarnation uint64) {
	var keys []*slot
	s.eachShard(func(sh *shard) { keys = append(keys, sh.of(s.self)...) })
	for len(keys) > 0 {
		if !sub.to.Wait() {
			return
		}
		n := min(chunkRows, len(keys))
		if keys, n = keys[n:], s.sendChunk(peer, sub, incarnation, keys[:n]); n < 0 {
			return
		}
	}
	s.own.mu.Lock()
	defer s.own.mu.Unlock()
	if s.own.peers[peer] == sub && s.own.inc == incarnation {
		end := binary.BigEndian.AppendUint64([]byte{frameEnd}, incarnation)
		sub.to.Send(binary.BigEndian.AppendUint64(end, s.own.seq))
	}
}

// sendChunk sends a peer one part of a presence snapshot: the current contents of the given rows. It returns -1 if
// replication to that peer has stopped.
func (s *Store) sendChunk(peer uint32, sub *subscription, incarnation uint64, keys []*slot) int {
	s.own.mu.Lock()
	defer s.own.mu.Unlock()
	if s.own.peers[peer] != sub || s.own.inc != incarnation {
		return -1
	}
	frame := s.own.header(nil)
	empty := len(frame)
	for _, k := range keys {
		sl := s.shard(k.User).find(k.User, k.Resource, s.self)
		if sl == nil || sl.Incarnation != incarnation { // see Restore
			continue
		}
		if r, ok := s.fill(sl); ok {
			frame = appendOperation(frame, &operation{kind: opPut, row: r})
		}
		if len(frame) > chunkBytes {
			sub.to.Send(frame)
			frame = s.own.header(nil)
		}
	}
	if len(frame) > empty {
		sub.to.Send(frame)
	}
	return len(keys)
}

// origins tracks, for each other node, how much of that node's presence this store has received.
type origins struct {
	mu    sync.Mutex
	known map[uint32]*origin
}

type origin struct {
	mu    sync.Mutex // held while a frame is applied, so that each node's frames are applied one at a time
	pos   Position
	floor uint64           // the sender's latest run (incarnation) that was declared down; frames from that run and earlier ones are ignored
	seen  map[rowID]uint64 // latest version of each row received during the current snapshot; nil outside a snapshot
	saved bool             // the rows are from before this node's start, and may be of any age
}

type rowID struct {
	user     jid.JID
	resource string
}

func (o *origins) get(node uint32) *origin {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.known[node] == nil {
		o.known[node] = &origin{}
	}
	return o.known[node]
}

// drop ignores an incarnation's further frames, and reports whether its rows were only saved ones.
func (o *origins) drop(node uint32, incarnation uint64) (saved bool) {
	or := o.get(node)
	or.mu.Lock()
	defer or.mu.Unlock()
	or.floor = max(or.floor, incarnation)
	saved = or.saved
	if or.pos.Incarnation <= incarnation {
		or.pos, or.seen, or.saved = Position{}, nil, false
	}
	return saved
}

func (o *origins) incarnations() map[uint32]uint64 {
	o.mu.Lock()
	known := maps.Clone(o.known)
	o.mu.Unlock()
	out := map[uint32]uint64{}
	for node, or := range known {
		or.mu.Lock()
		out[node] = or.pos.Incarnation
		or.mu.Unlock()
	}
	return out
}

// Position returns how far this store has applied the given node's replication stream. That node should continue
// sending from there.
func (s *Store) Position(node uint32) Position {
	o := s.origins.get(node)
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.pos
}

// Reached reports whether the store has applied a node's presence changes up to the given position. It also returns
// true if that node has since restarted or been declared down, because the missing changes will never be applied.
func (s *Store) Reached(node uint32, p Position) bool {
	if node == s.self {
		return true
	}
	o := s.origins.get(node)
	o.mu.Lock()
	defer o.mu.Unlock()
	return p.Incarnation <= o.floor || p.Incarnation < o.pos.Incarnation ||
		p.Incarnation == o.pos.Incarnation && p.Sequence <= o.pos.Sequence
}

// Apply applies a frame of another node's replication stream. It returns a BadRequest fault for a malformed frame.
func (s *Store) Apply(node uint32, frame []byte) error {
	r := read(frame)
	kind, inc := r.Byte(), r.Uint64()
	if r.Bad || node == s.self {
		return fault.New(fault.BadRequest, "hot.apply", "", "another cluster node sent a malformed presence frame; compare the releases of the nodes with muster upgrade status")
	}
	o := s.origins.get(node)
	o.mu.Lock()
	defer o.mu.Unlock()
	if inc <= o.floor || inc < o.pos.Incarnation {
		return nil // the frame is from an earlier incarnation (run) of the sender, or from one that was declared down
	}
	switch kind {
	case frameBegin:
		o.pos, o.seen = Position{Incarnation: inc}, map[rowID]uint64{}
		return nil
	case frameEnd:
		seq := r.Uint64()
		if r.Bad || o.seen == nil {
			return fault.New(fault.BadRequest, "hot.apply", "", "another node sent a malformed or unexpected end of a presence resynchronization")
		}
		s.complete(node, o, Position{inc, seq})
		return nil
	case frameOps:
		o.saved = o.saved && o.seen != nil
		return s.applyOps(node, inc, o, r)
	}
	return fault.New(fault.BadRequest, "hot.apply", "", "another cluster node sent an unknown type of presence frame; compare the releases of the nodes with muster upgrade status")
}

func (s *Store) applyOps(node uint32, inc uint64, o *origin, r *reader) error {
	for len(r.B) > 0 {
		op, err := r.operation()
		if err != nil {
			return err
		}
		op.row.Node, op.row.Incarnation = node, inc
		if o.pos.Incarnation < inc {
			o.pos = Position{Incarnation: inc}
		}
		if o.seen != nil {
			id := rowID{op.row.User, op.row.Resource}
			if op.row.Version < o.seen[id] {
				continue // a newer write to this row arrived while the snapshot was being sent; keep that one
			}
			o.seen[id] = op.row.Version
		} else {
			o.pos.Sequence = max(o.pos.Sequence, op.row.Version)
		}
		s.applyOne(op, o.pos)
	}
	return nil
}

// applyOne applies one put or delete received from another node.
func (s *Store) applyOne(op *operation, pos Position) {
	sh := s.shard(op.row.User)
	sh.emit.Lock()
	defer sh.emit.Unlock()
	b := s.batch()
	defer b.commit()
	b.position(op.row.Node, pos)
	have := sh.find(op.row.User, op.row.Resource, op.row.Node)
	if have != nil && have.Incarnation == op.row.Incarnation && have.Version >= op.row.Version {
		return
	}
	if op.kind == opPut && !sh.outdated(&op.row) {
		b.put(&op.row)
		if have != nil && have.Incarnation == op.row.Incarnation && have.Session == op.row.Session && have.Since.Equal(op.row.Since) && s.same(have, &op.row) {
			sh.insert(s, &op.row) // the presence itself is unchanged, so store the new version without calling the OnChange callbacks
			return
		}
		before, known := s.supersede(sh, b, &op.row)
		if known {
			return
		}
		s.notify(Change{User: op.row.User, Resource: op.row.Resource, Before: s.before(before), After: &op.row})
		return
	}
	if have == nil || op.kind == opDelete && have.Session != op.row.Session { // an outdated put only ends its origin's previous row
		return
	}
	change, changed := s.remove(sh, have, op)
	b.remove(&have.Row)
	b.seenLast(&change, op.row.User, op.row.Since, op.status)
	if changed {
		s.notify(change)
	}
}

// same reports whether r has the same priority and presence stanza as the stored row.
func (s *Store) same(have *slot, r *Row) bool {
	if have.Priority != r.Priority {
		return false
	}
	full, ok := s.fill(have)
	return ok && bytes.Equal(full.Presence, r.Presence)
}

// complete finishes receiving a node's snapshot, and removes that node's rows that the snapshot did not include. The
// resumable sessions of its earlier incarnations keep their grace period (DropNode).
func (s *Store) complete(node uint32, o *origin, pos Position) {
	seen, saved := o.seen, o.saved
	o.pos, o.seen, o.saved = pos, nil, false
	s.eachShard(func(sh *shard) {
		s.removeIf(sh, node, func(sl *slot) bool {
			if sl.Incarnation < pos.Incarnation {
				return !sl.Lingers || saved
			}
			_, arrived := seen[rowID{sl.User, sl.Resource}]
			return !arrived
		})
	})
	b := s.batch()
	b.position(node, pos)
	b.commit()
}
