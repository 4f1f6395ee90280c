package softphone

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"muster/feature/records/capture"
	records "muster/feature/records/state"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/log"
	"muster/router/presencestore"
)

// A party's compliance record is a row of the soft state until it is committed. If its node fails, the node that
// inherits the row writes it.

const (
	recordPrefix = "softphone-record/"

	recordWait = time.Second // for which a call's signaling waits for a commit; a call outlasts a failover
)

// pendingRecord is the content of such a row.
type pendingRecord struct {
	Party string `json:"party"`
	Entry []byte `json:"entry"` // the body of a log entry that is applied once, however often it is proposed
}

// writeRecord commits a record of a user's call, after the earlier ones. A failure becomes a gap in the record.
func (f *Feature) writeRecord(u jid.JID, r records.Record) {
	id := rand.Text()
	p := pendingRecord{Party: r.To, Entry: records.EventEntry(f.r.State(), r, []byte(id)).Body}
	body, _ := json.Marshal(p) // plain values

	row := presencestore.Row{User: u, Resource: recordPrefix + id, Session: rowSession, Lingers: true, Presence: body}
	_, _ = f.r.Soft().Put(row) // it is far below the size limit
	f.commitRecord(u, row.Resource)
}

// commitRecord queues the record of a row, unless it is already queued.
func (f *Feature) commitRecord(u jid.JID, resource string) {
	var p pendingRecord
	if row, ok := f.r.Soft().Row(u, resource); !ok || json.Unmarshal(row.Presence, &p) != nil {
		return
	}
	if _, queued := f.recording.LoadOrStore(resource, true); queued {
		return
	}

	finish := func(err error) {
		if err != nil {
			f.recorder.Lose(&records.Record{Type: records.Call, From: u.String(), To: p.Party}, err)
		}
		if f.running.Err() == nil { // a node that stops leaves the row to another
			f.r.Soft().Delete(u, resource, rowSession, nil, "")
			f.recording.Delete(resource)
		}
	}

	deadline := time.Now().Add(sendTimeout)
	if !f.toRecord.add(u, func() { finish(f.proposeRecord(p, deadline)) }) {
		finish(errors.New("the user's queue of call records is full"))
	}
}

func (f *Feature) proposeRecord(p pendingRecord, deadline time.Time) error {
	ctx, cancel := context.WithDeadline(f.running, deadline)
	defer cancel()

	for {
		err := capture.Write(ctx, f.r, &log.Entry{Kind: log.ComplianceRecord, Body: p.Entry})
		if err == nil || pause.For(ctx, sendRetry) != nil {
			return err
		}
	}
}

// commitInherited writes the records whose rows this node has taken over.
func (f *Feature) commitInherited() {
	if !f.SoftphoneEnabled() && f.calls.changed.Load() == 0 {
		return
	}

	f.r.Soft().Each(f.r.Node(), func(head presencestore.Row) bool {
		if strings.HasPrefix(head.Resource, recordPrefix) {
			f.commitRecord(head.User, head.Resource)
		}
		return true
	})
}

// AwaitRecords implements softphone.Switch.
func (f *Feature) AwaitRecords(u jid.JID) {
	done := make(chan struct{})
	if !f.toRecord.add(u, func() { close(done) }) {
		return
	}

	select {
	case <-done:
	case <-time.After(recordWait):
	}
}
