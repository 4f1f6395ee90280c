package rooms

import (
	"context"
	"slices"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/preserve"
	"muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/log"
	"muster/router"
)

// A room's row and its messages are in different logs, so they cannot be deleted atomically. The row goes first.
// After a crash between the two steps, state.Ended has the messages of a persistent room deleted (ownerless.go), and every
// path that creates a room deletes leftover messages beforehand.

// emptied destroys a temporary room that has no occupants, and none that may resume.
func (r *room) emptied(c *router.Ctx) {
	if len(r.occupants) > 0 || len(r.lapsed) > 0 || r.writing > 0 || r.ending || !r.row && r.founder.IsZero() || r.row && r.config.Persistent {
		return
	}
	r.destroyRow(c, func(c *router.Ctx, err error) {
		if err == nil {
			r.forget(c, true)
		}
	})
}

// destroyRow deletes the room from the control log. It waits for writes in flight, which would otherwise reach the next room of this name.
func (r *room) destroyRow(c *router.Ctx, done func(c *router.Ctx, err error), audit ...*log.Entry) {
	if !r.row && r.writing+r.recording == 0 && len(r.extensionRows(c)) == 0 {
		done(c, nil)
		return
	}
	r.held++ // requests see either the old room or none
	r.ending = true
	r.afterWrites = func(c *router.Ctx) {
		c.Propose(func(c *router.Ctx, res fsm.Result) {
			if fault.Is(res.Err, fault.NotFound) {
				res.Err = nil
			}
			r.row, r.ending = r.row && res.Err != nil, false
			done(c, res.Err)
			r.release(c)
		}, slices.Concat([]*log.Entry{state.DestroyEntry(r.jid)}, r.extensionRows(c), audit)...)
	}
	r.written(c)
}

// extensionRows returns the entries that delete what extensions have stored of the room.
func (r *room) extensionRows(c *router.Ctx) (entries []*log.Entry) {
	for _, x := range r.f.extensions {
		if x.Destroy != nil {
			entries = append(entries, x.Destroy(c, r.public())...)
		}
	}
	return entries
}

// written runs afterWrites once no write is in flight.
func (r *room) written(c *router.Ctx) {
	if next := r.afterWrites; next != nil && r.writing+r.recording == 0 {
		r.afterWrites = nil
		next(c)
	}
}

// forget resets the actor of a destroyed room and starts deleting the messages. Their files end too, unless keepFiles is set.
func (r *room) forget(c *router.Ctx, keepFiles bool) {
	r.config, r.founder, r.subject, r.locked = nil, jid.JID{}, state.Subject{}, false
	r.lapsed = nil
	r.invitations, r.relayed, r.dropped, r.listed, r.moved = nil, nil, nil, "", time.Time{}
	r.attendance.waiting, r.lastHistory = nil, historyCache{}
	r.departed, r.uncopied, r.kicks, r.reserved = nil, nil, nil, nil
	r.restartNumbering()
	r.delivered, r.latest = max(r.delivered, message.Last(c.Messages())), 0 // queued messages are not for the next occupants
	for number, done := range r.due {
		delete(r.due, number)
		done()
	}
	r.load(c)
	r.purge(c, r.delivered+1, keepFiles, func(*router.Ctx, error) {}) // repeated before the name is used again
}

// whenClean runs a request that may create the room, once no message of a predecessor is left.
func (r *room) whenClean(c *router.Ctx, run func(c *router.Ctx, err error)) {
	if !r.exists() {
		r.load(c) // an administrator may just have created it
	}
	if r.exists() {
		run(c, nil)
		return
	}
	_, last, _ := message.Ends(c.Messages(), r.jid.String())
	if !message.MayHaveMessages(c.Messages(), r.jid.String()) {
		run(c, nil)
		return
	}
	r.held++
	r.delivered = max(r.delivered, last.Number)
	keepFiles := state.EndedAt(c.State(), r.jid) == 0 // a temporary room may merely have become empty
	r.purge(c, message.Last(c.Messages())+1, keepFiles, func(c *router.Ctx, err error) {
		run(c, err)
		r.release(c)
	})
}

// purge deletes the room's messages below a number.
func (r *room) purge(c *router.Ctx, before uint64, keepFiles bool, done func(c *router.Ctx, err error)) {
	if compliance.NewGuard(c.State(), c.Messages(), time.Now()).Keeps(compliance.Item{}, compliance.Removal) == compliance.Deletable {
		r.sweep(c, before, keepFiles, false, done)
		return
	}
	c.Async(func(ctx context.Context) error { return preserve.Archive(ctx, r.f.r, r.jid.String()) }, func(c *router.Ctx, err error) {
		if err != nil {
			done(c, err)
			return
		}
		r.sweep(c, before, keepFiles, false, done)
	})
}

// sweep deletes the messages that were sent here, and then the imported ones.
func (r *room) sweep(c *router.Ctx, before uint64, keepFiles, imported bool, done func(c *router.Ctx, err error)) {
	if !message.MayHaveMessages(c.Messages(), r.jid.String()) {
		done(c, nil)
		return
	}
	entry := message.PurgeEntry(r.jid.String(), before, keepFiles)
	if imported {
		entry = message.PurgePastEntry(r.jid.String(), before, time.Time{})
	}
	c.ProposeMessage(func(c *router.Ctx, res fsm.Result) {
		if res.Err == nil && message.More(res.Value) {
			r.sweep(c, before, keepFiles, imported, done)
			return
		}
		if res.Err == nil && !imported && message.HasPast(c.Messages(), r.jid.String()) {
			r.sweep(c, before, keepFiles, true, done)
			return
		}
		done(c, res.Err)
	}, entry)
}

// cleanTime bounds an administrator's wait for the deletion of a predecessor's messages.
const cleanTime = 30 * time.Second

// Create writes a new room for an administrator. Only the room's actor knows whether messages under that name are leftovers.
func (f *Feature) Create(ctx context.Context, ch state.Change) error {
	if message.MayHaveMessages(f.r.Messages(), ch.Room.String()) {
		wait, cancel := context.WithTimeout(ctx, cleanTime)
		defer cancel()
		if _, err := f.r.Call(wait, ch.Room, askClean, rpc.None{}); err != nil {
			return err
		}
	}
	ch.Create, ch.Limit = true, int(f.r.Live().Int(MaxPersistent))
	return f.r.Propose(ctx, state.SetEntry(ch))
}

// clean answers askClean.
func (f *Feature) clean(c *router.Ctx, _ rpc.None, reply func(rpc.None, error)) {
	f.in(c, func(c *router.Ctx, r *room) {
		r.whenClean(c, func(_ *router.Ctx, err error) { reply(rpc.None{}, err) })
	})
}
