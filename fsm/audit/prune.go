package audit

import (
	"encoding/binary"

	"muster/fsm"
	"muster/fsm/audit/auditpb"
)

// refusalShare is the fraction of audit.max_notes that refusals may occupy even if other entries fill the log.
const refusalShare = 10

// prune deletes the oldest entries, whatever their outcome. It applies before cluster version 7.
func prune(tx *fsm.Tx, count *auditpb.CountRow, most uint64) {
	if count.Notes <= most {
		return
	}
	removed := uint64(0)
	tx.Scan(Table, nil, nil, func(k, _ []byte) bool {
		tx.Delete(Table, k)
		removed++
		return removed < maxPruned && count.Notes-removed > most
	})
	count.Notes -= removed
}

// pruneSeparately limits refusals and other entries separately, so that a refusal never deletes another kind of entry.
// Refusals from before cluster version 7 are not indexed, and count as other entries.
func pruneSeparately(tx *fsm.Tx, count *auditpb.CountRow, most uint64) {
	if count.Notes-count.Refusals > most {
		removed := 0
		tx.Scan(Table, nil, key(count.PrunedOther), func(k, _ []byte) bool {
			count.PrunedOther = binary.BigEndian.Uint64(k)
			if _, refusal := tx.Get(refusalTable, k); !refusal {
				if retain(tx, k) {
					count.PrunedOther++
				} else {
					remove(tx, k)
				}
				count.Notes--
				removed++
			}
			return removed < maxPruned && count.Notes-count.Refusals > most
		})
	}
	excess := func() bool { return count.Notes > most && count.Refusals > most/refusalShare }
	if excess() {
		removed := 0
		tx.Scan(refusalTable, nil, key(count.PrunedRefusal), func(k, _ []byte) bool {
			count.PrunedRefusal = binary.BigEndian.Uint64(k)
			if retain(tx, k) {
				count.PrunedRefusal++
			} else {
				remove(tx, k)
				tx.Delete(refusalTable, k)
			}
			count.Notes, count.Refusals = count.Notes-1, count.Refusals-1
			removed++
			return removed < maxPruned && excess()
		})
	}
}
