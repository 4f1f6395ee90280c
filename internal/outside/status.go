package outside

import (
	"errors"
	"net/url"
	"strings"
	"time"
	"unicode"

	"muster/internal/fault"
)

// State summarizes a system on one node.
type State string

// The states, from best to worst.
const (
	Idle      State = "idle"     // no exchange with the current configuration yet
	Healthy   State = "ok"       // the last exchange succeeded
	Degraded  State = "degraded" // it works, but a server is failing
	Failing   State = "failing"  // every server that was tried is failing
	Stale     State = "no recent success"
	Suspended State = "credentials rejected"
)

// Status is a system's state on one node.
type Status struct {
	Name, Test  string
	OwnAlarm    bool
	State       State
	Since       time.Time // if Failing, Stale or Suspended: since when
	Until       time.Time // if Suspended: the next attempt
	LastSuccess time.Time // zero: none since the node started
	LastError   string    // "" after a success
	LastRefusal string    // the last refused item's error
	RefusedAt   time.Time
	Counts      [Refused + 1]uint64 // exchanges by Class
	Servers     []ServerStatus
}

// ServerStatus is the state of one of a system's servers.
type ServerStatus struct {
	Name        string
	LastSuccess time.Time
	Error       string    // of the last exchange; "" if it succeeded or there was none
	Since       time.Time // of the first of the consecutive failures
	Retry       time.Time // end of the backoff
}

// Status returns the system's state on this node.
func (s *System) Status() Status {
	c, fingerprint := s.config()
	spec, now := s.spec.Load(), s.hub.o.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	out := Status{Name: s.name, Test: spec.Test, OwnAlarm: spec.OwnAlarm, State: Idle, LastSuccess: s.success,
		LastError: describe(s.last.err), LastRefusal: describe(s.refusal.err), RefusedAt: s.refusal.at, Counts: s.counts}
	working, failing := 0, 0
	for _, name := range c.Servers {
		v := s.servers[name]
		if v == nil {
			v = &server{}
		}
		out.Servers = append(out.Servers, ServerStatus{name, v.success, describe(v.err), v.since, v.next})
		if v.err != nil {
			failing++
		} else if !v.success.IsZero() {
			working++
		}
	}
	switch e := s.suspended(fingerprint); {
	case e != nil:
		out.State, out.Since, out.Until, out.LastError = Suspended, e.Since, e.Until, e.Reason
	case c.MaxAge > 0 && !s.waiting.IsZero() && now.Sub(s.waiting) > c.MaxAge && (s.pollers > 0 || s.last.err != nil):
		out.State, out.Since = Stale, s.waiting
	case s.last.err != nil && (working == 0 || failing == 0):
		out.State, out.Since = Failing, s.waiting
	case failing > 0:
		out.State = Degraded
	case s.accepted || working > 0:
		out.State = Healthy
	}
	return out
}

// MaxReason is the length at which an error is cut in a status or a Suspension, in bytes.
const MaxReason = 500

// describe returns an error as one line for administrators. It omits request URLs, which may contain secrets.
func describe(err error) string {
	if err == nil {
		return ""
	}
	text := err.Error()
	if f, ok := errors.AsType[*fault.Error](err); ok && f.Text != "" {
		text = f.Text
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		text = strings.Replace(text, u.Error(), u.Err.Error(), 1)
	}
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
	return strings.TrimSpace(strings.ToValidUTF8(text[:min(len(text), MaxReason)], ""))
}
