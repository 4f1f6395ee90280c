package user

import (
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/user/userpb"
	"muster/internal/fault"
	"muster/log"
)

// An account's messages are in the message log, so a rename stays pending until that log's leader has moved them. From
// cluster version 7, a JID can have several pending renames, such as an eviction and then a rename to it. A rename is
// due when it is the first of both its JIDs.

// RenameTable lists the pending renames, each under its old and its new JID.
var RenameTable = fsm.NewTable[string, *userpb.Rename]("user.renames", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceRename)

// Rename is a pending rename.
type Rename struct {
	From, To string    // old and new bare JID
	Index    uint64    // of the log entry that queued it
	Time     time.Time // when it became due
	Contacts []string  // if the renamed user belongs to a peer cluster, the local users who may have the old JID in their rosters or archives; otherwise empty

	MessageIndex uint64 // for RenamedEntry: the message log's index after the messages were moved
}

// SetsAside reports whether the rename is from or to an alias or a placeholder.
func (r Rename) SetsAside() bool { return IsStandIn(r.From) || IsStandIn(r.To) }

// RenamedEntry returns the log entry that marks a rename as complete. Propose it once the messages have been moved.
func RenamedEntry(r Rename) *log.Entry {
	return log.New(log.UserRenamed, &userpb.Rename{From: r.From, To: r.To, Index: r.Index, MessageIndex: r.MessageIndex})
}

// PendingRename returns the first pending rename from or to a JID.
func PendingRename(r fsm.Reader, name string) (Rename, bool) {
	all := pendingOf(r, name)
	if len(all) == 0 {
		return Rename{}, false
	}
	return decodeRename(all[0]), true
}

// Vacating reports whether the messages that name a JID are still to be moved to another.
func Vacating(r fsm.Reader, name string) bool {
	return slices.ContainsFunc(pendingOf(r, name), func(p *userpb.Rename) bool { return p.From == name })
}

// Destination returns the JID or alias that the stored messages which name a JID will have after all pending renames.
func Destination(r fsm.Reader, name string) string {
	for queue := pendingOf(r, name); len(queue) > 0; {
		p := queue[0]
		if queue = queue[1:]; p.From == name {
			name, queue = p.To, pendingOf(r, p.To)
			queue = queue[1+slices.IndexFunc(queue, func(q *userpb.Rename) bool { return q.Index == p.Index && q.From == p.From }):]
		}
	}
	return name
}

// PendingRenames returns the renames that are due, oldest first.
func PendingRenames(r fsm.Reader) (all []Rename) {
	for name, row := range RenameTable.All(r) {
		if row.From == name && isDue(r, row) {
			all = append(all, decodeRename(row))
		}
	}
	slices.SortStableFunc(all, func(a, b Rename) int { return a.Time.Compare(b.Time) })
	return all
}

func decodeRename(row *userpb.Rename) Rename {
	return Rename{From: row.From, To: row.To, Index: row.Index, Time: time.Unix(0, row.Time).UTC(), Contacts: row.Contacts}
}

func pendingOf(r fsm.Reader, name string) []*userpb.Rename {
	first, ok := RenameTable.Get(r, name)
	if !ok {
		return nil
	}
	later := first.Later
	first.Later = nil
	return append([]*userpb.Rename{first}, later...)
}

func savePending(tx *fsm.Tx, name string, all []*userpb.Rename) {
	if len(all) == 0 {
		RenameTable.Delete(tx, name)
		return
	}
	all[0].Later = all[1:]
	RenameTable.Put(tx, name, all[0])
	all[0].Later = nil
}

func isDue(r fsm.Reader, p *userpb.Rename) bool {
	first := func(name string) bool {
		all := pendingOf(r, name)
		return len(all) > 0 && all[0].Index == p.Index && all[0].From == p.From && all[0].To == p.To
	}
	return first(p.From) && first(p.To)
}

// queueRename releases a JID and queues the rename of its messages. Messages that await a purge do so under the new JID.
func queueRename(tx *fsm.Tx, from, to string, contacts []string) {
	p := &userpb.Rename{From: from, To: to, Index: tx.Index(), Time: tx.Time().UnixNano(), Contacts: contacts}
	for _, name := range []string{from, to} {
		savePending(tx, name, append(pendingOf(tx, name), p))
	}
	moveTombstone(tx, from, to)
	release(tx, from)
}

func renamed(tx *fsm.Tx, body *userpb.Rename) error {
	all := pendingOf(tx, body.From)
	if len(all) == 0 || all[0].Index != body.Index {
		return nil
	}
	p, released := all[0], body.Index
	if tx.Version() >= SinceAccountIDs {
		if p.From != body.From || body.To != "" && p.To != body.To || !isDue(tx, p) {
			return nil
		}
		released = ReleaseOf(tx, p.From).Index
		recordRenamedMessages(tx, p.From, p.To)
	}
	for _, name := range []string{p.From, p.To} {
		savePending(tx, name, pendingOf(tx, name)[1:])
	}
	settleRelease(tx, p.From, released, body.MessageIndex)
	startNext(tx, p.From)
	startNext(tx, p.To)
	return nil
}

// startNext dates a JID's first pending rename if it is due. The message log ignores the steps of older renames.
func startNext(tx *fsm.Tx, name string) {
	first := pendingOf(tx, name)
	if len(first) == 0 || !isDue(tx, first[0]) {
		return
	}
	for _, name := range []string{first[0].From, first[0].To} {
		all := pendingOf(tx, name)
		all[0].Time = tx.Time().UnixNano()
		savePending(tx, name, all)
	}
}

// MessagesSettled reports whether a JID is free of unfinished work on its stored messages. Such work results from a
// rename, an account deletion or a move between clusters. A user can be renamed only if both the old and the new JID
// are free.
func MessagesSettled(r fsm.Reader, name string) bool {
	return !RenameTable.Has(r, name) && !TombstoneTable.Has(r, name) && !ClosingTable.Has(r, name) && !MoveTable.Has(r, name)
}

func checkNotRenaming(r fsm.Reader, op, name string) error {
	if p, ok := PendingRename(r, name); ok {
		return fault.New(fault.Unavailable, op, name, "the messages of "+p.From+" are still being moved to "+p.To+"; try again shortly")
	}
	return nil
}
