package duties

import (
	"cmp"
	"context"
	"crypto/rand"
	"strings"
	"sync/atomic"
	"time"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/duties/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/router"
)

const (
	notifyTimeout = 3 * time.Second // for telling users of a change of their shifts
	endsInterval  = time.Minute     // longest pause of the job while a shift has an end, in case the clock is set
)

var (
	textBadEnd  = phrase.New("duty.bad-end", "%q is not a time such as 18:00, 2027-01-18 18:00 or 2027-01-18T18:00:00+01:00, or a duration such as 8h")
	textPastEnd = phrase.New("duty.past-end", "the end of the shift, %s, has already passed")
)

// parseEnd reads the end of a shift; the zero time for "". A time of day is its next occurrence. Times without an
// offset are in now's zone.
func parseEnd(text string, now time.Time) (time.Time, error) {
	text = strings.TrimSpace(text)
	if text == "" {
		return time.Time{}, nil
	}

	end, ok := readEnd(text, now)
	switch {
	case !ok:
		return end, fault.New(fault.BadRequest, "duty", "until", textBadEnd.Text(text))
	case end.Unix() <= now.Unix():
		return end, fault.New(fault.NotAcceptable, "duty", "until", textPastEnd.Text(text))
	}
	return end, nil
}

func readEnd(text string, now time.Time) (time.Time, bool) {
	if length, err := config.ParseDuration(text); err == nil {
		return now.Add(length), true
	}

	if clock, err := time.Parse("15:04", text); err == nil {
		end := time.Date(now.Year(), now.Month(), now.Day(), clock.Hour(), clock.Minute(), 0, 0, now.Location())
		if !end.After(now) {
			end = end.AddDate(0, 0, 1)
		}
		return end, true
	}

	text = strings.Replace(strings.ToUpper(text), " ", "T", 1)
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04"} {
		if end, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return end, true
		}
	}
	return time.Time{}, false
}

// change commits a change of the holders, and tells those whom somebody else has put on or off duty.
func (f *Feature) change(ctx context.Context, d state.Duty, s state.Shift) error {
	events := map[jid.JID]event{}
	for _, h := range d.Holders(f.r.State()) {
		events[h.JID] = eventOffDuty
	}

	s.Duty = d.JID
	if err := f.r.Propose(ctx, s.Entry()); err != nil {
		return err
	}

	for _, h := range d.Holders(f.r.State()) {
		if events[h.JID] == "" {
			events[h.JID] = eventOnDuty
		} else {
			delete(events, h.JID)
		}
	}

	wait, cancel := context.WithTimeout(ctx, notifyTimeout)
	defer cancel()
	for who, e := range events { // order: each by itself
		if who.String() == operation.CallerOf(ctx).Name || !d.Eligible(f.r.State(), who.String()) {
			continue
		}
		if err := f.notify(wait, d, notification{who.String(), e, rand.Text()}); err != nil {
			f.r.Logger().Warn("duty_shift_not_announced", "duty", d.JID, "user", who, "error", err)
		}
	}
	return nil
}

// changeAudited is change for callers whom the executor does not audit.
func (f *Feature) changeAudited(ctx context.Context, action, subject string, d state.Duty, s state.Shift) error {
	if !s.Until.IsZero() {
		subject += " until=" + s.Until.UTC().Format(time.RFC3339)
	}

	ctx, done := f.r.Executor().Attach(ctx, action, d.JID.String()+" "+subject)
	if err := f.change(ctx, d, s); err != nil {
		return err
	}
	done(nil)
	return nil
}

// shiftsJob ends the shifts that have reached their end, or whose holders may no longer hold the duty.
func (f *Feature) shiftsJob() router.Job {
	var pause atomic.Int64
	step := func(ctx context.Context) (more bool, failed error) {
		next := idleInterval
		for _, d := range state.All(f.r.State()) {
			for _, h := range d.Holders(f.r.State()) {
				if now := time.Now(); d.Lapsed(f.r.State(), h, now) {
					failed = cmp.Or(failed, f.endLapsed(ctx, d, h, now))
				} else if !h.Until.IsZero() {
					next = min(next, h.Until.Sub(now), endsInterval)
				}
			}
		}
		pause.Store(int64(next))
		return false, failed
	}
	return router.Job{Name: "duty-shifts", Step: step, Every: endsInterval, FirstRetry: time.Second, MaxRetry: 5 * time.Second, Paced: true,
		Pause:  func(time.Duration) time.Duration { return time.Duration(pause.Load()) },
		Tables: []fsm.AnyTable{state.Duties, groups.Groups, user.Table}}
}

func (f *Feature) endLapsed(ctx context.Context, d state.Duty, h state.Holder, now time.Time) error {
	ctx = operation.As(ctx, operation.Caller{Name: "duty-shifts", Surface: "system"})
	err := f.changeAudited(ctx, opRelease, h.JID.String(), d, state.Shift{End: []string{h.JID.String()}, LapsedAt: now})
	if fault.Is(err, fault.Stale) || fault.Is(err, fault.Conflict) || fault.Is(err, fault.NotFound) { // another change came first
		return nil
	}
	return err
}
