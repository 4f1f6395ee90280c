package calls

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	message "muster/feature/messaging/message/state"
	"muster/feature/records/capture"
	"muster/feature/telephony/calls/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/signaling"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/log"
	"muster/router"
	"muster/router/wire"
)

const (
	ringTimeout = 3 * time.Minute
	maxDuration = 24 * time.Hour   // bounds a call whose clients stay online and never hang up
	loginGrace  = 20 * time.Second // for a party to continue the call from a new session
	resumeGrace = 2 * time.Minute  // likewise, while the old session can be resumed
	keepEnded   = time.Minute      // so that repeated stanzas do not start the call again

	checkInterval = 2 * time.Second
	restPerCall   = 200 * time.Microsecond // between two rounds, so that thousands of calls take a fraction of a core
	rpcTimeout    = 2 * time.Second        // for all RPCs of one phase of a round
	maxParallel   = 64                     // RPCs
	maxBatch      = 32                     // entries in one proposal

	rpcAttached rpc.Actor[sessionQuery, rpc.Flag] = "calls.attached"
)

// Why the server ended a call. The values are stored and appear in the compliance record.
const (
	reasonRefused   = "refused" // the offer did not reach the callee
	reasonBlocked   = "blocked"
	reasonWall      = "ethical-wall"
	reasonDisabled  = "calls-disabled"
	reasonRevoked   = "account-revoked"
	reasonSession   = "session-ended"
	reasonTimeout   = "timeout"
	reasonExpired   = "expired"
	reasonRetracted = "retracted"     // after the answer
	reasonPeer      = "ended-at-peer" // the hangup was lost between the clusters
)

// device identifies a party's session.
type device struct {
	jid     string
	session uint64
}

func deviceOf(p *state.Party) device { return device{p.Jid, p.Session} }

// supervisor is the job that ends the calls that may not go on, sets presence and records ended calls.
type supervisor struct {
	*Feature
	absent map[device]time.Time // since when; another node starts the grace periods again
	idle   bool
}

func (s *supervisor) job() router.Job {
	return router.Job{Name: "calls", Step: s.step, Tables: []fsm.AnyTable{state.Calls}, Every: checkInterval, MaxRetry: 5 * time.Second,
		Begin: func() func() { s.absent = nil; return nil },
		Pause: func(time.Duration) time.Duration {
			if s.idle {
				return time.Minute // a snapshot of the message log does not wake the job
			}
			return checkInterval
		}}
}

func (s *supervisor) step(ctx context.Context) (more bool, err error) {
	all := slices.Collect(state.Calls.Values(s.r.Messages()))
	s.idle = len(all) == 0
	if isolated, _ := s.r.Isolated(); isolated {
		s.absent = nil
		return false, nil
	}
	s.findAbsent(ctx, all)
	var entries []*log.Entry
	var ended []*state.Call
	for _, call := range all {
		if state.Open(call) {
			if e := s.verdict(call); e != nil {
				entries = append(entries, state.Entry(e))
			}
		} else if time.Since(time.UnixMilli(call.Updated)) > keepEnded {
			ended = append(ended, call)
		}
	}
	s.setPresence(ctx, all)
	err = errors.Join(s.commit(ctx, entries), s.finishEnded(ctx), s.deleteEnded(ctx, ended))
	_ = pause.For(ctx, time.Duration(len(all))*restPerCall)
	return false, err
}

func (s *supervisor) deleteEnded(ctx context.Context, ended []*state.Call) error {
	var entries []*log.Entry
	for _, call := range s.confirmEnded(ctx, ended) {
		entries = append(entries, state.Entry(state.ServerEvent(signaling.Delete, call)))
	}
	return s.commit(ctx, entries)
}

func (f *Feature) commit(ctx context.Context, entries []*log.Entry) error {
	for batch := range slices.Chunk(entries, maxBatch) {
		if err := capture.Write(ctx, f.r, batch...); err != nil {
			return err
		}
	}
	return nil
}

// parallel runs the RPCs that start passes to run, so that a failed node does not hold up the users of the others.
func (s *supervisor) parallel(ctx context.Context, start func(run func(func(context.Context)))) {
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(maxParallel)
	start(func(fn func(context.Context)) {
		g.Go(func() error {
			s.r.Guard("calls", func() { fn(ctx) })
			return nil
		})
	})
	_ = g.Wait() // there are no errors
}

// findAbsent asks the home nodes only about sessions without presence.
func (s *supervisor) findAbsent(ctx context.Context, all []*state.Call) {
	var mu sync.Mutex
	absent, now := map[device]time.Time{}, time.Now()
	s.parallel(ctx, func(run func(func(context.Context))) {
		for _, call := range all {
			for _, p := range []*state.Party{call.Caller, call.Callee} {
				u := realJID(p)
				if !state.Open(call) || !p.Joined || p.Session == 0 && !s.r.IsLocal(u) || p.Session != 0 && s.sessionOf(u) == p.Session {
					continue
				}
				run(func(ctx context.Context) {
					if found, _ := s.r.Call(ctx, u.Bare(), rpcAttached, sessionQuery{p.Session, u.Resource}); found {
						return
					}
					since, known := s.absent[deviceOf(p)]
					if !known {
						since = now
					}
					mu.Lock()
					defer mu.Unlock()
					absent[deviceOf(p)] = since
				})
			}
		}
	})
	s.absent = absent
}

// sessionQuery asks whether a user has a session.
type sessionQuery struct {
	id       uint64 // 0: any
	resource string
}

func (q *sessionQuery) EncodeRPC() []byte { return append(wire.AppendUint64(nil, q.id), q.resource...) }

func (q *sessionQuery) DecodeRPC(body []byte) error {
	in := wire.Reader{B: body}
	q.id = in.Uint64()
	q.resource = string(in.B)
	return nil
}

func answerAttached(c *router.Ctx, q sessionQuery) (rpc.Flag, error) {
	at := c.SessionByResource(q.resource)
	return at != nil && (q.id == 0 || q.id == at.ID), nil
}

// verdict returns the event that ends an open call, or nil if it may go on.
func (s *supervisor) verdict(call *state.Call) *state.Event {
	now, a, b := time.Now(), call.Caller, call.Callee
	switch age := now.Sub(time.UnixMilli(call.Offered)); {
	case !s.r.Live().Bool(enabled):
		return abort(call, reasonDisabled, now)
	case !s.r.May(realJID(a), router.Route, realJID(b)):
		return abort(call, reasonWall, now)
	case s.blocks(a, b, call.Initiated, call.Anonymous), s.blocks(b, a, call.Initiated, call.Anonymous):
		return abort(call, reasonBlocked, now)
	case s.takenByOther(call):
		return abort(call, reasonElsewhere, now)
	case !state.Answered(call) && age > ringTimeout:
		return abort(call, reasonTimeout, now)
	case age > maxDuration:
		return abort(call, reasonExpired, time.UnixMilli(call.Offered).Add(maxDuration))
	}
	for _, p := range []*state.Party{a, b} {
		since, absent := s.absent[deviceOf(p)]
		if !absent {
			continue
		}
		if account, _ := user.Get(s.r.State(), state.Bare(p)); !account.Active() {
			return abort(call, reasonRevoked, since)
		}
		if gone := now.Sub(since); gone > resumeGrace || gone > loginGrace && !message.Recorded(s.r.Messages(), p.Session) {
			return abort(call, reasonSession, since)
		}
	}
	return nil
}

func abort(call *state.Call, reason string, at time.Time) *state.Event {
	e := state.ServerEvent(signaling.Abort, call)
	e.Reason, e.Time = reason, at.UnixMilli()
	return e
}

func (s *supervisor) setPresence(ctx context.Context, all []*state.Call) {
	since := map[jid.JID]time.Time{}
	for _, call := range all {
		for _, p := range []*state.Party{call.Caller, call.Callee} {
			u := realJID(p).Bare()
			if _, absent := s.absent[deviceOf(p)]; state.Open(call) && state.Answered(call) && !absent {
				since[u] = time.UnixMilli(call.Callee.Accepted)
			} else if _, listed := since[u]; !listed {
				since[u] = time.Time{}
			}
		}
	}
	s.parallel(ctx, func(run func(func(context.Context))) {
		for u, start := range since {
			if s.r.IsUser(u) {
				run(func(ctx context.Context) { _ = s.presence.SetCall(ctx, u, start) }) // the next round tries again
			}
		}
	})
}

// finishEnded empties the queue of ended calls. If it is interrupted, a hangup may be repeated, but not a record.
func (s *supervisor) finishEnded(ctx context.Context) error {
	for batch := range slices.Chunk(slices.Collect(state.Ended.Values(s.r.Messages())), maxBatch) {
		var records, done []*log.Entry
		s.parallel(ctx, func(run func(func(context.Context))) {
			for _, call := range batch {
				if call.EndedBy == "" && call.Reason != reasonRefused {
					run(func(ctx context.Context) { s.hangUp(ctx, call, call.Caller, call.Callee) })
					run(func(ctx context.Context) { s.hangUp(ctx, call, call.Callee, call.Caller) })
				}
			}
		})
		for _, call := range batch {
			if e := s.record(call); e != nil {
				records = append(records, e)
			}
			done = append(done, state.Entry(state.ServerEvent(signaling.Dequeue, call)))
		}
		if err := s.commit(ctx, records); err != nil {
			return err
		}
		if err := s.commit(ctx, done); err != nil {
			return err
		}
		for _, call := range batch {
			if state.Answered(call) {
				s.answered.Add(1)
			} else {
				s.unanswered.Add(1)
			}
		}
	}
	return nil
}
