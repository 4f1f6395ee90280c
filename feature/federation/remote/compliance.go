package remote

import (
	"bytes"
	"slices"
	"time"

	"muster/feature/records/capture"
	compliance "muster/feature/records/state"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// UseRecorder has inbound messages recorded for compliance. Call it before Setup.
func (f *Feature) UseRecorder(r *capture.Recorder) { f.recorder = r }

// transientRecord returns the entry that records an inbound message that is not stored, or a file offer; nil if none is needed.
func (f *Feature) transientRecord(c *router.Ctx, at arrival) *log.Entry {
	if at.p.Kind != stanza.KindMessage {
		return f.recorder.Offer(c, at.p)
	}
	e := f.recorder.Transient(c, at.p)
	if e == nil || !at.again || at.p.ID == "" {
		return e
	}
	q := compliance.Query{With: at.p.From.Bare().String(), Start: time.Now().Add(-2 * skew), Reverse: true, Max: searched}
	xml := at.p.AppendTo(nil)
	if slices.ContainsFunc(compliance.Search(c.Messages(), q, searched).Records, func(r compliance.Record) bool { return bytes.Equal(r.XML, xml) }) {
		return nil
	}
	return e
}
