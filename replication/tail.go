package replication

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"muster/internal/fault"
)

// A node that comes back far behind gets a snapshot from the leader. What its
// own log held until then may never have been committed: another leader has
// written other records at those indexes since. The Raft library (v1.7.3)
// keeps such records, and a node that leads later would send them to the next
// newcomer. So a log that does not lead to the snapshot goes, as Raft's paper has it
// (section 7); and since a crash may come in between, Open looks, too.

// survey is what reading all of a log finds out about it.
type survey struct {
	first, last uint64
	run         uint64 // where the last unbroken run of records begins
	term        uint64 // of the record with which the snapshot ends; 0: the log has none
	members     []byte // the latest configuration that it holds; nil: none
}

// disowned is the index up to which the records are not of the log that a snapshot ends; 0: all are.
func (s *survey) disowned(index, term uint64) uint64 {
	switch {
	case s.last == 0 || index == 0:
		return 0
	case s.last < index, s.run <= index && s.term != term:
		return s.last
	case s.run > s.first:
		return s.run - 1
	}
	return 0
}

// fitLog removes what a crash, or a release that did not look, left of a log that gave way to a snapshot.
func (g *Group) fitLog(s *survey, index, term uint64) error {
	upTo := s.disowned(index, term)
	if upTo == 0 {
		return nil
	}
	g.cfg.Logger.Warn("log_gives_way", "log", g.cfg.Name, "from", s.first, "to", upTo, "snapshot", index)
	return g.log.discard(s.first, upTo)
}

// discard removes records that a snapshot has made void. That needs no room for others to come.
func (g *guardedLog) discard(lo, hi uint64) error {
	err := g.write("the log", func() error { return g.logs.DeleteRange(lo, hi) })
	if err == nil {
		g.sizes.cut(lo, hi)
	}
	return fault.Wrap(err, fault.Internal, "replication.log", g.where)
}

// giveWay removes the log behind a snapshot that a leader sent, unless it leads
// to that. The library waits for it and is told afterwards that its last record
// is the snapshot's: otherwise it would go by the one that is gone, refuse what
// follows the snapshot, and be sent the same one again and again.
func (g *Group) giveWay(index, term uint64) error {
	var l raft.Log
	err := g.log.GetLog(index, &l)
	if err == nil && l.Term == term {
		return nil
	} else if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	first, err := g.log.FirstIndex()
	last, err2 := g.log.LastIndex()
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	if last > 0 {
		g.cfg.Logger.Info("log_gives_way", "log", g.cfg.Name, "from", first, "to", last, "snapshot", index)
		if err := g.log.discard(first, last); err != nil {
			return err
		}
	}
	g.log.void.Store(index)
	defer g.log.void.Store(0)
	err = g.trans.endLogWith(g.ctx, index, term)
	return errors.Join(err, g.cached.DeleteRange(index, index)) // what the library keeps in memory goes with it
}

// endLogWith has the library take the record at index for its last one, by a request as a leader makes it.
// guardedLog.void keeps the record, which has no contents, from being stored.
// It bypasses the main loop, which waits for the snapshot to be restored, so term and leader cannot change.
func (t *heardTransport) endLogWith(ctx context.Context, index, term uint64) error {
	select {
	case <-t.running:
	case <-ctx.Done():
		return ctx.Err()
	}
	t.mu.Lock()
	direct := t.direct
	t.mu.Unlock()
	r := t.raft.Load()
	_, leader := r.LeaderWithID()
	done := make(chan raft.RPCResponse, 1)
	direct(raft.RPC{RespChan: done, Command: &raft.AppendEntriesRequest{
		RPCHeader: t.header(leader), Term: r.CurrentTerm(), Entries: []*raft.Log{{Index: index, Term: term, Type: raft.LogNoop}}}})
	select {
	case out := <-done:
		if answer, ok := out.Response.(*raft.AppendEntriesResponse); ok && answer.Success {
			return nil
		}
	default: // the library does not answer after its shutdown
	}
	return fault.New(fault.Unavailable, "replication.restore", fmt.Sprint(index), "the Raft log could not be reset to the received snapshot; the leader will send it again")
}
