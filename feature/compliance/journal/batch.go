package journal

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"
	"time"

	compliance "muster/feature/records/state"
	"muster/fsm"
)

const (
	day = 24 * time.Hour
	// daySettles is how long after midnight a day is closed. A record that arrives later gets an email of its own.
	daySettles = time.Minute
	// maxBatch bounds the memory of a batch to about 400 MB. A day with more records takes several emails per conversation.
	maxBatch = 20_000_000
	// scanStep is the number of records in one scan, so that no read of the store lasts for minutes.
	scanStep = 10_000
)

// conversation is the records of some parties on one day, within one batch.
type conversation struct {
	id      uint64
	numbers []uint64 // ascending
}

func (c *conversation) first() uint64 { return c.numbers[0] }

func dayOf(r *compliance.Record) time.Time { return r.Time.Truncate(day) }

// partiesOf returns the room for what all occupants see, and otherwise the sorted bare JIDs.
func partiesOf(r *compliance.Record) []string {
	if r.Room != "" && (r.To == r.Room || r.To == "") {
		return []string{r.Room}
	}
	return slices.Sorted(slices.Values(r.Parties()))
}

// conversationID is stored in refusals, so it never changes.
func conversationID(r *compliance.Record) uint64 {
	sum := sha256.Sum256([]byte(dayOf(r).Format(time.DateOnly) + "\x00" + strings.Join(partiesOf(r), "\x00")))
	return binary.BigEndian.Uint64(sum[:])
}

// firstFrom returns the first record from a number on; nil if there is none.
func firstFrom(messages fsm.Reader, from uint64) (first *compliance.Record) {
	compliance.Each(messages, from, func(r *compliance.Record) bool {
		first = r
		return false
	})
	return first
}

// scan is compliance.Each in steps.
func scan(ctx context.Context, messages fsm.Reader, from uint64, fn func(*compliance.Record) bool) error {
	for more := true; more && ctx.Err() == nil; {
		count := 0
		more = false
		compliance.Each(messages, from, func(r *compliance.Record) bool {
			if count++; count > scanStep {
				from, more = r.Number, true
				return false
			}
			return fn(r)
		})
	}
	return ctx.Err()
}

// nextBatchEnd returns the end of the batch that begins at j.Next; 0 if nothing is due. A batch is a day, with the older
// history that legal holds copied into the record on that day.
func nextBatchEnd(ctx context.Context, messages fsm.Reader, j compliance.Journal, now time.Time) (end uint64, err error) {
	first := firstFrom(messages, j.Next)
	if first == nil {
		return 0, nil
	}
	midnight, count := dayOf(first).Add(day), 0
	over := now.After(midnight.Add(daySettles))
	err = scan(ctx, messages, j.Next, func(r *compliance.Record) bool {
		if count++; count > maxBatch || !over && r.Number >= j.Due || !r.Preserved && !r.Time.Before(midnight) {
			return false
		}
		end = r.Number + 1
		return true
	})
	return end, err
}

// conversations groups the records from a number up to end, in the order of their first records. A collision of IDs only joins two conversations.
func conversations(ctx context.Context, messages fsm.Reader, from, end uint64, wanted func(id uint64) bool) (all []conversation, err error) {
	place := map[uint64]int{}
	err = scan(ctx, messages, from, func(r *compliance.Record) bool {
		if r.Number >= end {
			return false
		}
		if id := conversationID(r); wanted(id) {
			at, known := place[id]
			if !known {
				at, place[id], all = len(all), len(all), append(all, conversation{id: id})
			}
			all[at].numbers = append(all[at].numbers, r.Number)
		}
		return true
	})
	return all, err
}
