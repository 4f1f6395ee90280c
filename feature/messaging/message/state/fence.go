package state

import (
	"time"

	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/log"
)

// A node checks a message's accounts against its control log, which may lag. A fence makes the message log refuse
// messages that were checked before a JID was released. It is set before the previous holder's last messages are moved
// or purged, and before the next holder's first one (docs/adr/0018-reused-jids.md).
var fences = fsm.NewTable("message.fences").Since(user.SinceHandover) // user.ReleaseKey → Fence

// Check records the control state on which a Put is based.
type Check struct {
	Index  uint64 // of the control log; 0: the message passes all fences
	fences []*messagepb.Fence
}

// CheckAccounts returns the Check for a message from or to local accounts, which the caller has seen to exist.
func CheckAccounts(control fsm.Reader, names ...string) Check {
	c := Check{Index: control.Index()}
	for _, name := range names {
		if !user.Exists(control, name) {
			c.Index = min(c.Index, user.ReleaseOf(control, name).Index-1) // wraps around if there was no release
		}
		c.fences = append(c.fences, ForPresentHolder(control, name).fences...)
	}
	return c
}

// ForPresentHolder returns the Check for a message that is never refused, and never purged with a JID's previous holder.
func ForPresentHolder(control fsm.Reader, name string) (c Check) {
	if !user.Purging(control, name) {
		return c
	}
	return Check{fences: []*messagepb.Fence{{Name: name, Index: user.ReleaseOf(control, name).Index}}}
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
	b, ok := r.Get(fences, user.ReleaseKey(name))
	if !ok {
		return nil
	}
	row := new(messagepb.Fence)
	fsm.Decode(fences, b, row)
	return row
}

func refuses(tx *fsm.Tx, f *messagepb.Fence, checked uint64) bool {
	return checked < f.GetIndex() && tx.Time().Sub(time.Unix(0, f.Time)) < user.MaxReleaseLag
}

func applyFence(tx *fsm.Tx, e *log.Entry) error {
	var body messagepb.Fence
	if err := e.Unmarshal(&body); err != nil {
		return err
	}
	setFence(tx, &body)
	return nil
}

func setFence(tx *fsm.Tx, f *messagepb.Fence) {
	if old := fenceOf(tx, f.Name); old.GetIndex() != f.Index && !refuses(tx, old, f.Index) {
		tx.Save(fences, user.ReleaseKey(f.Name), &messagepb.Fence{Index: f.Index, Number: tx.Number(), Time: tx.Time().UnixNano()})
	}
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
	if body.Checked != 0 && (refuses(tx, fenceOf(tx, body.To), body.Checked) || refuses(tx, fenceOf(tx, body.From), body.Checked)) {
		return user.ErrReleased("message.put", body.To)
	}
	return nil
}
