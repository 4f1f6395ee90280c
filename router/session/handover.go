package session

import (
	"context"
	"crypto/subtle"
	"sync"
	"time"

	"muster/log"
	"muster/router/frame"
)

// A client that resumes at another node says how many stanzas it has handled (XEP-0198 section 5). Only its previous
// node knows which ones they were. If that node is up, it confirms them before the session is claimed, so that they
// are not delivered again.

const (
	handoverTimeout = 500 * time.Millisecond // longer than a log record takes on healthy disks
	sinceHandover   = log.ClusterVersion(2)
)

// handovers are the unanswered requests, by session.
type handovers struct {
	mu sync.Mutex
	m  map[uint64]chan struct{}
}

// requestHandover tells a session's previous node what the client has, and waits briefly for its confirmation.
func (t *Table) requestHandover(ctx context.Context, q ResumeRequest) {
	if t.Recorder == nil {
		return
	}
	node := t.Recorder.Holder(q.ID)
	if n, ok := t.node.Member(node); !ok || node == t.self || !n.Up || n.NewestVersion < sinceHandover {
		return
	}
	done, pending := make(chan struct{}), &t.handovers
	pending.mu.Lock()
	if pending.m == nil {
		pending.m = map[uint64]chan struct{}{}
	}
	pending.m[q.ID] = done
	pending.mu.Unlock()
	defer func() {
		pending.mu.Lock()
		defer pending.mu.Unlock()
		if pending.m[q.ID] == done {
			delete(pending.m, q.ID)
		}
	}()
	if t.node.Send(node, frame.KindHandover, frame.Handover{Session: q.ID, Handled: q.Handled, Key: q.Key}.Encode()) != nil {
		return
	}
	wait := time.NewTimer(handoverTimeout)
	defer wait.Stop()
	select {
	case <-done:
	case <-wait.C:
	case <-ctx.Done():
	}
}

// takeHandover confirms what a client had received when it left this node, and then answers.
func (t *Table) takeHandover(peer uint32, payload []byte) error {
	f, err := frame.ParseHandover(payload)
	if err != nil {
		return err
	}
	answer := func() { _ = t.node.Send(peer, frame.KindHandedOff, frame.Input{Session: f.Session}.Encode()) }
	s := t.Get(f.Session)
	if s == nil {
		answer()
		return nil
	}
	s.mu.Lock()
	known := s.record != nil && subtle.ConstantTimeCompare(s.record.Key, f.Key) == 1
	p := Progress{Session: s.id, Claims: s.claims}
	s.mu.Unlock()
	sink, ok := s.sink.(Returner)
	if !known || !ok || t.Recorder == nil {
		answer()
		return nil
	}
	sink.Returned(f.Handled)
	go t.node.Guard("handover", func() {
		ctx, cancel := context.WithTimeout(t.ctx, handoverTimeout/2)
		defer cancel()
		s.tellPlaces(ctx)
		p.Refusals = s.refusals.List()
		t.Recorder.Confirm(p, answer) // earlier confirmations are written with it
	})
	return nil
}

func (t *Table) takeHandedOff(payload []byte) error {
	f, err := frame.ParseInput(frame.KindHandedOff, payload)
	pending := &t.handovers
	pending.mu.Lock()
	defer pending.mu.Unlock()
	if done := pending.m[f.Session]; done != nil {
		close(done)
		delete(pending.m, f.Session)
	}
	return err
}
