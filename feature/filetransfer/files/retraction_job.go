package files

import (
	"context"
	"slices"

	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/router"
	"muster/router/jobs"
)

const retractionScan = 10_000 // messages between two rounds

// retractionJob follows the message log, so it sees only accepted retractions, and those from before a crash.
type retractionJob struct {
	f         *Feature
	next      uint64 // message number
	queued    authorQueues
	retractor retractor
}

func (f *Feature) scheduleRetractions(reg *router.Registry) {
	job, wake := &retractionJob{f: f}, jobs.NewSignal()
	reg.Watch(message.Messages, func(c fsm.Change) {
		if message.MayAmend(c.After) {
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
	*j = retractionJob{f: j.f, queued: authorQueues{}, retractor: retractor{f: j.f}}
	return nil
}

func (j *retractionJob) step(ctx context.Context) (more bool, err error) {
	if j.f.r.Messages() == nil {
		return false, nil
	}

	return j.retractor.step(ctx, j.take)
}

func (j *retractionJob) take() (due []*message.Message, more bool) {
	more = j.scan(j.f.r.Messages())
	due = readMessages(j.f.r.Messages(), j.queued.takeRound())
	return due, more || len(j.queued) > 0
}

// scan queues the next messages that may be retractions.
func (j *retractionJob) scan(r fsm.Reader) (more bool) {
	if newest, ok := message.Newest(r); ok && j.next == 0 {
		j.next = message.FirstSince(r, newest.Time.Add(-retractionReach))
	}

	j.next, more = message.EachAmendingFrom(r, j.next, retractionScan, func(m *message.Message) {
		j.queued[m.From] = append(j.queued[m.From], m.Number)
	})
	return more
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
