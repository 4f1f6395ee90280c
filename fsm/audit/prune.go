package audit

import (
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
	count.Notes -= uint64(Table.Range(tx).Limit(int(min(maxPruned, count.Notes-most))).Delete(tx))
}

// pruneSeparately limits refusals and other entries separately, so that a refusal never deletes another kind of entry.
// Refusals from before cluster version 7 are not indexed, and count as other entries.
func pruneSeparately(tx *fsm.Tx, count *auditpb.CountRow, most uint64) {
	if count.Notes-count.Refusals > most {
		removed := 0
		for number := range Table.Range(tx).From(count.PrunedOther).Keys() {
			count.PrunedOther = number
			if !refusalTable.Has(tx, number) {
				if retain(tx, number) {
					count.PrunedOther++
				} else {
					remove(tx, number)
				}
				count.Notes--
				removed++
			}
			if removed >= maxPruned || count.Notes-count.Refusals <= most {
				break
			}
		}
	}
	excess := func() bool { return count.Notes > most && count.Refusals > most/refusalShare }
	if excess() {
		for number := range refusalTable.Range(tx).From(count.PrunedRefusal).Limit(maxPruned).Keys() {
			count.PrunedRefusal = number
			if retain(tx, number) {
				count.PrunedRefusal++
			} else {
				remove(tx, number)
				refusalTable.Delete(tx, number)
			}
			count.Notes, count.Refusals = count.Notes-1, count.Refusals-1
			if !excess() {
				break
			}
		}
	}
}
