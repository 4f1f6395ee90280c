package state

import (
	"encoding/binary"
	"slices"
	"strconv"
	"time"

	"muster/feature/records/state/compliancepb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// Statuses of an export request. The values are stored.
const (
	Pending  = "pending" // awaits a second approver
	Ready    = "ready"
	Rejected = "rejected"
	Exported = "exported" // downloaded completely at least once
)

// Limits of export requests.
const (
	maxExports  = 1000     // that are stored; the oldest is deleted first
	maxCriteria = 16 << 10 // bytes
)

// Export is a request to export records. Its criteria cannot be changed, so an approval covers exactly these.
type Export struct {
	ID        uint64
	Criteria  []byte // feature/compliance encodes them
	Format    string
	Reason    string
	Requester string
	Time      time.Time
	Status    string
	Decider   string // who approved or rejected it
	Decided   time.Time
	Records   int64  // in the last complete download
	Checksum  string // SHA-256 of its manifest
}

// RequestEntry creates an export request with the status Pending or Ready. RequestID decodes the result.
func RequestEntry(x Export) *log.Entry {
	return log.New(log.ComplianceExport, &compliancepb.Export{Criteria: x.Criteria, Format: x.Format, Reason: fsm.Text(x.Reason), Requester: fsm.Text(x.Requester), Status: x.Status})
}

// RequestID returns the ID of the request that a RequestEntry created.
func RequestID(value []byte) uint64 { return binary.BigEndian.Uint64(value) }

// DecideEntry sets a request to Ready or Rejected. Faults: NotFound, Conflict, Forbidden if the requester approves.
func DecideEntry(id uint64, status, by string) *log.Entry {
	return log.New(log.ComplianceExport, &compliancepb.Export{Id: id, Status: status, Decider: fsm.Text(by)})
}

// ExportedEntry notes a complete download.
func ExportedEntry(id uint64, records int64, checksum string) *log.Entry {
	return log.New(log.ComplianceExport, &compliancepb.Export{Id: id, Status: Exported, Records: records, Checksum: checksum})
}

// Exports returns the requests, newest first.
func Exports(control fsm.Reader) (all []Export) {
	for x := range exports.Range(control).Backward().Values() {
		all = append(all, exportOf(x))
	}
	return all
}

// ExportByID returns a request.
func ExportByID(control fsm.Reader, id uint64) (Export, bool) {
	x, ok := exports.Get(control, id)
	return exportOf(x), ok
}

func exportOf(x *compliancepb.Export) Export {
	return Export{x.Id, x.Criteria, x.Format, x.Reason, x.Requester, timeOf(x.Time), x.Status, x.Decider, timeOf(x.Decided), x.Records, x.Checksum}
}

func changeExport(tx *fsm.Tx, body *compliancepb.Export) error {
	if body.Id == 0 {
		return request(tx, body)
	}
	refuse := func(code fault.Code, text string) error {
		return fault.New(code, "compliance.export", strconv.FormatUint(body.Id, 10), text)
	}
	row, exists := exports.Get(tx, body.Id)
	switch {
	case !exists:
		return refuse(fault.NotFound, "there is no export with this ID")
	case body.Status == Ready && row.Status == Pending && body.Decider == row.Requester:
		return refuse(fault.Forbidden, "the requester cannot approve an export; another compliance officer must do so")
	case body.Status == Ready && row.Status == Pending, body.Status == Rejected && row.Status != Rejected:
		row.Decider, row.Decided = body.Decider, tx.Time().UnixNano()
	case body.Status == Exported && (row.Status == Ready || row.Status == Exported):
		row.Records, row.Checksum = body.Records, body.Checksum
	default:
		return refuse(fault.Conflict, "this export has the status "+row.Status)
	}
	row.Status = body.Status
	exports.Put(tx, row.Id, row)
	return nil
}

func request(tx *fsm.Tx, x *compliancepb.Export) error {
	switch {
	case x.Requester == "" || x.Status != Pending && x.Status != Ready:
		return fault.New(fault.BadRequest, "compliance.export", "", "an export requires a requester")
	case len(x.Criteria) > maxCriteria || len(x.Reason) > MaxReason:
		return fault.New(fault.TooLarge, "compliance.export", "", "the criteria or the reason are too long; a reason is limited to 1000 bytes")
	}
	keys := slices.Collect(exports.Keys(tx))
	x.Id, x.Time = 1, tx.Time().UnixNano()
	if len(keys) > 0 {
		x.Id += keys[len(keys)-1]
	}
	if len(keys) >= maxExports {
		exports.Delete(tx, keys[0])
	}
	exports.Put(tx, x.Id, x)
	tx.SetResult(binary.BigEndian.AppendUint64(nil, x.Id))
	return nil
}

// renameRequester keeps a renamed requester from becoming the approver.
func renameRequester(tx *fsm.Tx, from, to string) {
	for id, x := range exports.All(tx) {
		if x.Requester == from {
			x.Requester = to
			exports.Put(tx, id, x)
		}
	}
}
