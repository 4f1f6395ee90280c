package session

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A MUC room remembers only in memory which messages its occupants have acknowledged, so a crash loses that
// information. Each persisted session record therefore also holds the number of the last acknowledged message of each
// room, called the room's position. The writes that update these positions are rate-limited.

// PositionsAttr is the attribute of session records and attach requests that holds, for each joined MUC room, the
// number of the last message that the client acknowledged.
const PositionsAttr = "room-positions"

const (
	checkpointDelay = 5 * time.Second // how long a session collects its client's acknowledgements of MUC messages before persisting them in one write
	checkpointEvery = time.Second     // interval between two batches of session record writes
	checkpointBatch = 1024            // maximum sessions per batch; each batch is one log record
)

// positions maps a room's bare JID to the number of the last message that the client has confirmed, and its
// PresenceKey to the presence position.
type positions map[string]uint64

// raise records n as the number of the room's last acknowledged message, if n is higher than the stored number. It
// reports whether the number changed.
func (ps *positions) raise(room string, n uint64) bool {
	if n <= (*ps)[room] {
		return false
	}
	if *ps == nil {
		*ps = positions{}
	}
	(*ps)[room] = n
	return true
}

// merge adds the entries of an encoded PositionsAttr value, which lists the last acknowledged message of each MUC room.
// If ps already has a room, the higher message number wins.
func (ps *positions) merge(attr string) {
	for line := range strings.SplitSeq(attr, "\n") {
		room, number, _ := strings.Cut(line, " ")
		if n, err := strconv.ParseUint(number, 36, 64); err == nil {
			ps.raise(room, n)
		}
	}
}

// encode serializes the last acknowledged message number of each MUC room, for PositionsAttr.
func (ps positions) encode() string {
	var b []byte
	for _, room := range slices.Sorted(maps.Keys(ps)) {
		b = append(b, "\n"+room+" "...)
		b = strconv.AppendUint(b, ps[room], 36)
	}
	return string(b)
}

// PositionIn returns the number of the last message that a client acknowledged in the given MUC room. The first
// argument is the session's PositionsAttr value. The result is 0 if the room is not listed there.
func PositionIn(attr, room string) uint64 {
	_, rest, _ := strings.Cut(attr, "\n"+room+" ")
	number, _, _ := strings.Cut(rest, "\n")
	n, err := strconv.ParseUint(number, 36, 64)
	if err != nil {
		return 0
	}
	return n
}

// advancePosition records that the client has acknowledged a room's messages up to number n.
func (s *Session) advancePosition(room string, n uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.attrs.m[ServiceAttr+room] == "" || !s.positions.raise(room, n) {
		return
	}
	s.recordLater()
}

// recordLater has the session record rewritten at the pace of the checkpoints. The caller must hold the s.mu mutex.
func (s *Session) recordLater() {
	s.unrecorded = true
	if !s.checkpointQueued {
		s.checkpointQueued = true
		s.t.queueCheckpoint(s)
	}
}

// recordPositions rewrites the session record if it lacks the client's latest acknowledgements of MUC messages. The
// caller must hold the s.mu mutex.
func (s *Session) recordPositions() {
	if s.unrecorded && s.custody() < suspended {
		s.writeRecord(0)
	}
}

// checkpoints queues the sessions whose acknowledgements of MUC messages have yet to be persisted, oldest first. A
// timer is pending while the queue is not empty.
type checkpoints struct {
	mu    sync.Mutex
	queue []checkpoint
}

type checkpoint struct {
	s   *Session
	due time.Time
}

func (t *Table) queueCheckpoint(s *Session) {
	c := &t.checkpoints
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.queue) == 0 {
		time.AfterFunc(checkpointDelay, t.writeCheckpoints)
	}
	c.queue = append(c.queue, checkpoint{s, time.Now().Add(checkpointDelay)})
}

func (t *Table) writeCheckpoints() {
	if t.ctx.Err() != nil {
		return
	}
	for _, c := range t.dueCheckpoints() {
		c.s.mu.Lock()
		c.s.checkpointQueued = false
		c.s.recordPositions()
		c.s.mu.Unlock()
	}
}

// dueCheckpoints dequeues the next batch of sessions that must persist which MUC messages their clients have
// acknowledged.
//
// It returns nothing while this node is partitioned from the cluster. A write would commit only after the partition
// ends, and by then the session may have ended at another node.
func (t *Table) dueCheckpoints() []checkpoint {
	c := &t.checkpoints
	c.mu.Lock()
	defer c.mu.Unlock()
	n, now := 0, time.Now()
	for n < min(len(c.queue), checkpointBatch) && !c.queue[n].due.After(now) && !t.node.IsIsolated() {
		n++
	}
	batch := slices.Clone(c.queue[:n])
	if c.queue = slices.Delete(c.queue, 0, n); len(c.queue) > 0 {
		time.AfterFunc(checkpointEvery, t.writeCheckpoints)
	}
	return batch
}
