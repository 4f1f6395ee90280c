package outside

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/draft"
	"muster/internal/process/pause"
)

// Spec declares an outside system.
type Spec struct {
	Name    string        // stable, in alarm names and metric labels: "ldap", "cucm", "cucm-emea"
	Test    string        // the command that diagnoses it: "muster test ldap"
	Config  func() Config // called for every exchange and status, so that settings apply live; it must not block
	Backoff pause.Backoff // of each server

	// Eager makes Do try servers that are backing off rather than fail without an attempt, unless they
	// sent Retry-After. It suits requests that a user waits for, and callers with their own retry schedule.
	Eager bool
	// OwnAlarm says that the integration has an older alarm for a lack of success, so the shared one is not raised.
	OwnAlarm bool
	// PerNode says that nodes may have different servers for the same account. A suspension then depends on the credentials alone.
	PerNode bool
}

// Config is a system's current configuration. Changing Servers or Credentials ends all backoff and any suspension.
type Config struct {
	Servers     []string      // in order of preference; shown in the status, so without secrets. None: the system is off
	Credentials string        // any text that changes with the user name and the secret
	Timeout     time.Duration // of a whole exchange with one server, including the response body; 0: the caller's deadline only
	MaxAge      time.Duration // how long it may go without success before it is stale; 0: no limit
}

// ErrOff is returned by Do for a system without servers.
var ErrOff = errors.New("no server is configured")

// System applies the policy to one outside system and tracks its state on this node. It is safe for concurrent use.
type System struct {
	hub  *Hub
	name string
	spec atomic.Pointer[Spec]

	exchanges atomic.Uint64 // how many have begun

	mu          sync.Mutex
	fingerprint string // of the configuration that the next five fields are about
	names       []string
	servers     map[string]*server
	accepted    bool      // the credentials have worked since they were last changed or rejected
	waiting     time.Time // since when a success is due; zero: none is
	last        failure

	success   time.Time
	refusal   failure
	counts    [Refused + 1]uint64
	pollers   int
	local     Suspension // what this node last decided; the Store may have a later record
	storing   bool
	nextStore time.Time
}

type failure struct {
	err error
	at  time.Time
}

type server struct {
	success  time.Time
	err      error     // of the last exchange; nil if it succeeded
	since    time.Time // of the first of the consecutive failures
	failures int
	next     time.Time     // end of the backoff
	probe    chan struct{} // held by an attempt with credentials that have not been accepted yet

	limit   error  // the failure with Retry-After that the current backoff obeys; nil if there is none
	limited uint64 // System.exchanges when it arrived
}

// config returns the current configuration, and resets the state if it has changed.
func (s *System) config() (c Config, fingerprint string) {
	spec := s.spec.Load()
	c = spec.Config()
	identity := c
	if spec.PerNode {
		identity.Servers = nil
	}
	fingerprint = s.hub.fingerprint(s.name, identity)
	s.mu.Lock()
	defer s.mu.Unlock()
	if fingerprint != s.fingerprint || !slices.Equal(c.Servers, s.names) {
		old := s.servers
		s.names, s.refusal = slices.Clone(c.Servers), failure{}
		s.fingerprint, s.servers, s.accepted, s.waiting, s.last = fingerprint, map[string]*server{}, false, time.Time{}, failure{}
		for _, name := range c.Servers {
			s.servers[name] = &server{probe: make(chan struct{}, 1)}
			if was := old[name]; was != nil {
				s.servers[name].success = was.success
			}
		}
		if s.pollers > 0 {
			s.waiting = s.hub.o.Now()
		}
	}
	return c, fingerprint
}

// Do runs an exchange with the first server that is not backing off, and after a Temporary failure with
// the next one at once. It returns the first result of another class, or else the first failure.
//
// Without an attempt, it returns a *SuspendedError while the system is suspended, and the last failure
// with a RetryAfter while all servers are backing off. An exchange that ends because the caller
// canceled ctx is not held against the server.
func (s *System) Do(ctx context.Context, exchange func(ctx context.Context, server string) error) error {
	c, fingerprint := s.config()
	number := s.exchanges.Add(1) // before the backoff check, so that a concurrent Retry-After counts as later
	order, first := s.order(ctx, c)
	for _, name := range order {
		err := s.attempt(ctx, c, number, fingerprint, name, exchange)
		if ClassOf(err) != Temporary || ctx.Err() != nil {
			return err
		}
		if first == nil {
			first = err
		}
	}
	return first
}

// Try is Do with one given server, even if it is backing off: for health checks, tests and connections
// that are bound to a server.
func (s *System) Try(ctx context.Context, server string, exchange func(ctx context.Context, server string) error) error {
	c, fingerprint := s.config()
	return s.attempt(ctx, c, s.exchanges.Add(1), fingerprint, server, exchange)
}

// Begin starts an exchange that cannot run in Do, such as a stream or an asynchronous reply, and returns the
// function that records its result. Call it before reading the credentials, and check Suspended: a result that
// arrives after the configuration has changed is not held against the new one.
func (s *System) Begin() (record func(server string, err error)) {
	_, fingerprint := s.config()
	number := s.exchanges.Add(1)
	return func(server string, err error) {
		s.config()
		s.record(number, fingerprint, server, err, false)
	}
}

// order returns the servers to try, or why there is none.
func (s *System) order(ctx context.Context, c Config) (order []string, err error) {
	if len(c.Servers) == 0 {
		return nil, ErrOff
	}
	if testOf(ctx) != nil {
		return c.Servers, nil
	}
	now := s.hub.o.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	var resting []string
	var soonest *server
	for _, name := range c.Servers {
		v := s.servers[name]
		if v == nil || !now.Before(v.next) {
			if ctx.Value(preferKey{}) == name {
				order = slices.Insert(order, 0, name)
			} else {
				order = append(order, name)
			}
			continue
		}
		if s.spec.Load().Eager && v.limit == nil {
			resting = append(resting, name)
		}
		if soonest == nil || v.next.Before(soonest.next) {
			soonest = v
		}
	}
	if order = slices.Concat(order, resting); len(order) == 0 {
		return nil, After(soonest.next.Sub(now), cmp.Or(soonest.limit, soonest.err))
	}
	return order, nil
}

// probeWait is how long an attempt waits for another to show whether the credentials work. Without
// this, a burst of requests would lock the account before the first rejection arrives.
const probeWait = 2 * time.Second

func (s *System) attempt(ctx context.Context, c Config, number uint64, fingerprint, name string, exchange func(context.Context, string) error) error {
	test, anonymous := testOf(ctx), ctx.Value(anonymousKey{}) != nil
	if !anonymous {
		if test == nil && c.Credentials != "" {
			defer s.awaitProbe(ctx, name)()
		}
		if err := s.admit(test, fingerprint); err != nil {
			return err
		}
	}
	limited := ctx
	if c.Timeout > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, c.Timeout)
		defer cancel()
	}
	err := exchange(limited, name)
	if ClassOf(err) == Temporary && limited.Err() != nil && ctx.Err() == nil && !errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no complete response within %s: %w", c.Timeout, err)
	}
	if test != nil && ClassOf(err) == Rejected {
		test.rejected.Store(s, err)
	}
	blameless := ClassOf(err) == Temporary && (test != nil || errors.Is(ctx.Err(), context.Canceled) || ctx.Value(optionalKey{}) != nil)
	if !blameless && !draft.In(ctx) {
		s.record(number, fingerprint, name, err, anonymous)
		if test != nil && err == nil && !anonymous {
			s.Resume()
		}
	}
	return err
}

// awaitProbe serializes the attempts at a server until the credentials have been accepted.
func (s *System) awaitProbe(ctx context.Context, name string) (release func()) {
	s.mu.Lock()
	v, accepted := s.servers[name], s.accepted
	s.mu.Unlock()
	if accepted || v == nil {
		return func() {}
	}
	limit := time.NewTimer(probeWait)
	defer limit.Stop()
	select {
	case v.probe <- struct{}{}:
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.accepted {
			return func() { <-v.probe }
		}
		<-v.probe
	case <-limit.C:
	case <-ctx.Done():
	}
	return func() {}
}

// admit decides whether an attempt may start.
func (s *System) admit(test *test, fingerprint string) error {
	if test != nil {
		if err, ok := test.rejected.Load(s); ok {
			return Rejected.Mark(fmt.Errorf("not tried again, to avoid an account lockout: %w", err.(error)))
		}
		if !test.routine {
			return nil
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.suspended(fingerprint); e != nil {
		return Rejected.Mark(e)
	}
	if s.waiting.IsZero() {
		s.waiting = s.hub.o.Now()
	}
	return nil
}

func (s *System) record(exchange uint64, fingerprint, name string, err error, anonymous bool) {
	if _, notAttempted := errors.AsType[*SuspendedError](err); notAttempted {
		return
	}
	now, class := s.hub.o.Now(), ClassOf(err)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[class]++
	if fingerprint != s.fingerprint { // the configuration changed during the exchange
		return
	}
	v := s.servers[name]
	if v == nil {
		v = &server{} // not listed: it counts for the system only
	}
	if exchange > v.limited || !now.Before(v.next) { // an exchange that began before a Retry-After does not cancel it
		v.limit = nil
	}
	if class == OK || class == Refused {
		if class == Refused {
			s.refusal = failure{err, now}
		}
		v.success, v.err, v.since, v.failures = now, nil, time.Time{}, 0
		if v.limit == nil {
			v.next = time.Time{}
		}
		s.success, s.accepted, s.waiting, s.last = now, s.accepted || !anonymous, time.Time{}, failure{}
		if s.pollers > 0 {
			s.waiting = now
		}
		return
	}
	s.last = failure{err, now}
	if s.waiting.IsZero() {
		s.waiting = now
	}
	if v.err == nil {
		v.since = now
	}
	v.err = err
	if class == Rejected {
		s.accepted, v.next = false, time.Time{}
		s.decide(Suspension{Fingerprint: fingerprint, Reason: describe(err)})
		return
	}
	if RetryAfter(err) > 0 {
		v.limit, v.limited = err, s.exchanges.Load()
	}
	if !now.Before(v.next) { // concurrent exchanges that fail together count once
		v.failures++
	}
	delay := max(s.spec.Load().Backoff.Delay(v.failures), RetryAfter(err))
	if next := now.Add(delay); next.After(v.next) {
		v.next = next
	}
}

// Wait blocks until Do would make an attempt: the system is not suspended, and a server's backoff has
// ended. It notices a changed configuration within a second. The only error is that of ctx.
func (s *System) Wait(ctx context.Context) error {
	for ctx.Err() == nil {
		delay := s.Delay()
		if delay == 0 {
			return nil
		}
		select {
		case <-time.After(min(delay, time.Second)):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// Delay returns the time until the suspension, or else the shortest backoff, ends; 0 if an attempt is allowed now.
func (s *System) Delay() time.Duration {
	c, fingerprint := s.config()
	now := s.hub.o.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.suspended(fingerprint); e != nil {
		return e.Until.Sub(now)
	}
	var delay time.Duration
	for _, name := range c.Servers {
		v := s.servers[name]
		if v == nil || !now.Before(v.next) {
			return 0
		}
		if left := v.next.Sub(now); delay == 0 || left < delay {
			delay = left
		}
	}
	return delay
}

// Polling declares that this node is responsible for regular exchanges until stop is called. The system
// then turns stale even if the job hangs without an attempt. Stopping discards this node's failures,
// because the job may have moved to another node.
func (s *System) Polling() (stop func()) {
	s.config()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pollers++; s.waiting.IsZero() {
		s.waiting = s.hub.o.Now()
	}
	return sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.pollers--; s.pollers == 0 {
			s.waiting, s.last = time.Time{}, failure{}
			for _, v := range s.servers {
				*v = server{success: v.success, probe: v.probe}
			}
		}
	})
}
