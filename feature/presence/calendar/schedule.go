package calendar

import (
	"context"
	"slices"
	"sync"
	"time"

	"muster/feature/presence/endtime"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/freebusy"
	"muster/internal/process/pause"
)

// meetingGap is the longest break between two meetings that count as one, where end times are published.
const meetingGap = 5 * time.Minute

// change is what contacts are to be shown of somebody from now on.
type change struct {
	user jid.JID
	to   freebusy.Span // the zero one: no meeting
}

// keepTime has meetings begin and end when it is time, whatever the server does.
func (w *watch) keepTime(ctx context.Context) {
	for ctx.Err() == nil {
		changes, next := w.due(time.Now())
		if !w.publish(ctx, changes) {
			next = min(next, again)
		}
		timer := time.NewTimer(max(next, tick)) // what falls close together is done together
		select {
		case <-timer.C:
		case <-w.turn:
			_ = pause.For(ctx, tick)
		case <-ctx.Done():
		}
		timer.Stop()
	}
}

// due returns what has to change now, and when to look again.
func (w *watch) due(now time.Time) (changes []change, next time.Duration) {
	live := w.f.router.Live()
	spread, keep := live.Duration(setSpread), live.Duration(setKeep)
	var gap time.Duration
	if live.Bool(endtime.Published) {
		gap = meetingGap
	}

	next = idleWait
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.people { // order: each by itself
		want, until := w.want(p, now, spread, keep, gap)
		if !until.IsZero() {
			next = min(next, until.Sub(now))
		}
		if same(want, p.shown) {
			continue
		}
		if want == (freebusy.Span{}) && !now.Before(p.shown.End) { // it is over by itself
			p.shown = want
			continue
		}
		changes = append(changes, change{p.user, want})
	}
	return changes, next
}

// want returns the meeting that contacts are to be shown of somebody now, and until when that stands.
func (w *watch) want(p *person, now time.Time, spread, keep, gap time.Duration) (show freebusy.Span, until time.Time) {
	if p.mailbox == "" {
		return show, until
	}
	known := p.read
	if known.IsZero() { // another node may have known more
		known, show = w.began, p.shown
	}
	if until = known.Add(keep); !until.After(now) {
		return freebusy.Span{}, time.Time{}
	}
	late := time.Duration(float64(spread) * float64(p.offset) / (1 << 32)).Truncate(time.Millisecond)
	for s := range freebusy.Joined(p.spans, gap) {
		start, end := s.Start.Add(late), s.End.Add(late)
		switch {
		case start.After(now):
			return show, earlier(until, start)
		case end.After(now):
			return freebusy.Span{Start: s.Start, End: end, Stated: p.statedEnd(s), Status: s.Status}, earlier(until, end)
		}
	}
	return show, until
}

// statedEnd returns the end of a span, or zero if the server may have cut it off at the end of the requested days.
func (p *person) statedEnd(s freebusy.Span) time.Time {
	if s.End.Equal(windowEnd(p.read)) {
		return time.Time{}
	}
	return s.End
}

// windowEnd returns the end of the days that are requested at a time.
func windowEnd(read time.Time) time.Time { return read.UTC().Truncate(24 * time.Hour).Add(window) }

// cutSeries ends at the edge each entry that crosses it and continues an earlier one, as in a daily series. The server
// has not returned the next entry, so the end of the whole is unknown.
func cutSeries(entries []freebusy.Span, edge time.Time) []freebusy.Span {
	cut := slices.Clone(entries)
	for i, s := range entries {
		precedes := func(other freebusy.Span) bool {
			adjoins := other.Start.Before(s.Start) && s.Start.Sub(other.End) <= meetingGap
			return adjoins && other.Status == s.Status
		}
		if s.End.After(edge) && slices.ContainsFunc(entries, precedes) {
			cut[i].End = edge
		}
	}
	return cut
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func same(a, b freebusy.Span) bool {
	return a.Start.Equal(b.Start) && a.End.Equal(b.End) && a.Stated.Equal(b.Stated) && a.Status == b.Status
}

// publish shows contacts what has changed; false if some of it has to be tried again.
func (w *watch) publish(ctx context.Context, changes []change) bool {
	places, all := make(chan struct{}, publishers), true
	var done sync.WaitGroup
	for _, c := range changes {
		places <- struct{}{}
		done.Go(func() {
			defer func() { <-places }()
			w.f.router.Guard("calendar presence", func() {
				ctx, cancel := context.WithTimeout(ctx, publishTime)
				defer cancel()
				err := w.f.presence.Meet(ctx, c.user, c.to)
				if fault.Is(err, fault.Forbidden) || fault.Is(err, fault.NotFound) {
					err = nil // the account has gone, or may have no presence any more: nothing is shown
				}
				w.mu.Lock()
				defer w.mu.Unlock()
				if p := w.people[c.user]; err == nil && p != nil {
					p.shown = c.to
				}
				all = all && err == nil
			})
		})
	}
	done.Wait()
	return all
}
