package state

import (
	"math"
	"slices"

	"muster/feature/records/state/compliancepb"
	"muster/fsm"
	"muster/log"
)

// MaxRefused is the number of refused conversations at which journaling stops advancing.
const MaxRefused = 100

// journalRows has one row, at journalKey.
var journalRows = Cursors.As[string, *compliancepb.Journal]()

const journalKey = "journal"

// Journal says how far the records have been mailed to an archiving service. They go in batches, whose bounds are fixed
// here before the first email, so that every node composes the same emails. A batch's conversations go in the order of
// their first records.
type Journal struct {
	On      bool
	Next    uint64 // the records below it are mailed, except those of Refused
	End     uint64 // the open batch is the records from Next up to here, exclusive; 0: none is open
	Sent    uint64 // the open batch's conversations that begin below it are done
	Due     uint64 // the records below it do not wait for the end of their day
	Refused []Refusal
}

// Refusal is a conversation that the archiving service did not accept.
type Refusal struct {
	Conversation uint64 // hash of its day and parties
	First, End   uint64 // number of its first record, and end of its batch
	Reason       string
}

// JournalOf returns the progress of journaling.
func JournalOf(messages fsm.Reader) Journal {
	pb := journalRows.Value(messages, journalKey)
	j := Journal{On: pb.On, Next: pb.Next, End: pb.End, Sent: pb.Sent, Due: pb.Due}
	for _, r := range pb.Refused {
		j.Refused = append(j.Refused, Refusal{r.Conversation, r.First, r.End, r.Reason})
	}
	return j
}

// Limit returns the number below which records may leave the nodes.
func (j Journal) Limit() uint64 {
	if !j.On {
		return math.MaxUint64
	}
	limit := j.Next
	for _, r := range j.Refused {
		limit = min(limit, r.First)
	}
	return limit
}

func journalEntry(action compliancepb.JournalChange_Action, j Journal) *log.Entry {
	pb := &compliancepb.Journal{Next: j.Next, End: j.End, Sent: j.Sent}
	for _, r := range j.Refused {
		pb.Refused = append(pb.Refused, &compliancepb.JournalRefusal{Conversation: r.Conversation, First: r.First, End: r.End, Reason: fsm.Text(r.Reason)})
	}
	return log.New(log.ComplianceJournal, &compliancepb.JournalChange{Action: action, Journal: pb})
}

// SwitchJournalEntry turns journaling on or off. The progress stays, but while it is off it protects no record.
func SwitchJournalEntry(on bool) *log.Entry {
	if on {
		return journalEntry(compliancepb.JournalChange_START, Journal{})
	}
	return journalEntry(compliancepb.JournalChange_STOP, Journal{})
}

// OpenBatchEntry fixes the next batch. It has no effect if another node has opened one since next was read.
func OpenBatchEntry(next, end uint64) *log.Entry {
	return journalEntry(compliancepb.JournalChange_OPEN, Journal{Next: next, End: end})
}

// AdvanceJournalEntry stores Sent and adds Refused, if the batch from Next to End is still open. A Sent of End closes it.
func AdvanceJournalEntry(j Journal) *log.Entry {
	return journalEntry(compliancepb.JournalChange_ADVANCE, j)
}

// FlushJournalEntry makes all records so far due.
func FlushJournalEntry() *log.Entry { return journalEntry(compliancepb.JournalChange_FLUSH, Journal{}) }

// SettleRefusalsEntry removes refusals, because the conversations were accepted or given up.
func SettleRefusalsEntry(all []Refusal) *log.Entry {
	return journalEntry(compliancepb.JournalChange_SETTLE, Journal{Refused: all})
}

func changeJournal(tx *fsm.Tx, body *compliancepb.JournalChange) error {
	row := journalRows.Value(tx, journalKey)
	switch in := body.Journal; body.Action {
	case compliancepb.JournalChange_START, compliancepb.JournalChange_STOP:
		row.On = body.Action == compliancepb.JournalChange_START
	case compliancepb.JournalChange_OPEN:
		if end := min(in.GetEnd(), tx.Number()); row.End == 0 && row.Next == in.GetNext() && end > row.Next {
			row.End, row.Sent = end, 0
		}
	case compliancepb.JournalChange_ADVANCE:
		advanceJournal(row, in)
	case compliancepb.JournalChange_FLUSH:
		row.Due = tx.Number()
	case compliancepb.JournalChange_SETTLE:
		row.Refused = slices.DeleteFunc(row.Refused, func(r *compliancepb.JournalRefusal) bool {
			return slices.ContainsFunc(in.GetRefused(), func(s *compliancepb.JournalRefusal) bool { return s.First == r.First })
		})
	}
	journalRows.Put(tx, journalKey, row)
	return nil
}

func advanceJournal(row, in *compliancepb.Journal) {
	if row.End == 0 || row.Next != in.GetNext() || row.End != in.GetEnd() {
		return
	}
	sent := in.Sent
	for _, r := range in.Refused {
		switch {
		case r.First < row.Sent || r.First >= sent: // a repeated entry, or not covered by this one
		case len(row.Refused) >= MaxRefused:
			sent = r.First
		default:
			row.Refused = append(row.Refused, r)
		}
	}
	if row.Sent = max(row.Sent, sent); row.Sent >= row.End {
		row.Next, row.End, row.Sent = row.End, 0, 0
	}
}
