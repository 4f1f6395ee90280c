package notify

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/feature/operations/notify/state"
	"muster/internal/outside"
	"muster/log"
	"muster/monitor/health"
	"muster/router/jobs"
)

const (
	maxBatch  = 50          // messages of one attempt
	mailPause = time.Minute // between two mails: what happens meanwhile is in the next
	showAfter = 3           // attempts that failed before that is an alarm
)

// line is one channel as this node tells it.
type line struct {
	channel      string
	system       *outside.System
	sent, failed atomic.Uint64

	// Of the goroutine that tells.
	to   string    // the destination that next and the failures are about
	next time.Time // of the next mail
	told uint64    // number of the last event that this node told

	postponed postponed

	mu      sync.Mutex
	beside  []Message // to be told beside the log's events
	err     error     // of the last attempt
	since   time.Time
	tries   int
	refused error // of the last delivery, which skipped a message or a recipient
}

// add has messages told that do not wait in the log.
func (l *line) add(all ...Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.beside = append(l.beside, all...)
}

// direct returns these messages. They are forgotten where the channel has no destination.
func (l *line) direct(wanted bool) []Message {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !wanted {
		l.beside = nil
	}
	return slices.Clone(l.beside)
}

// drop forgets the first of them, which were told.
func (l *line) drop(count int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.beside = l.beside[count:]
}

// failing returns since when this node cannot tell by the channel, and why, if it tried often enough.
func (l *line) failing() (time.Time, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tries < showAfter && outside.ClassOf(l.err) != outside.Rejected {
		return time.Time{}, nil
	}
	return l.since, l.err
}

// refusal returns what the last delivery skipped.
func (l *line) refusal() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refused
}

// outcome notes an attempt, and reports whether its messages are done with.
func (l *line) outcome(now time.Time, err error, count int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.sent.Add(uint64(count))
	} else {
		l.failed.Add(1)
	}
	if err == nil || outside.ClassOf(err) == outside.Refused {
		l.tries, l.err, l.refused = 0, nil, err
		if l.channel == mail {
			l.next = now.Add(mailPause)
		}
		return true
	}
	l.err = err
	if l.tries++; l.tries == 1 {
		l.since = now
	}
	return false
}

// idle forgets a failure: there is nothing that this node has to tell. obsolete: its last refusal too.
func (l *line) idle(obsolete bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tries, l.err = 0, nil; obsolete {
		l.refused = nil
	}
}

// tell makes one attempt to tell what the channel has not been told yet.
func (f *Feature) tell(ctx context.Context, l *line) error {
	s, to, secrets, err := f.destination(ctx, l.channel)
	if err != nil {
		f.r.Logger().Error("notify_secret_unreadable", "channel", l.channel, "error", err)
		return err
	}
	if to != l.to { // what failed before may work now
		l.to, l.next, l.postponed = to, time.Time{}, nil
		l.idle(true)
	}
	if m, ok := s.(mailer); ok {
		f.retryPostponed(ctx, l, m)
		m.postponed = &l.postponed
		s = m
	}
	all, done := f.waiting(ctx, l, s != nil)
	if s == nil || len(all) == 0 {
		if done != nil {
			done()
		}
		l.idle(!f.leads.Load())
		return nil
	}
	if time.Now().Before(l.next) || l.system.Delay() > 0 {
		return jobs.ErrSkipped
	}
	t := &trail{channel: l.channel, secrets: secrets, policy: f.hub.TLS()}
	err = l.system.Do(ctx, func(ctx context.Context, _ string) error { return s.send(ctx, t, all) })
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case !l.outcome(time.Now(), err, len(all)):
		f.r.Logger().Warn("alarms_not_told", "channel", l.channel, "count", len(all), "error", err, "next", time.Now().Add(l.system.Delay()))
		return err
	case err != nil:
		f.r.Logger().Warn("alarms_refused", "channel", l.channel, "count", len(all), "error", err)
	default:
		f.r.Logger().Info("alarms_told", "channel", l.channel, "count", len(all))
	}
	done()
	return err
}

// waiting returns what a channel has to be told by this node now, and what to do when that is done.
func (f *Feature) waiting(ctx context.Context, l *line, wanted bool) (all []Message, done func()) {
	if all = l.direct(wanted); len(all) > 0 {
		return all, func() { l.drop(len(all)) }
	}
	r := f.r.State()
	if !f.leads.Load() {
		return nil, nil
	}
	told, known := state.Cursor(r, l.channel)
	switch {
	case !wanted && known:
		return nil, func() { f.keep(ctx, state.ForgetEntry(l.channel)) }
	case !wanted:
		return nil, nil
	case !known: // it is told what is wrong now, then what happens
		return nil, func() {
			if now := f.current(); f.keep(ctx, state.ToldEntry(l.channel, state.Last(r))) {
				l.add(now...)
			}
		}
	}
	last := max(told, l.told)
	for _, e := range state.Events(r, last, maxBatch) {
		if last = e.Number; f.matters(e) && !isAfterthought(e) {
			if all = append(all, f.message(e)); l.channel != mail {
				break
			}
		}
	}
	if last == told {
		return nil, nil
	}
	return all, func() {
		l.told = last // whatever becomes of the entry, this node does not repeat itself
		f.keep(ctx, state.ToldEntry(l.channel, last))
	}
}

// keep writes to the log how far a channel is. If that fails the next look does it.
func (f *Feature) keep(ctx context.Context, e *log.Entry) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	err := f.r.Propose(ctx, e)
	if err != nil {
		f.r.Logger().Warn("notify_progress_not_kept", "error", err)
	}
	return err == nil
}

// matters reports whether an event is to be told at all.
func (f *Feature) matters(e state.Event) bool {
	return e.Alarm.Severity == string(health.Critical) || f.r.Live().String(setSeverity) == string(health.Warning)
}

// current are the alarms that are not over, as they were last raised.
func (f *Feature) current() (all []Message) {
	open := map[string]state.Event{}
	for _, e := range state.Events(f.r.State(), 0, state.MaxEvents) {
		if delete(open, e.Alarm.Name); e.Raised && f.matters(e) {
			open[e.Alarm.Name] = e
		}
	}
	for _, e := range slices.SortedFunc(maps.Values(open), func(a, b state.Event) int { return cmp.Compare(a.Number, b.Number) }) {
		all = append(all, f.message(e))
	}
	return all
}
