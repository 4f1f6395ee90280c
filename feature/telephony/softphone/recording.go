package softphone

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"muster/feature/records/capture"
	records "muster/feature/records/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/log"
	"muster/router/presencestore"
)

// A new party is connected only after its record is committed. A hangup, a refusal or an emergency call cannot wait for
// that, so each record is also a row of the soft state until then. If its node fails, the row's heir writes it.

const (
	recordPrefix = "softphone-record/"

	recordWait = time.Second // for which the refusal or the end of a call waits for its record
)

// pendingRecord is the content of such a row.
type pendingRecord struct {
	Type  records.Type `json:"type"`
	From  string       `json:"from"`
	To    string       `json:"to"`
	Entry []byte       `json:"entry"` // the body of a log entry that is applied once, however often it is proposed
}

// writeRecord commits a record of a user's call, after the earlier ones. Only success closes the channel.
func (f *Feature) writeRecord(u jid.JID, r records.Record) <-chan struct{} {
	id := rand.Text()
	p := pendingRecord{Type: r.Type, From: r.From, To: r.To, Entry: records.EventEntry(f.r.State(), r, []byte(id)).Body}
	body, _ := json.Marshal(p) // plain values

	row := presencestore.Row{User: u, Resource: recordPrefix + id, Session: rowSession, Lingers: true, Presence: body}
	_, _ = f.r.Soft().Put(row) // it is far below the size limit
	return f.commitRecord(u, row.Resource, p)
}

// commitRecord queues the record of a row, unless it is already queued.
func (f *Feature) commitRecord(u jid.JID, resource string, p pendingRecord) <-chan struct{} {
	committed := make(chan struct{})
	if earlier, queued := f.recording.LoadOrStore(resource, committed); queued {
		return earlier.(chan struct{})
	}

	forget := func() {
		if f.running.Err() == nil { // a node that stops leaves the row to another
			f.r.Soft().Delete(u, resource, rowSession, nil, "")
			f.recording.Delete(resource)
		}
	}
	due := time.Now().Add(sendTimeout)
	queued := f.toRecord.add(u, func() {
		if f.proposeRecord(p, due) {
			close(committed)
		}
		forget()
	})
	if !queued {
		f.reportGap(p, errors.New("the user's queue of call records is full"))
		forget()
	}
	return committed
}

// proposeRecord retries until the node stops, because a gap is only in this node's memory until there is a quorum.
// A record that is later than due is missing from the searches of its time, which also makes it a gap.
func (f *Feature) proposeRecord(p pendingRecord, due time.Time) (committed bool) {
	reported := false
	for {
		err := capture.Write(f.running, f.r, &log.Entry{Kind: log.ComplianceRecord, Body: p.Entry})
		if err == nil {
			return true
		}

		refused := fault.Is(err, fault.BadRequest) || fault.Is(err, fault.TooLarge)
		final := refused || pause.For(f.running, sendRetry) != nil
		if missing := final || time.Now().After(due); missing && !reported {
			reported = true
			f.reportGap(p, err)
		}
		if final {
			return false
		}
	}
}

func (f *Feature) reportGap(p pendingRecord, err error) {
	f.recorder.Lose(&records.Record{Type: p.Type, From: p.From, To: p.To}, err)
}

// commitInherited writes the records whose rows this node has taken over.
func (f *Feature) commitInherited() {
	if !f.SoftphoneEnabled() && f.calls.changed.Load() == 0 {
		return
	}

	f.r.Soft().Each(f.r.Node(), func(head presencestore.Row) bool {
		if !strings.HasPrefix(head.Resource, recordPrefix) {
			return true
		}

		var p pendingRecord
		if row, ok := f.r.Soft().Row(head.User, head.Resource); ok && json.Unmarshal(row.Presence, &p) == nil {
			f.commitRecord(head.User, head.Resource, p)
		}
		return true
	})
}
