package outside

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"
)

// Suspension records that a system rejected its credentials, or that it was resumed. The record with the latest At applies.
type Suspension struct {
	Fingerprint string // of the rejected configuration; "": resumed
	At          time.Time
	Node        string // that saw the rejection
	Reason      string
}

// Store shares suspensions between nodes. While Save fails, a suspension applies to its own node only.
type Store interface {
	// Load returns a system's record from local state, without blocking; the zero value if there is none.
	Load(system string) Suspension
	// Save replicates a record.
	Save(ctx context.Context, system string, s Suspension) error
}

// SuspendedError is returned instead of an attempt while a system is suspended. Its class is Rejected.
type SuspendedError struct {
	System       string
	Reason       string // the original rejection
	Since, Until time.Time
}

// Error returns the rejection and the end of the suspension.
func (e *SuspendedError) Error() string {
	return fmt.Sprintf("%s; suspended until the credentials change or %s UTC", e.Reason, e.Until.UTC().Format(time.DateTime))
}

const (
	// headStart is how much earlier the node that saw a rejection may retry, so that the end of the pause costs one failed login, not one per node.
	headStart = time.Minute
	// storeTimeout bounds Store.Save, and is the pause before it is retried.
	storeTimeout = 5 * time.Second
)

func (h *Hub) fingerprint(system string, c Config) string {
	mac := hmac.New(sha256.New, h.o.Key)
	fmt.Fprintf(mac, "%q%q%q", system, c.Servers, c.Credentials)
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// Suspended returns a *SuspendedError of class Rejected while the current credentials must not be used; otherwise nil.
func (s *System) Suspended() error {
	_, fingerprint := s.config()
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.suspended(fingerprint); e != nil {
		return Rejected.Mark(e)
	}
	return nil
}

// Resume ends a suspension on all nodes and reports whether there was one.
func (s *System) Resume() bool {
	_, fingerprint := s.config()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest().Fingerprint != fingerprint {
		return false
	}
	s.decide(Suspension{})
	return true
}

// The following methods require s.mu.

func (s *System) suspended(fingerprint string) *SuspendedError {
	record := s.latest()
	if record.Fingerprint != fingerprint {
		return nil
	}
	until := record.At.Add(s.hub.o.Pause())
	if record.Node != s.hub.o.Node {
		until = until.Add(headStart)
	}
	if !s.hub.o.Now().Before(until) {
		return nil
	}
	return &SuspendedError{s.name, record.Reason, record.At, until}
}

// latest returns the record that applies. If that is this node's, it starts replicating it.
func (s *System) latest() Suspension {
	store := s.hub.o.Store
	if store == nil {
		return s.local
	}
	if stored := store.Load(s.name); !s.local.At.After(stored.At) {
		return stored
	}
	if now := s.hub.o.Now(); !s.storing && !now.Before(s.nextStore) {
		s.storing = true
		go s.replicate(s.local)
	}
	return s.local
}

func (s *System) replicate(record Suspension) {
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	err := s.hub.o.Store.Save(ctx, s.name, record)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.storing = false
	if err != nil {
		s.nextStore = s.hub.o.Now().Add(storeTimeout)
	} else if s.local.At.After(record.At) {
		s.latest()
	}
}

// decide makes record the latest one, even if another node's clock is ahead.
func (s *System) decide(record Suspension) {
	record.Node, record.At = s.hub.o.Node, s.hub.o.Now().Truncate(time.Millisecond)
	if before := s.latest().At; !record.At.After(before) {
		record.At = before.Add(time.Millisecond)
	}
	s.local = record
	s.latest()
}
