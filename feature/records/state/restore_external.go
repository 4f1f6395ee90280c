package state

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"muster/feature/records/state/compliancepb"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/log"
)

// A restored cluster adopts what the external store knows and the backup lacks: legal holds, and the records that link to files or are to be journaled.

// externalSetting names the servers of the external store.
const externalSetting = "postgresql.servers"

// Keys of facts.
const (
	adoptionKey = "adoption"
	recordedKey = "recorded"
)

// adoptionRows has one row, at adoptionKey.
var adoptionRows = facts.As[string, *compliancepb.Adoption]()

// Adoption is the range of numbers whose records are still to be adopted.
type Adoption struct{ Next, End uint64 }

// AdoptionOf returns the progress of the adoption; false if the cluster was restored and has not adopted the holds yet.
func AdoptionOf(control fsm.Reader) (Adoption, bool) {
	row := adoptionRows.Value(control, adoptionKey)
	if row.Restored != restoredAt(control) {
		return Adoption{}, !HasGuard(control)
	}
	return Adoption{row.Next, row.End}, true
}

// AwaitsAdoption reports whether a restored cluster has yet to adopt holds or records from the external store.
func AwaitsAdoption(control fsm.Reader) bool {
	if a, begun := AdoptionOf(control); begun && a.Next >= a.End {
		return false
	}
	servers, _, _ := config.Effective(control, externalSetting, 0)
	return servers != ""
}

// AdoptionEntry stores the progress of the adoption, once the holds are adopted.
func AdoptionEntry(a Adoption) *log.Entry {
	return log.New(log.ComplianceFact, &compliancepb.Fact{Adoption: &compliancepb.Adoption{Next: a.Next, End: a.End}})
}

// RecordedEntry notes that the message log may have records, which handlers of the control log cannot see.
func RecordedEntry() *log.Entry {
	return log.New(log.ComplianceFact, &compliancepb.Fact{Recorded: true})
}

// RecordedNoted reports whether a RecordedEntry was applied.
func RecordedNoted(control fsm.Reader) bool { return facts.Has(control, recordedKey) }

// MayLinkFiles reports whether records or holds may protect files. A handler then leaves their deletion to a Guard.
func MayLinkFiles(tx *fsm.Tx) bool {
	return !HoldTable.Range(tx).Empty() || tx.Version() >= GuardSince && (RecordedNoted(tx) || Enabled.Get(tx, 0) || AwaitsAdoption(tx))
}

func storeFact(tx *fsm.Tx, body *compliancepb.Fact) error {
	if body.Recorded {
		facts.Put(tx, recordedKey, []byte{1})
	}
	if a := body.Adoption; a != nil {
		a.Restored = restoredAt(tx)
		adoptionRows.Put(tx, adoptionKey, a)
	}
	return nil
}

// Released reports whether the hold that was created with a name at a time has been released. A hold that is
// neither in effect nor released was lost in a restore.
func Released(control fsm.Reader, name string, created time.Time) bool {
	row, ok := released.Get(control, name)
	return ok && row.Time >= created.UnixNano()
}

// AdoptHoldEntry puts a hold of the external store in effect, or adds its JIDs to the hold with that name, unless it has been released.
// The limits of holds do not apply. Faults: BadRequest.
func AdoptHoldEntry(h Hold) *log.Entry {
	return log.New(log.HoldAdopt, &compliancepb.Hold{Name: fsm.Text(h.Name), Reason: fsm.Text(h.Reason), By: fsm.Text(h.By), Jids: h.JIDs, Time: h.Time.UnixNano()})
}

func adoptHold(tx *fsm.Tx, in *compliancepb.Hold) error {
	if !wellFormed(in) {
		return fault.New(fault.BadRequest, "compliance.adopt-hold", in.Name, "a legal hold requires a name and at least one user or room")
	}
	if Released(tx, in.Name, time.Unix(0, in.Time)) {
		return nil
	}
	row, exists := HoldTable.Get(tx, in.Name)
	if !exists {
		row.Name, row.Reason, row.By = in.Name, in.Reason, in.By
	}
	addJIDs(tx, row, in.Jids)
	row.Time, row.Revision, row.Secured = max(row.Time, in.Time), tx.Index(), false
	HoldTable.Put(tx, row.Name, row)
	return nil
}

// AdoptRecordEntry stores an exported record again under its own number, which no entry of this log has had. Faults: BadRequest.
func AdoptRecordEntry(r Record) *log.Entry {
	return log.New(log.RecordAdopt, &compliancepb.Adopted{Number: r.Number, Record: r.encode()})
}

// AdoptCopyEntry stores an exported record again under a new number, because this log may have given its own to another entry.
// The copy is Preserved, and its Archive identifies the original. A retry adds none. Faults: BadRequest.
func AdoptCopyEntry(r Record) *log.Entry {
	r.Archive, r.Preserved = cmp.Or(r.Archive, r.Number), true
	pb := r.encode()
	pb.Once = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, r.Position().micros()), r.Archive)
	return log.New(log.RecordAdopt, &compliancepb.Adopted{Record: pb})
}

func adoptRecord(tx *fsm.Tx, body *compliancepb.Adopted) error {
	if body.Record == nil || body.Number == 0 && len(body.Record.Once) == 0 || body.Number >= tx.Number() || slices.Contains(body.Record.Files, "") {
		return fault.New(fault.BadRequest, "compliance.adopt-record", "", "an adopted record requires an earlier number")
	}
	if body.Number == 0 {
		return insertOnce(tx, body.Record)
	}
	if Has(tx, body.Number) {
		return nil
	}
	noteAdoption(tx)
	return insertAt(tx, body.Number, body.Record)
}
