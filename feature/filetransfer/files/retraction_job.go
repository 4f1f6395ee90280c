package files

import (
	"context"
	"slices"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/log"
	"muster/router"
	"muster/router/jobs"
)

const (
	// retractionReach is how far before the newest message the job begins on a node, and how long it retries.
	retractionReach = 24 * time.Hour
	retractionRetry = 5 * time.Second
	retractionScan  = 10_000 // messages in one step
)

// retractionJob follows the message log, so it sees only accepted retractions, and those from before a crash.
// Handling one twice does no harm.
type retractionJob struct {
	f      *Feature
	next   uint64 // message number
	queued authorQueues
	failed []failedRetraction // retried in turn, so that none holds up the others
}

type failedRetraction struct {
	message *message.Message
	err     error
}

func (f *Feature) scheduleRetractions(reg *router.Registry) {
	job, wake := &retractionJob{f: f}, jobs.NewSignal()
	reg.Watch(message.Messages, func(c fsm.Change) {
		if revision.MayAmend(c.After) {
			wake.Send()
		}
	})

	reg.Schedule(router.Job{
		Name:     "files/retractions",
		Every:    tendEvery,
		MaxRetry: retractionRetry,
		Wake:     wake,
		Begin:    job.begin,
		Step:     job.step,
		Event:    "files_retraction_failed",
	})
}

func (j *retractionJob) begin() func() {
	j.next, j.queued, j.failed = 0, authorQueues{}, nil
	return nil
}

func (j *retractionJob) step(ctx context.Context) (more bool, err error) {
	if j.f.r.Messages() == nil || !cluster.AtLeast(j.f.r.State(), log.RetractedFiles) {
		return false, nil
	}

	more = j.scan(j.f.r.Messages())
	due := readMessages(j.f.r.Messages(), j.queued.takeRound())

	waiting := len(j.failed)
	if !more && len(j.queued) == 0 && len(j.failed) > 0 {
		due = append(due, j.failed[0].message)
		j.failed = j.failed[1:]
	}

	for _, m := range due {
		switch err := j.f.applyRetraction(ctx, m); {
		case err == nil:
		case time.Since(m.Time) < retractionReach:
			j.failed = append(j.failed, failedRetraction{m, err})
		default:
			j.f.logger().Warn("files_retraction_abandoned", "user", m.From, "to", m.To, "error", err)
		}
	}

	recovering := len(j.failed) < waiting // after an outage, the others follow without a pause
	more = more || recovering || len(j.queued) > 0
	if more || len(j.failed) == 0 {
		return more, nil
	}
	return false, j.failed[0].err
}

// scan queues the next messages that may be retractions.
func (j *retractionJob) scan(r fsm.Reader) (more bool) {
	if newest, ok := message.Newest(r); ok && j.next == 0 {
		j.next = message.FirstSince(r, newest.Time.Add(-retractionReach))
	}

	left := retractionScan
	message.EachFrom(r, j.next, func(m *message.Message) bool {
		if revision.MayAmend(m.XML) {
			j.queued[m.From] = append(j.queued[m.From], m.Number)
		}
		j.next = m.Number + 1
		left--
		return left > 0
	})
	return left == 0
}

// authorQueues has message numbers by author. A retraction can take a long search, so the authors take turns.
type authorQueues map[string][]uint64

// takeRound removes and returns the oldest number of each author, in order.
func (q authorQueues) takeRound() (round []uint64) {
	for author, numbers := range q { // order: sorted below
		round = append(round, numbers[0])
		q[author] = numbers[1:]
		if len(numbers) == 1 {
			delete(q, author)
		}
	}

	slices.Sort(round)
	return round
}

// readMessages omits the messages that no longer exist.
func readMessages(r fsm.Reader, numbers []uint64) (found []*message.Message) {
	for _, number := range numbers {
		message.EachFrom(r, number, func(m *message.Message) bool {
			if m.Number == number {
				found = append(found, m)
			}
			return false
		})
	}
	return found
}
