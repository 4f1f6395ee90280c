package duties

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/feature/messaging/duties/conversations"
	"muster/feature/messaging/duties/state"
	roomstate "muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router"
)

// The job keeps nothing: the archive says which waits are escalated. It alerts the members before it writes that, and
// the message log drops repeated alerts, so an interrupted escalation is completed on any node, and happens once.

const (
	checkInterval   = time.Second // while a conversation is open
	idleInterval    = time.Hour
	restFactor      = 20 // times the duration of a round, before the next
	escalateTimeout = time.Minute
	parallelAlerts  = 8

	overloadPatience = 15 * time.Second
)

func (f *Feature) escalationJob() router.Job {
	var idle atomic.Bool
	step := func(ctx context.Context) (more bool, failed error) {
		idle.Store(true)
		for _, d := range state.All(f.r.State()) {
			for _, w := range f.byWait(d) {
				idle.Store(false)
				failed = cmp.Or(failed, f.escalateIfDue(ctx, d, w)) // one failure does not hold up the others
			}
		}
		return false, failed
	}
	pause := func(took time.Duration) time.Duration {
		if idle.Load() {
			return idleInterval
		}
		return min(max(checkInterval, restFactor*took), 10*checkInterval)
	}
	return router.Job{Name: "duty-escalation", Step: step, Every: checkInterval, Pause: pause, MaxRetry: 5 * time.Second,
		Tables: []fsm.AnyTable{roomstate.MemberGroups}}
}

func (f *Feature) escalateIfDue(ctx context.Context, d state.Duty, w waiting) error {
	if w.First == 0 || w.Escalated || !f.rooms.Serves(w.room) {
		return nil
	}

	asker := roomstate.AskerOf(f.r.State(), w.room)
	canAnswer := func(who jid.JID) bool { return who != asker && f.r.May(asker, router.ShareRoom, who) }
	vacant := !slices.ContainsFunc(d.Holders(f.r.State()), func(h state.Holder) bool { return canAnswer(h.JID) })
	due := w.Since
	if !vacant {
		due = due.Add(d.AnswerTime)
	}
	if !vacant && time.Now().Before(due) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, escalateTimeout)
	defer cancel()

	alert := notification{Event: eventUnanswered, Key: w.room.String() + " " + strconv.FormatUint(w.First, 10)}
	if vacant {
		alert.Event = eventVacant
	}
	members := slices.DeleteFunc(d.Members(f.r.State()), func(who jid.JID) bool { return !canAnswer(who) })
	alerted, err := f.alertAll(ctx, d, members, alert, due)
	if err != nil {
		return err
	}

	if err := f.conversations.NoteEscalation(ctx, w.room, conversations.Escalation{First: w.First, Vacant: vacant, Alerted: alerted}); err != nil {
		return err
	}
	f.escalations.Add(1)
	return nil
}

// alertAll reports whether any member got the alert. A member's refusal, such as a block, is no error. A full
// offline queue looks like a busy node, so it is retried, but only for a time.
func (f *Feature) alertAll(ctx context.Context, d state.Duty, members []jid.JID, alert notification, due time.Time) (bool, error) {
	var alerted atomic.Bool
	var g errgroup.Group
	g.SetLimit(parallelAlerts)
	for _, who := range members {
		g.Go(func() error {
			err := f.notify(ctx, d, notification{who.String(), alert.Event, alert.Key})
			if err == nil {
				alerted.Store(true)
			}
			full := fault.Is(err, fault.Overloaded) && time.Since(due) > overloadPatience
			if err != nil && fault.CodeOf(err).Retryable() && !full {
				return err
			}
			return nil
		})
	}

	err := g.Wait()
	return alerted.Load(), err
}
