package scale

import (
	"context"
	"time"

	"muster/cmd/musterbench/wire"
)

// The web chat's watch over its connection.
const (
	silence     = 25 * time.Second // after which it requests an acknowledgement
	ackTimeout  = 6 * time.Second  // the least time without any input after which it looks for another connection
	delayFactor = 4                // times the delay of recent acknowledgements, if that is longer
)

type keepalive struct {
	heard time.Time // zero: not connected
	asked time.Time // of the oldest unanswered <r/>; zero: none
}

func (k *keepalive) expectAck(now time.Time) {
	if k.asked.IsZero() {
		k.asked = now
	}
}

// replacement is the search for another connection while the present one is silent.
type replacement struct {
	cancel context.CancelFunc
	opened chan attempt
}

func (t *tab) hear(frame []byte) {
	t.heard = time.Now()
	onlySlow := t.replacement != nil && len(t.replacement.opened) == 0
	if !t.asked.IsZero() && (onlySlow || wire.Named(frame, "a")) {
		t.ackTimeout = min(max(delayFactor*time.Since(t.asked), t.ackTimeout/2), t.page.Connection.MaxPatience.Duration())
		t.asked = time.Time{}
	}

	if onlySlow {
		t.replacement.cancel()
		t.replacement = nil
		t.continueSession()
	}
}

func (t *tab) checkConnection(ctx context.Context, now time.Time) {
	quiet := now.Sub(t.heard)
	overdue := !t.asked.IsZero() && min(quiet, now.Sub(t.asked)) > max(ackTimeout, t.ackTimeout)

	switch {
	case t.dialer == nil, t.replacement != nil:
	case overdue:
		t.seekReplacement(ctx)
	case quiet > silence && t.asked.IsZero():
		t.expectAck(now)
		t.RequestAck()
	}
}

// seekReplacement dials the nodes, and gives up the present connection only when another has opened.
func (t *tab) seekReplacement(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	r := &replacement{cancel, make(chan attempt, 1)}
	t.replacement = r

	d := *t.dialer // a canceled search may still run when the next begins
	d.busy = busyNodes{}
	go func() {
		defer cancel()
		opened := d.dial(ctx)

		t.Lock()
		defer t.Unlock()
		if ctx.Err() == nil {
			t.Disconnect()
		} else if opened.conn != nil {
			d.abandon(opened)
		}
		r.opened <- opened
	}()
}

// takeReplacement returns the search that is under way, or nil.
func (s *session) takeReplacement() *replacement {
	s.Lock()
	defer s.Unlock()
	r := s.replacement
	s.replacement = nil
	return r
}
