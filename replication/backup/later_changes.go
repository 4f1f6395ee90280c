package backup

import (
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/user"
	"muster/log"
)

// revocationsPerRecord bounds the records with which a restored control log repeats revocations.
const revocationsPerRecord = 500

// watchLaterChanges collects the revocations after the restored time, and lists them with the other changes that matter.
func (r *replayer) watchLaterChanges() {
	machine, jids, listed := r.states[controlLog].machine, user.RestoredJIDs{}, map[[2]string]bool{}
	last := map[string]string{} // by subject: the repeated change that was listed last, which a later one may reverse
	machine.OnApply(func(_ uint64, changes []fsm.Change) {
		if r.restored == nil {
			return
		}
		jids.Follow(machine, changes)
		var at time.Time
		for _, c := range changes {
			lost := machine.Revocation(fsm.History{Restored: r.restored, Later: machine, JID: jids.Of}, c)
			repeated := r.repeats && len(lost.Entries) > 0
			if repeated {
				r.revocations = append(r.revocations, lost.Entries...)
			}
			if len(lost.Entries) == 0 && r.machines.Undone != nil {
				lost.Subject, lost.Change = r.machines.Undone(r.restored, c)
			}
			if key := [2]string{lost.Subject, lost.Change}; lost.Change != "" && (!listed[key] || repeated && last[lost.Subject] != lost.Change) {
				if repeated {
					last[lost.Subject] = lost.Change
				}
				if listed[key] = true; at.IsZero() {
					at = proposedAt(r.record)
				}
				r.report.Undone = append(r.report.Undone, Undone{at, lost.Subject, lost.Change, repeated})
			}
		}
	})
}

// revocationRecords returns the records that repeat the revocations, in their original order.
func (b *unpacked) revocationRecords() [][]*log.Entry {
	return slices.Collect(slices.Chunk(b.revocations, revocationsPerRecord))
}
