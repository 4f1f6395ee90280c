package state

import (
	"slices"

	"muster/feature/messaging/message/state/messagepb"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/log"
)

// trim removes the oldest messages from all archives and offline queues.
func trim(tx *fsm.Tx, body *messagepb.Trim) error {
	if tx.Version() >= log.OwnedContent && len(body.ForgetLinks) > 0 {
		forgetLinks(tx, body.ForgetLinks)
		return nil
	}
	if tx.Version() >= compliance.GuardSince && len(body.Delivered) > 0 {
		trimDelivered(tx, body.Delivered[:min(len(body.Delivered), MaxSweep)])
		return nil
	}
	body.Before = min(body.Before, compliance.ExportCursor(tx).Limit())
	old, more := firstKeys(Messages.Range(tx).Before(body.Before), min(body.Most, MaxSweep))
	for _, n := range old {
		row := Messages.Value(tx, n)
		if row.KeepSent {
			unfile(tx, row.From, row.To, n)
		}
		if row.KeepReceived {
			unfile(tx, row.To, row.From, n)
		}
		if in := queueOf(tx, row.To); slices.Contains(in.numbers, n) {
			in.numbers, in.only = without(in.numbers, n), without(in.only, n)
			in.save(tx, row.To)
		}
		discard(tx, n, row)
	}
	tx.SetResult(moreResult(more))
	return nil
}

func trimDelivered(tx *fsm.Tx, numbers []uint64) {
	limit := compliance.ExportCursor(tx).Limit()
	for _, n := range numbers {
		row, ok := Messages.Get(tx, n)
		if n < limit && ok && !slices.Contains(queueOf(tx, row.To).numbers, n) {
			elsewhere := row.To
			if row.KeepReceived {
				elsewhere = "" // the recipient's copy ends too
			}
			unarchive(tx, n, row)
			noteErasedLinks(tx, row.From, elsewhere, row.Time, row.Xml)
		}
	}
}

func moreResult(more bool) []byte {
	if more {
		return []byte{1}
	}
	return []byte{0}
}

func without(numbers []uint64, n uint64) []uint64 {
	return slices.DeleteFunc(numbers, func(have uint64) bool { return have == n })
}

// purge removes one owner's old messages. What is in the other's archive or offline queue stays there.
// The offline queue goes first: a row must not vanish that it refers to.
func purge(tx *fsm.Tx, body *messagepb.Purge) error {
	if !body.KeepQueue || tx.Version() < 5 {
		takeFrom(tx, body.Owner, slices.DeleteFunc(Queue(tx, body.Owner), func(n uint64) bool { return n >= body.Before }))
	}
	keys, more := firstKeys(archives.Range(tx, body.Owner).Before(archiveKey{body.Owner, body.Before}), min(body.Most, MaxSweep))
	for _, key := range keys {
		leave(tx, body.Owner, key.Number, body.KeepFiles)
	}
	if !more {
		journal(tx, &messagepb.EditRow{Owner: body.Owner, Before: body.Before, Final: body.Final && tx.Version() >= user.SinceAccountIDs})
	}
	tx.SetResult(moreResult(more))
	return nil
}

// leave takes a message out of an owner's archive.
func leave(tx *fsm.Tx, owner string, n uint64, keepFiles bool) {
	row, ok := Messages.Get(tx, n)
	if !ok {
		return
	}
	if row.From == owner {
		unfile(tx, owner, row.To, n)
		row.KeepSent = false
	}
	if row.To == owner {
		unfile(tx, owner, row.From, n)
		row.KeepReceived = false
	}
	in := queueOf(tx, row.To)
	waits, archived := slices.Contains(in.numbers, n), row.KeepSent || row.KeepReceived
	if !archived && !keepFiles {
		noteErasedLinks(tx, row.From, row.To, row.Time, row.Xml)
	}
	if !waits && !archived {
		discard(tx, n, row)
		return
	}
	Messages.Put(tx, n, row)
	if waits && !archived && !slices.Contains(in.only, n) {
		in.only = append(in.only, n)
		slices.Sort(in.only)
		in.save(tx, row.To)
	}
}
