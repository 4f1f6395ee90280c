package state

import (
	"slices"
	"time"

	"muster/feature/records/reports/state/reportspb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// Limits of reports that are kept. Older ones make room.
const (
	MaxKept      = 200
	MaxKeptBytes = 64 << 20
	maxName      = 100 // bytes of an id, and of a kind
)

var (
	kept     = fsm.NewTable[string, *reportspb.Kept]("reports.kept", fsm.Naming(fsm.AfterPeriod, fsm.Confidential)) // by ID
	contents = fsm.NewTable[string, []byte]("reports.contents", fsm.Naming(fsm.AfterPeriod, fsm.Confidential))      // ID → packed report
)

// Kept is a stored report without its content.
type Kept struct {
	ID, Kind, By string
	Rows         int
	Time         time.Time
	Size         uint64
}

// KeepEntry stores a report, whose content package internal/format/report packed.
func KeepEntry(id, kind, by string, rows int, content []byte) *log.Entry {
	return log.New(log.ReportSave, &reportspb.Keep{Id: id, Kind: kind, By: fsm.Text(by), Rows: uint32(rows), Content: content})
}

// DropEntry forgets a stored report.
func DropEntry(id string) *log.Entry {
	return log.New(log.ReportDrop, &reportspb.Drop{Id: fsm.Text(id)})
}

// AllKept returns the stored reports, the latest first.
func AllKept(r fsm.Reader) (all []Kept) {
	for k, row := range kept.All(r) {
		all = append(all, Kept{k, row.Kind, row.By, int(row.Rows), time.Unix(0, row.Time).UTC(), row.Size})
	}
	slices.SortStableFunc(all, func(a, b Kept) int { return b.Time.Compare(a.Time) })
	return all
}

// Content returns a stored report as it was packed.
func Content(r fsm.Reader, id string) ([]byte, bool) { return contents.Get(r, id) }

func keep(tx *fsm.Tx, body *reportspb.Keep) error {
	if kept.Has(tx, body.Id) {
		return fault.New(fault.Conflict, "report.keep", body.Id, "there is a report of this name already")
	}
	if body.Id == "" || len(body.Id) > maxName || len(body.Kind) > maxName || len(body.Content) == 0 {
		return fault.New(fault.BadRequest, "report.keep", body.Id, "a report has a name and a content")
	}
	kept.Put(tx, body.Id, &reportspb.Kept{Kind: body.Kind, By: body.By, Rows: body.Rows, Time: tx.Time().UnixNano(), Size: uint64(len(body.Content))})
	contents.Put(tx, body.Id, body.Content)
	var bytes uint64
	for i, k := range AllKept(tx) {
		if bytes += k.Size; i > 0 && (i >= MaxKept || bytes > MaxKeptBytes) {
			remove(tx, k.ID)
		}
	}
	return nil
}

func drop(tx *fsm.Tx, body *reportspb.Drop) error {
	if !kept.Has(tx, body.Id) {
		return fault.New(fault.NotFound, "report.drop", body.Id, "there is no such report")
	}
	remove(tx, body.Id)
	return nil
}

func remove(tx *fsm.Tx, id string) {
	kept.Delete(tx, id)
	contents.Delete(tx, id)
}
