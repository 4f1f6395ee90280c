package message

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/log"
	"muster/router"
	"muster/router/jobs"
)

// Bounds of retention's work. It goes on beside the messages' own traffic, which must not notice it.
const (
	lookEvery  = 5 * time.Second        // for deleted users
	trimEvery  = time.Minute            // for messages to trim
	stepPause  = 100 * time.Millisecond // between entries, each of which removes state.MaxSweep messages
	stepTry    = 10 * time.Second       // for one entry to be written
	maxIdle    = 4096                   // sessions that one entry forgets
	maxWeighed = 20_000                 // messages that one round trims for their size
	maxDeleted = 10_000                 // deleted users that wait; beyond it all owners are looked through
	clockSlack = time.Minute            // that the nodes' clocks may differ
)

// RetentionConfig says what a Retention works with.
type RetentionConfig struct {
	Control    fsm.Reader      // the control log's machine
	ControlLog router.Proposer // writes to the control log

	Messages fsm.Reader      // the message log's machine
	Keeper   router.Proposer // writes to the message log
	// Holder returns since when an address has its present holder; false if it has none.
	Holder func(owner string) (since time.Time, ok bool)
	// CatchUp waits until Holder knows all that the control log had committed when it was called.
	CatchUp   func(ctx context.Context) error
	DiskUsage func() uint64 // bytes that the messages take on this node, without the compliance record
	// Gone reports whether the log says that an incarnation of a node is over, and since when at
	// the latest; the zero time if that is not known.
	Gone func(node uint32, incarnation uint64) (since time.Time, gone bool)
	// Bounce returns an error to the sender of a message that was stored after its recipient was deleted.
	Bounce func(m *state.Message)
	// Renamed is called after a rename, with the users whose archives may have changed. It may be nil.
	Renamed func(r user.Rename, correspondents []string)
	Logger  *slog.Logger
}

// Retention removes messages: those that are too old or too many, and those of
// deleted users. It also moves those of renamed users. It is a job of the message log's leader,
// and works in small steps with pauses. What it does is repeated without harm, so it
// keeps no state of its own: a new leader looks through all owners once.
type Retention struct {
	RetentionConfig

	mu      sync.Mutex
	deleted map[string]uint64 // users to purge → number of the first message that stays
	all     bool              // look through all owners

	wake jobs.Signal // signals a new rename or tombstone

	trimmed time.Time // of the last look
	usage   uint64    // at the last look
	credit  uint64    // bytes that were trimmed and are not yet free
}

// NewRetention returns a retention that does nothing yet.
func NewRetention(c RetentionConfig) *Retention {
	return &Retention{RetentionConfig: c, deleted: map[string]uint64{}, wake: jobs.NewSignal()}
}

// ControlChanges takes in what an entry of the control log changed, while that entry is applied.
func (t *Retention) ControlChanges(changes []fsm.Change) {
	kept := map[string]bool{} // JIDs whose messages are moved or retained
	for _, c := range changes {
		switch {
		case c.Table == user.TombstoneTable && c.After == nil:
			t.mu.Lock()
			delete(t.deleted, user.TombstoneTable.KeyOf(c))
			t.mu.Unlock()
		case c.Table == user.TombstoneTable:
			t.wake.Send()
		case c.Table == user.RenameTable && c.After != nil:
			kept[user.RenameTable.KeyOf(c)] = true
			t.wake.Send()
		case c.Table == user.ClosingTable && c.After != nil:
			kept[user.ClosingTable.KeyOf(c)] = true
			t.wake.Send()
		}
	}
	for _, c := range changes {
		if c.Table != user.Table || c.After != nil || kept[user.Table.KeyOf(c)] {
			continue
		}
		if _, was, _, _ := user.DecodeChange(c); was != nil && was.Locked {
			continue // moved to a peer cluster: the end of the move leaves a tombstone
		}
		before := state.Last(t.Messages) + 1
		t.mu.Lock()
		t.deleted[user.Table.KeyOf(c)] = before
		if len(t.deleted) > maxDeleted {
			t.deleted, t.all = map[string]uint64{}, true
		}
		t.mu.Unlock()
	}
}

// ControlReplaced says that the control log's state was replaced by a snapshot: nobody was told of what it changed.
func (t *Retention) ControlReplaced() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.all = true
}

// Job returns the retention's job.
func (t *Retention) Job() router.Job {
	return router.Job{Name: "message-retention", Where: jobs.MessageLeader, Every: lookEvery, MaxRetry: lookEvery, Delayed: true, Wake: t.wake, Event: "retention_interrupted",
		Begin: t.begin,
		Step: func(ctx context.Context) (bool, error) {
			err := t.round(ctx)
			if err == nil || err == errSuspended {
				return false, nil
			}
			t.trimmed = time.Time{} // the next round repeats what was interrupted
			if err == errEvictionDue || err == errTurnOver {
				return true, nil
			}
			return false, err
		}}
}

// begin drops the deletions that this node saw: a new leader looks through all owners first.
func (t *Retention) begin() func() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.deleted, t.all = map[string]uint64{}, true
	t.usage, t.credit, t.trimmed = 0, 0, time.Time{}
	return nil
}

// round does what is to be done now. An error ends it; the next round begins where it ended.
func (t *Retention) round(ctx context.Context) error {
	if err := t.moveRenamed(ctx); err != nil {
		return err
	}
	if err := t.purge(ctx); err != nil && err != errSuspended {
		return err
	}
	if time.Since(t.trimmed) < trimEvery {
		return nil
	}
	t.trimmed = time.Now()
	if err := t.forgetLost(ctx); err != nil {
		return err
	}
	if err := t.trimAge(ctx); err != nil {
		return err
	}
	return t.trimSize(ctx)
}

// purge removes the messages of users who are deleted.
func (t *Retention) purge(ctx context.Context) error {
	if err := t.purgeTombstones(ctx); err != nil {
		return err
	}
	if err := t.findOrphans(ctx); err != nil {
		return err
	}
	for {
		owner, noted, ok := t.next()
		if !ok {
			return nil
		}
		if err := t.moveRenamed(ctx); err != nil { // the owner may have been re-created and renamed
			return err
		}
		if t.spared(owner) {
			t.mu.Lock()
			delete(t.deleted, owner)
			t.mu.Unlock()
			continue
		}
		var since time.Time
		if from, held := t.Holder(owner); held { // somebody new has the name: what came since is theirs
			since = from.Add(-clockSlack)
		}
		if err := t.purgeOwner(ctx, user.Tombstone{Name: owner}, noted, since); err != nil {
			return err
		}
	}
}

// spared reports whether messages under a JID belong to a deleted account that can be restored, or are being moved.
func (t *Retention) spared(owner string) bool {
	_, deleted := user.DeletedOwner(t.Control, owner)
	_, renaming := user.PendingRename(t.Control, owner) // second, because a restore queues one
	return deleted || renaming || user.Moving(t.Control, owner)
}

func (t *Retention) next() (owner string, before uint64, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for owner, before = range t.deleted {
		return owner, before, true
	}
	return "", 0, false
}

// findOrphans looks for owners whose address nobody has any more. An address
// that seems free may be one that this node has not heard of yet: it asks again
// when it knows all that was committed before.
func (t *Retention) findOrphans(ctx context.Context) error {
	t.mu.Lock()
	all := t.all
	t.mu.Unlock()
	if !all {
		return nil
	}
	before := state.Last(t.Messages) + 1
	var orphans []string
	for owner, ok := state.NextOwner(t.Messages, ""); ok && len(orphans) < maxDeleted; owner, ok = state.NextOwner(t.Messages, owner) {
		if _, held := t.Holder(owner); !held {
			orphans = append(orphans, owner)
		}
	}
	if len(orphans) > 0 {
		try, cancel := context.WithTimeout(ctx, stepTry)
		err := t.CatchUp(try)
		cancel()
		if err != nil {
			return err
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, owner := range orphans {
		if _, held := t.Holder(owner); !held && !t.spared(owner) {
			t.deleted[owner] = before
		}
	}
	t.all = len(orphans) == maxDeleted // there may be more
	return nil
}

// forgetLost forgets sessions whose nodes are gone and whose clients did not
// come back in their time, and those of which nothing is left but an old input.
func (t *Retention) forgetLost(ctx context.Context) error {
	for {
		lost := state.Lost(t.Messages, t.Messages.Clock().Capped(time.Now()), state.MaxSweep, t.Gone)
		if len(lost) == 0 {
			lost = state.Idle(t.Messages, maxIdle)
		}
		if len(lost) == 0 {
			return nil
		}
		try, cancel := context.WithTimeout(ctx, stepTry)
		_, err := t.Keeper.Propose(try, state.ForgetEntry(lost...))
		cancel()
		if err != nil {
			return err
		}
		t.Logger.Info("sessions_forgotten", "count", len(lost))
	}
}

// trimAge removes what is too old.
func (t *Retention) trimAge(ctx context.Context) error {
	cutoff, expires := t.guard().Cutoff()
	if !expires {
		return nil
	}
	// The limit may be raised while a long sweep runs.
	expired := func(g *compliance.Guard) compliance.Reason {
		return g.Keeps(compliance.Item{Time: cutoff.Add(-1)}, compliance.Age)
	}
	if err := t.trimPast(ctx, "age", expired, cutoff); err != nil {
		return err
	}
	return t.trim(ctx, "age", expired, state.FirstSince(t.Messages, cutoff))
}

// trimSize removes what is too much. The disk gets free only later, when the
// store compacts: what was trimmed is credited until then.
func (t *Retention) trimSize(ctx context.Context) error {
	guard := t.guard()
	limit, usage := guard.MaxBytes(), t.DiskUsage()
	if keeps(compliance.Size)(guard) != compliance.Deletable {
		return errSuspended // before anything is credited
	}
	if usage < t.usage {
		t.credit -= min(t.credit, t.usage-usage)
	}
	t.usage = usage
	if limit == 0 || usage <= limit+t.credit {
		return nil
	}
	much := usage - t.credit - limit
	if older, any := t.olderPast(); any {
		until, bytes := state.WeighPast(t.Messages, older, maxWeighed, much)
		t.credit += bytes
		if err := t.trimPast(ctx, "size", keeps(compliance.Size), until); err != nil || bytes >= much {
			return err
		}
		if _, any = t.olderPast(); any {
			return nil // the next round goes on with them
		}
		much -= bytes
	}
	return t.trimOldest(ctx, guard, much)
}

// trimOldest removes the oldest messages that may go, until they add up to a size.
func (t *Retention) trimOldest(ctx context.Context, guard *compliance.Guard, much uint64) error {
	var (
		numbers []uint64
		total   uint64
	)
	state.Weigh(t.Messages, func(number, bytes uint64, queued bool) bool {
		if reason := guard.Keeps(compliance.Item{Number: number, Undelivered: queued}, compliance.Size); reason != compliance.Deletable {
			return reason == compliance.Undelivered
		}
		numbers, total = append(numbers, number), total+bytes
		return total < much && len(numbers) < maxWeighed
	})
	if len(numbers) == 0 {
		return nil
	}
	t.credit += total
	before := numbers[len(numbers)-1] + 1
	if compliance.ExportCursor(t.Messages).Target != "" { // the archives continue there, and offline messages stay queued
		return t.remove(ctx, keeps(compliance.Offload), func() *log.Entry { return state.MoveEntry(before, 0) })
	}
	for some := range slices.Chunk(numbers, state.MaxSweep) {
		if err := t.remove(ctx, keeps(compliance.Size), func() *log.Entry { return state.TrimDeliveredEntry(some) }); err != nil {
			return err
		}
		if err := pause.For(ctx, stepPause); err != nil {
			return err
		}
	}
	t.Logger.Info("messages_trimmed", "reason", "size", "before", before, "complete", true)
	return nil
}

// olderPast reports whether there are messages from other servers that are older than all others, and until when they are.
func (t *Retention) olderPast() (until time.Time, any bool) {
	first, last, any := state.PastEnds(t.Messages)
	if !any {
		return until, false
	}
	until = last.Add(1)
	if oldest, ok := state.Oldest(t.Messages); ok && oldest.Time.Before(until) {
		until = oldest.Time
	}
	return until, first.Before(until)
}

// trimPast removes all messages from other servers that are older than a time.
func (t *Retention) trimPast(ctx context.Context, why string, ask question, older time.Time) error {
	if first, _, ok := state.PastEnds(t.Messages); !ok || !first.Before(older) {
		return nil
	}
	err := t.remove(ctx, ask, func() *log.Entry { return state.TrimPastEntry(older) })
	t.Logger.Info("imported_messages_trimmed", "reason", why, "older_than", older, "complete", err == nil)
	return err
}

// trim removes all messages below a number.
func (t *Retention) trim(ctx context.Context, why string, ask question, before uint64) error {
	oldest, ok := state.Oldest(t.Messages)
	if !ok || oldest.Number >= before {
		return nil
	}

	var turnOver error
	end := time.Now().Add(trimTurn)
	err := t.remove(ctx, ask, func() *log.Entry {
		if time.Now().After(end) {
			turnOver = errTurnOver
			return nil
		}
		return state.TrimEntry(before)
	})
	err = cmp.Or(err, turnOver)
	t.Logger.Info("messages_trimmed", "reason", why, "before", before, "complete", err == nil)
	return err
}

var errSuspended error = fault.New(fault.Unavailable, "message.retention", "", "the deletion of expired messages is postponed, because a legal hold, an export or a grace period still protects them")

var errEvictionDue error = fault.New(fault.Unavailable, "message.retention", "", "the deletion of expired messages is postponed while exported messages are removed from the nodes; it resumes automatically")

// trimTurn is how long a trim runs before renames and purges get their turn. Trimming years of messages takes hours.
const trimTurn = time.Minute

var errTurnOver error = fault.New(fault.Unavailable, "message.retention", "", "the deletion of expired messages pauses for renamed and deleted users; it resumes automatically")

func (t *Retention) guard() *compliance.Guard {
	return compliance.NewGuard(t.Control, t.Messages, time.Now())
}

// question asks a guard about the messages of a sweep.
type question func(*compliance.Guard) compliance.Reason

// keeps is the question about delivered messages of any age.
func keeps(why compliance.Cause) question {
	return func(g *compliance.Guard) compliance.Reason { return g.Keeps(compliance.Item{}, why) }
}

// remove is steps for entries that delete messages. It asks before each one, and yields to evictions.
func (t *Retention) remove(ctx context.Context, ask question, entry func() *log.Entry) error {
	var interruption error
	err := t.steps(ctx, func() *log.Entry {
		switch {
		case t.evictionDue():
			interruption = errEvictionDue
		case ask(t.guard()) != compliance.Deletable:
			interruption = errSuspended
		default:
			return entry()
		}
		return nil
	})
	return cmp.Or(err, interruption)
}

// steps writes entries until one says that there is no more to do, or is nil.
func (t *Retention) steps(ctx context.Context, entry func() *log.Entry) error {
	for ctx.Err() == nil {
		e := entry()
		if e == nil {
			return nil
		}
		try, cancel := context.WithTimeout(ctx, stepTry)
		results, err := t.Keeper.Propose(try, e)
		cancel()
		switch {
		case err != nil:
			return err
		case results[0].Err != nil:
			return results[0].Err
		case !state.More(results[0].Value):
			return nil
		}
		_ = pause.For(ctx, stepPause) // the loop checks ctx
	}
	return ctx.Err()
}
