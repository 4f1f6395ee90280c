package state

import (
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// A rename rewrites messages one by one, each with all its references, so every state in between is consistent.
// Numbers, times and archive IDs stay the same.

var renames = fsm.NewTable[string, *messagepb.RenameRow]("message.renames", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(user.SinceRename) // one row

const renamesKey = "last"

// renameBytes bounds the stanzas that one entry rewrites, beside MaxSweep.
const renameBytes = 2 << 20

// RenameEntry rewrites the next messages of a pending rename, newest first: the offline queue and archive of the user
// if owner is the old JID, and otherwise the owner's archived messages with the user. More decodes the result.
// Renames must be worked off oldest first. An entry of an older one is ignored, because its JIDs may have new holders.
func RenameEntry(r user.Rename, owner string) *log.Entry {
	return log.New(log.MessageRename, renameBody(r, owner))
}

// RenameQueuedEntry rewrites up to MaxSweep queued messages, to which no archive may lead. It requires cluster version 7.
// If More is true for the result, repeat it.
func RenameQueuedEntry(r user.Rename, numbers []uint64) *log.Entry {
	body := renameBody(r, r.To)
	body.Queued = numbers
	return log.New(log.MessageRename, body)
}

// FinishRenameEntry makes the log ignore all further entries of a rename. It requires cluster version 7.
func FinishRenameEntry(r user.Rename) *log.Entry {
	body := renameBody(r, r.To)
	body.Finish = true
	return log.New(log.MessageRename, body)
}

func renameBody(r user.Rename, owner string) *messagepb.Rename {
	return &messagepb.Rename{From: r.From, To: r.To, Owner: owner, Time: r.Time.UnixNano(), Index: r.Index}
}

// Rewritten returns a number that changes whenever a rename rewrites messages, for caches of their JIDs.
func Rewritten(r fsm.Reader) uint64 { return renames.Value(r, renamesKey).Index }

// Correspondents returns the JIDs with which an owner has archived messages. It costs one lookup for each.
func Correspondents(r fsm.Reader, owner string) (all []string) {
	all = slices.Collect(names(storedWith.Range(r, owner), len(owner)+1, nil))
	return slices.AppendSeq(all, names(storedPastWith.Range(r, owner), len(owner)+1, nil))
}

// HasWith reports whether an owner has archived messages with a JID.
func HasWith(r fsm.Reader, owner, other string) bool {
	return !withTable.Range(r, owner, other).Empty() || !pastWith.Range(r, owner, other).Empty()
}

// rewriter is one entry of a rename.
type rewriter struct {
	tx       *fsm.Tx
	from, to string
	tagging  Tagging
	rows     int
	bytes    int
	moved    []uint64 // messages whose recipient was renamed
}

func (w *rewriter) full() bool { return w.rows >= MaxSweep || w.bytes >= renameBytes }

func rename(tx *fsm.Tx, body *messagepb.Rename) error {
	if body.From == "" || body.To == "" || body.Owner == "" || body.From == body.To || slices.Contains([]byte(body.From+body.To+body.Owner), 0) {
		return fault.New(fault.BadRequest, "message.rename", body.From, "a rename requires two different JIDs and an owner")
	}
	last := renames.Value(tx, renamesKey)
	if body.Time > last.Time {
		last.Finished = nil
	}
	hash := xxhash.Sum64String(fmt.Sprint(body.From, " ", body.To, " ", body.Index))
	if body.Time < last.Time || slices.Contains(last.Finished, hash) {
		tx.SetResult(moreResult(false))
		return nil
	}
	w := &rewriter{tx: tx, from: body.From, to: body.To}
	if tx.Version() >= user.SinceHandover {
		w.tagging = Tagging{body.Tag, body.TagDomains}
	}
	switch evicts := tx.Version() >= user.SinceAccountIDs; {
	case evicts && body.Finish:
		last.Finished = append(last.Finished, hash)
		renameTransfers(tx, body.From, body.To)
	case evicts && len(body.Queued) > 0:
		w.rewriteQueued(body.Queued)
	default:
		w.rewriteNext(body.Owner)
	}
	last.Time = body.Time
	if w.rows > 0 {
		last.Index = tx.Index()
	}
	renames.Put(tx, renamesKey, last)
	if body.Owner == body.From && !w.full() {
		journal(tx, &messagepb.EditRow{Owner: body.From, RenamedTo: body.To, Tag: w.tagging.Tag, TagDomains: w.tagging.Domains})
	}
	tx.SetResult(moreResult(w.full()))
	return nil
}

func (w *rewriter) rewriteNext(owner string) {
	index, pastIndex := storedWith.Range(w.tx, owner, w.from), storedPastWith.Range(w.tx, owner, w.from)
	if owner == w.from {
		index, pastIndex = storedArchives.Range(w.tx, owner), storedPast.Range(w.tx, owner)
		for _, n := range Queue(w.tx, owner) { // oldest first, the order of delivery
			if !w.full() {
				w.rewrite(n)
			}
		}
	}
	for key := range index.Backward().Keys() {
		if w.full() {
			break
		}
		w.rewrite(numberOf(key))
	}
	for key := range pastIndex.Backward().Keys() {
		if w.full() {
			break
		}
		w.rewritePast(owner, placeOf(key))
	}
	w.moveQueued()
}

func (w *rewriter) rewriteQueued(numbers []uint64) {
	for _, n := range numbers[:min(len(numbers), MaxSweep)] {
		if m, _ := ByNumber(w.tx, n); m.From == w.from && !w.full() {
			w.rewrite(n)
		}
	}
	w.moveQueued()
}

func (w *rewriter) rewrite(n uint64) {
	tx := w.tx
	row, ok := Messages.Get(tx, n)
	if !ok {
		return
	}
	w.rows, w.bytes = w.rows+1, w.bytes+len(row.Xml)
	if row.KeepSent {
		unfile(tx, row.From, row.To, n)
	}
	if row.KeepReceived {
		unfile(tx, row.To, row.From, n)
	}
	if row.From == w.from {
		discard(tx, n, row) // for its origin-id, which must not suppress a message of the JID's next holder
		row.From, row.Origin, row.Xml = w.to, 0, w.tagging.apply(row.Xml, row.To)
		if tx.Version() >= user.SinceAccountIDs {
			row.Checked = 0 // it concerned the old JID
		}
		if row.To == w.to { // to an earlier holder of the new JID: Message.ID now takes the owner for the recipient
			row.RecipientId = row.SenderId
		}
	}
	if row.To == w.from {
		row.To, w.moved = w.to, append(w.moved, n)
	}
	row.Xml = user.RenameInStanza(row.Xml, w.from, w.to)
	Messages.Put(tx, n, row)
	m := markOf(tx, row.Xml)
	refile := func(owner, other string, d Direction) { // not Insert: the rows may exist in the store
		archives.Put(tx, archiveKey{owner, n}, m.after(d))
		withTable.Put(tx, withKey{owner, other, n}, m)
	}
	if row.KeepSent {
		refile(row.From, row.To, Sent)
	}
	if row.KeepReceived {
		refile(row.To, row.From, Received)
	}
}

// moveQueued moves the rewritten messages that are in the offline queue.
func (w *rewriter) moveQueued() {
	if len(w.moved) == 0 {
		return
	}
	from, to := queueOf(w.tx, w.from), queueOf(w.tx, w.to)
	move := func(from, to *[]uint64) {
		for _, n := range w.moved {
			if i, ok := slices.BinarySearch(*from, n); ok {
				*from, *to = slices.Delete(*from, i, i+1), append(*to, n)
			}
		}
		slices.Sort(*to)
	}
	move(&from.numbers, &to.numbers)
	move(&from.only, &to.only)
	from.save(w.tx, w.from)
	to.save(w.tx, w.to)
}

// rewritePast rewrites an imported message, of which each archive has its own copy.
func (w *rewriter) rewritePast(owner string, at place) {
	tx := w.tx
	row, ok := PastMessages.Get(tx, pastKey{owner, at})
	if !ok {
		return
	}
	w.rows, w.bytes = w.rows+1, w.bytes+len(row.Xml)
	PastMessages.Delete(tx, pastKey{owner, at})
	pastWith.Delete(tx, pastWithKey{owner, row.Other, at})
	pastIDs.Delete(tx, pastIDKey{owner, row.Id})
	sender, recipient := row.Other, owner
	if row.Sent {
		sender, recipient = recipient, sender
	}
	if sender == w.from {
		row.Xml = w.tagging.apply(row.Xml, recipient)
	}
	owner, row.Other = user.RenameJID(owner, w.from, w.to), user.RenameJID(row.Other, w.from, w.to)
	row.Xml = user.RenameInStanza(row.Xml, w.from, w.to)
	PastMessages.Put(tx, pastKey{owner, at}, row)
	noteImport(tx, owner)
	pastWith.Add(tx, pastWithKey{owner, row.Other, at})
	pastIDs.Put(tx, pastIDKey{owner, row.Id}, at)
	pastTimes.Put(tx, at, owner)
}
