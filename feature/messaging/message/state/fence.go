package state

import (
	"slices"
	"time"

	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

// A node checks a message's accounts against its control log, which may lag. A fence makes the message log refuse
// messages that were checked before a JID was released. It is set before the previous holder's last messages are moved
// or purged, and before the next holder's first one (docs/adr/0018-reused-jids.md).
var fences = fsm.NewTable[[]byte, *messagepb.Fence]("message.fences", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(user.SinceHandover) // by user.ReleaseKey

// barrierKey holds the highest index of any fence, from cluster version 7. A message that was checked later needs no lookup.
var barrierKey = []byte("barrier")

// Check records the control state on which a Put is based.
type Check struct {
	Index  uint64 // of the control log; 0: the message passes all fences
	fences []*messagepb.Fence
}

// CheckAccounts returns the Check for a message from or to bare JIDs. The caller has seen the local ones to exist.
// The log refuses the message while one of them still names an earlier account.
func CheckAccounts(control fsm.Reader, names ...string) Check {
	c := Check{Index: control.Index()}
	for _, name := range names {
		released := user.ReleaseOf(control, name).Index
		if released == 0 {
			continue
		}
		fence := &messagepb.Fence{Name: name, Index: released}
		j, _ := jid.Parse(name)
		switch {
		case !user.Exists(control, name) && user.IsLocal(control, j):
			c.Index = min(c.Index, released-1)
		case user.Vacating(control, name):
			c.Index, c.fences = min(c.Index, released-1), append(c.fences, fence)
		case user.Purging(control, name) && user.IsLocal(control, j): // keeps the message out of the purge
			c.fences = append(c.fences, fence)
		}
	}
	return c
}

// FenceEntry sets a JID's fence to the control log index of its release. It is idempotent.
func FenceEntry(name string, index uint64) *log.Entry {
	e := log.New(log.MessageFence, &messagepb.Fence{Name: name, Index: index})
	e.Idempotent = true
	return e
}

// Fenced reports whether the fence for a release is set.
func Fenced(r fsm.Reader, name string, index uint64) bool {
	return fenceOf(r, name).GetIndex() == index
}

// fenceOf returns nil if a JID has no fence.
func fenceOf(r fsm.Reader, name string) *messagepb.Fence {
	if row, ok := fences.Get(r, user.ReleaseKey(name)); ok {
		return row
	}
	return nil
}

func refuses(tx *fsm.Tx, f *messagepb.Fence, checked uint64) bool {
	return checked < f.GetIndex() && tx.Time().Sub(time.Unix(0, f.Time)) < user.MaxReleaseLag
}

func applyFence(tx *fsm.Tx, body *messagepb.Fence) error {
	setFence(tx, body)
	return nil
}

func setFence(tx *fsm.Tx, f *messagepb.Fence) {
	if old := fenceOf(tx, f.Name); old.GetIndex() != f.Index && !refuses(tx, old, f.Index) {
		fences.Put(tx, user.ReleaseKey(f.Name), &messagepb.Fence{Index: f.Index, Number: tx.Number(), Time: tx.Time().UnixNano()})
	}
	if tx.Version() >= user.SinceAccountIDs && f.Index > barrier(tx) {
		fences.Put(tx, barrierKey, &messagepb.Fence{Index: f.Index})
	}
}

// barrier returns the highest index of any fence. The first call stores it.
func barrier(tx *fsm.Tx) uint64 {
	highest, ok := fences.Get(tx, barrierKey)
	if !ok {
		for f := range fences.Values(tx) {
			highest.Index = max(highest.Index, f.Index)
		}
		fences.Put(tx, barrierKey, highest)
	}
	return highest.Index
}

// passFences sets the fences that a message carries, and fails if its sender's or its recipient's fence refuses it.
func passFences(tx *fsm.Tx, body *messagepb.Put) error {
	if tx.Version() < user.SinceHandover {
		body.Checked = 0
		return nil
	}
	for _, f := range body.Fences {
		setFence(tx, f)
	}
	evicts := tx.Version() >= user.SinceAccountIDs
	if body.Checked == 0 || evicts && body.Checked >= barrier(tx) {
		return nil
	}
	carried := evicts && slices.ContainsFunc(body.Fences, func(f *messagepb.Fence) bool { return body.Checked < f.Index }) // an eviction can outlast user.MaxReleaseLag
	if carried || refuses(tx, fenceOf(tx, body.To), body.Checked) || refuses(tx, fenceOf(tx, body.From), body.Checked) {
		return user.ErrReleased("message.put", body.To)
	}
	return nil
}
