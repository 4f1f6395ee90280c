package journal

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	compliance "muster/feature/records/state"
	"muster/fsm/restore"
	"muster/internal/process/pause"
	"muster/log"
	"muster/router"
)

const (
	pollEvery  = time.Second
	retryEvery = 6 * time.Hour // of refused conversations, which means reading their days again
	// The pause before deferred conversations are retried doubles from firstDeferral to lastDeferral.
	firstDeferral  = 10 * time.Second
	lastDeferral   = 30 * time.Minute
	proposeTimeout = 10 * time.Second
	// perConnection is the number of conversations between two updates of the cursor, and so the most that a crash repeats.
	perConnection = 50
)

var (
	errGone        = errors.New("a record is no longer stored")
	errUnconfirmed = errors.New(textUnconfirmed.Text())
	errAdopting    = errors.New(textAdopting.Text())
	errFull        = errors.New(textFull.Text(compliance.MaxRefused))
)

// sender is the job. One node runs it; during a partition two may, which only repeats emails.
type sender struct {
	*Feature
	end     uint64         // of the batch that planned belongs to
	planned []conversation // not done yet

	retried    time.Time
	retriedDue uint64

	deferred   sync.Map  // has the first record number of each conversation whose last attempt was deferred
	deferredAt time.Time // of the last retry, or the last round without deferrals
	retries    int       // of deferred conversations, since the last round without deferrals
}

const jobName = "journal"

// sending returns the job. The outside system has the backoff, so rounds continue at their usual pace after a failure.
func (f *Feature) sending() router.Job {
	var s *sender
	return router.Job{Name: jobName, Every: pollEvery, MaxRetry: pollEvery, Enabled: f.configured, Event: "journal_failed", OwnAlarm: true,
		Begin: func() func() {
			s = &sender{Feature: f}
			return nil
		},
		Step: func(ctx context.Context) (bool, error) { return s.round(ctx, time.Now()) }}
}

// round does one bounded step. more says that the next should follow at once.
func (s *sender) round(ctx context.Context, now time.Time) (more bool, err error) {
	j := compliance.JournalOf(s.messages)
	switch on := s.configured(); {
	case j.On != on:
		s.end = 0
		return true, s.propose(ctx, compliance.SwitchJournalEntry(on))
	case !on:
		return false, nil
	case restore.Pending(s.control):
		return false, errUnconfirmed
	case compliance.AwaitsAdoption(s.control): // the cursor must not pass records that are still to come
		return false, errAdopting
	case s.live.String(setTo) == "":
		return false, errNoRecipient
	}
	if j.Due != s.retriedDue || now.Sub(s.retried) >= retryEvery {
		if err := s.retry(ctx, j.Refused); err != nil {
			return false, err
		}
		s.retried, s.retriedDue = now, j.Due
		return true, nil
	}
	if deferred := s.dueDeferrals(j, now); len(deferred) > 0 {
		return true, s.retry(ctx, deferred)
	}
	switch {
	case len(j.Refused) >= compliance.MaxRefused:
		return false, errFull
	case j.End != 0:
		return true, s.advance(ctx, j)
	}
	end, err := nextBatchEnd(ctx, s.messages, j, now)
	if err != nil || end == 0 {
		return false, err
	}
	return true, s.propose(ctx, compliance.OpenBatchEntry(j.Next, end))
}

// dueDeferrals returns the deferred conversations once their pause has ended, and starts the next pause.
func (s *sender) dueDeferrals(j compliance.Journal, now time.Time) []compliance.Refusal {
	deferred := slices.DeleteFunc(slices.Clone(j.Refused), func(r compliance.Refusal) bool {
		_, ok := s.deferred.Load(r.First)
		return !ok
	})
	wait := pause.Backoff{First: firstDeferral, Max: lastDeferral}.Delay(s.retries + 1)
	switch {
	case len(deferred) == 0:
		s.deferredAt, s.retries = now, 0
	case now.Sub(s.deferredAt) < wait:
		return nil
	default:
		s.deferredAt, s.retries = now, s.retries+1
	}
	return deferred
}

// advance sends the next conversations of the open batch, and moves the cursor past those that are done.
func (s *sender) advance(ctx context.Context, j compliance.Journal) (err error) {
	if s.end != j.End {
		if s.planned, err = conversations(ctx, s.messages, j.Next, j.End, func(uint64) bool { return true }); err != nil {
			return err
		}
		s.end = j.End
	}
	for len(s.planned) > 0 && s.planned[0].first() < j.Sent {
		s.planned = s.planned[1:]
	}
	next := s.planned[:min(len(s.planned), perConnection*int(s.live.Int(setConnections)))]
	results, err := s.deliver(ctx, next)
	if errors.Is(err, errGone) {
		s.end = 0
	}
	progress := compliance.Journal{Next: j.Next, End: j.End, Sent: j.End}
	for i, c := range s.planned {
		if i == len(next) || !results[i].done {
			if progress.Sent = c.first(); i == 0 {
				return err
			}
			break
		}
		if reason := results[i].refused; reason != "" {
			progress.Refused = append(progress.Refused, compliance.Refusal{Conversation: c.id, First: c.first(), End: j.End, Reason: reason})
		}
	}
	if progress.Sent == j.End {
		s.end, s.planned = 0, nil
	}
	return errors.Join(err, s.propose(ctx, compliance.AdvanceJournalEntry(progress)))
}

// retry sends refused conversations again, and reads each batch once for that.
func (s *sender) retry(ctx context.Context, all []compliance.Refusal) error {
	for len(all) > 0 {
		if err := s.resting(); err != nil {
			return err
		}
		size := slices.IndexFunc(all, func(r compliance.Refusal) bool { return r.End != all[0].End })
		if size < 0 {
			size = len(all)
		}
		batch := all[:size]
		all = all[size:]
		found, err := conversations(ctx, s.messages, batch[0].First, batch[0].End, func(id uint64) bool {
			return slices.ContainsFunc(batch, func(r compliance.Refusal) bool { return r.Conversation == id })
		})
		if err != nil {
			return err
		}
		results, err := s.deliver(ctx, found)
		accepted := slices.DeleteFunc(batch, func(r compliance.Refusal) bool {
			i := slices.IndexFunc(found, func(c conversation) bool { return c.id == r.Conversation })
			return i < 0 || !results[i].done || results[i].refused != ""
		})
		if len(accepted) > 0 {
			err = errors.Join(err, s.propose(ctx, compliance.SettleRefusalsEntry(accepted)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// resting returns the last failure while the server is backing off or suspended.
func (s *sender) resting() error {
	if s.system.Delay() == 0 {
		return nil
	}
	return errors.New(s.system.Status().LastError)
}

type result struct {
	done    bool
	refused string // why; "": accepted
}

// deliver sends conversations over concurrent connections. It fails only if some are not done.
func (s *sender) deliver(ctx context.Context, all []conversation) ([]result, error) {
	var (
		results  = make([]result, len(all))
		failures = make([]error, min(len(all), int(s.live.Int(setConnections))))
		taken    atomic.Int64
		workers  sync.WaitGroup
	)
	for w := range failures {
		workers.Go(func() {
			failures[w] = s.system.Do(ctx, func(ctx context.Context, _ string) error {
				c, err := s.connect(ctx, s.live, s.password(), func(string, error) {})
				if err != nil {
					return err
				}
				defer c.close()
				for i := int(taken.Add(1)) - 1; i < len(all) && s.configured(); i = int(taken.Add(1)) - 1 {
					err := s.send(ctx, c, all[i])
					r, refused := errors.AsType[*refusal](err)
					if refused && ctx.Err() == nil {
						s.logger.Warn("journal_refused", "reason", r.reason)
						results[i].refused = r.reason
					} else if err != nil {
						return err
					}
					if refused && r.deferred {
						s.deferred.Store(all[i].first(), true)
					} else {
						s.deferred.Delete(all[i].first())
					}
					results[i].done = true
				}
				return nil
			})
		})
	}
	workers.Wait()
	if at := slices.IndexFunc(failures, func(err error) bool { return err != nil }); at >= 0 && slices.Contains(results, result{}) {
		return results, failures[at]
	}
	return results, nil
}

// send mails a conversation. If it is refused and has files, its text is sent without them, and it still counts as refused.
func (s *sender) send(ctx context.Context, c *connection, one conversation) error {
	maxSize := int(s.live.Int(setMaxSize))
	if limit := c.MaxSize(); limit > 0 {
		maxSize = min(maxSize, limit)
	}
	mail := func(m message) error {
		err := c.send(m)
		if err == nil {
			s.emails.Add(1)
			s.omitted.Add(uint64(m.omitted))
		}
		return err
	}
	err := s.compose(ctx, one, maxSize, "", mail)
	if r, refused := errors.AsType[*refusal](err); refused && !r.deferred && s.linksFiles(one) {
		again := s.compose(ctx, one, maxSize, "the conversation could not be sent with its files", mail)
		if _, refused := errors.AsType[*refusal](again); again != nil && !refused {
			return again
		}
	}
	return err
}

func (s *sender) linksFiles(c conversation) bool {
	return slices.ContainsFunc(c.numbers, func(n uint64) bool {
		r, _ := compliance.Get(s.messages, n)
		return r.Transfer == nil && len(r.Files) > 0
	})
}

func (f *Feature) propose(ctx context.Context, e *log.Entry) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	results, err := f.log.Propose(ctx, e)
	if err != nil {
		return err
	}
	return results[0].Err
}
