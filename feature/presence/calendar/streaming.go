package calendar

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"muster/feature/presence/calendar/state"
	"muster/fsm/config"
	"muster/internal/model/freebusy"
	"muster/internal/outside"
	"muster/internal/process/pause"
)

var setStreams = config.Int("calendar.streams", 0, 0, 100, config.Cluster,
	"Maximum EWS streaming notification connections (200 mailboxes each). Requires impersonation rights for calendar.user. 0: polling only.")

// How changes are heard of.
const (
	regroup   = 15 * time.Second // between two looks at who is to be told of
	newsPause = 3 * time.Second  // from a change to reading it: one thing that people do makes several
)

var streamBackoff = pause.Backoff{First: 5 * time.Second, Max: 10 * time.Minute}

// stream is a connection on which the server tells of some people.
type stream struct {
	mailboxes []string
	settings  string
	end       context.CancelFunc
	done      chan struct{}
}

// hear keeps as many connections as the setting wants. Everybody's calendar is read by the interval as well, so nothing is
// lost where the server tells nothing.
func (w *watch) hear(ctx context.Context, t freebusy.Teller) {
	var all []*stream
	var running sync.WaitGroup
	defer running.Wait()
	for ctx.Err() == nil {
		groups, settings := w.groups(all, int(w.f.router.Live().Int(setStreams)), t)
		for i, mailboxes := range groups {
			if i == len(all) {
				all = append(all, &stream{})
			}
			s := all[i]
			if slices.Equal(s.mailboxes, mailboxes) && s.settings == settings {
				continue
			}
			if s.end != nil {
				s.end()
				<-s.done
			}
			next := &stream{mailboxes: mailboxes, settings: settings}
			if all[i] = next; len(mailboxes) == 0 {
				continue
			}
			var once context.Context
			once, next.end = context.WithCancel(ctx)
			next.done = make(chan struct{})
			running.Go(func() {
				defer close(next.done)
				w.listen(once, t, next.mailboxes)
			})
		}
		_ = pause.For(ctx, regroup)
	}
	for _, s := range all {
		if s.end != nil {
			s.end()
		}
	}
}

// groups says of whom each connection tells. People stay where they are, so that others who come and go do not end connections.
func (w *watch) groups(all []*stream, streams int, t freebusy.Teller) (groups [][]string, settings string) {
	size := 0
	w.mu.Lock()
	defer w.mu.Unlock()
	if streams > 0 && w.trouble == nil && !w.last.IsZero() { // the password is right: servers lock accounts that try often
		size = t.Told()
	}
	groups = make([][]string, max(streams, len(all)))
	if size == 0 {
		w.deaf = nil
		return groups, w.settings
	}
	wanted := map[string]bool{}
	for _, p := range w.people { // order: a set
		if state.ValidMailbox(p.mailbox) && p.problem == nil {
			wanted[p.mailbox] = true
		}
	}
	for i, s := range all {
		for _, m := range s.mailboxes {
			if i < streams && wanted[m] {
				groups[i] = append(groups[i], m)
				delete(wanted, m)
			}
		}
	}
	var rest []string
	for m := range wanted { // order: sorted below
		rest = append(rest, m)
	}
	slices.Sort(rest)
	for i := range groups[:streams] {
		n := min(max(size-len(groups[i]), 0), len(rest))
		groups[i] = append(groups[i], rest[:n]...)
		rest = rest[n:]
	}
	return groups, w.settings
}

// listen has the server tell of some people, again and again.
func (w *watch) listen(ctx context.Context, t freebusy.Teller, mailboxes []string) {
	for failures := 0; ctx.Err() == nil; {
		err := errors.New("internal error")
		w.f.router.Guard("calendar changes", func() { err = t.Tell(ctx, mailboxes, w.changed) })
		if ctx.Err() != nil {
			return
		}
		w.mu.Lock()
		if w.deaf == nil && err != nil {
			w.f.router.Logger().Warn("calendar_changes_not_told", "error", err)
		}
		w.deaf = err
		w.mu.Unlock()
		if err == nil { // the server ends every stream after a while
			failures = 0
			_ = pause.For(ctx, time.Second)
		} else {
			failures++
			_ = pause.For(ctx, max(streamBackoff.Delay(failures), outside.RetryAfter(err)))
		}
	}
}

// changed has calendars read soon.
func (w *watch) changed(mailboxes []string) {
	soon := time.Now().Add(newsPause)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.deaf = nil
	for _, p := range w.people { // order: each by itself
		if p.due.After(soon) && slices.Contains(mailboxes, p.mailbox) {
			p.due = soon
		}
	}
	select {
	case w.news <- struct{}{}:
	default: // it will be seen
	}
}
