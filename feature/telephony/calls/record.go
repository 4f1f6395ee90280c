package calls

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	compliance "muster/feature/records/state"
	"muster/feature/telephony/calls/state"
	"muster/internal/jid"
	"muster/internal/model/signaling"
	"muster/log"
	"muster/router/stanza"
)

// nsRecord appears only in compliance records; no client receives it.
const nsRecord = "urn:muster:call-record:0"

func outcome(call *state.Call) string {
	switch {
	case state.Answered(call):
		return "answered"
	case call.Reason == "busy", call.Reason == reasonRefused, call.Reason == reasonFailed, call.Reason == reasonElsewhere:
		return call.Reason
	case call.EndedBy == state.Bare(call.Callee) && (call.Reason == "" || call.Reason == "decline" || call.Reason == "success"):
		return "declined"
	case call.Callee.Joined:
		return "failed"
	}
	return "missed"
}

// record returns the entry that records an ended call; nil if recording does not cover it.
func (f *Feature) record(call *state.Call) *log.Entry {
	present := func(p *state.Party) jid.JID { // searches take a JID to mean its holder at the time of the record
		j, _ := jid.Parse(compliance.PresentName(f.r.State(), state.Bare(p), time.UnixMilli(call.Offered)))
		return j.WithResource(realJID(p).Resource)
	}
	caller, callee := present(call.Caller), present(call.Callee)
	if !call.Recorded && !f.recorder.Covers(caller, callee, shownJID(call.Caller)) {
		return nil
	}
	r := compliance.Record{Type: compliance.Call, From: caller.String(), To: callee.String()}
	if call.Caller.Occupant != "" {
		r.RealFrom, r.RealTo, r.From, r.To, r.Room = r.From, r.To, call.Caller.Occupant, call.Callee.Occupant, compliance.Bare(call.Caller.Occupant)
	}
	r.XML = stanza.WithInner(stanza.KindMessage, stanza.TypeChat, "", shownJID(call.Caller), shownJID(call.Callee), details(call)).AppendTo(nil)
	return compliance.EventEntry(f.r.State(), r, fmt.Appendf(nil, "call %d %d", call.Number, call.Offered))
}

// details returns a body for readers and an element for programs.
func details(call *state.Call) []byte {
	stamp := func(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
	media, answered, duration := signaling.Media(call.Media).String(), "", time.Duration(0)
	text := fmt.Sprintf("Call (%s) at %s: %s", media, stamp(call.Offered), outcome(call))
	if state.Answered(call) {
		answered, duration = stamp(call.Callee.Accepted), (time.Duration(max(call.Ended-call.Callee.Accepted, 0)) * time.Millisecond).Round(time.Second)
		text += ", duration " + duration.String()
	}
	if call.EndedBy == "" && call.Reason != reasonRefused {
		text += ", ended by the server (" + call.Reason + ")"
	}
	return stanza.NewBuilder("").TextElement("body", "", text).Leaf("call", nsRecord, "sid", call.Id, "media", media, "outcome", outcome(call),
		"start", stamp(call.Offered), "connected", answered, "end", stamp(call.Ended), "seconds", strconv.Itoa(int(duration.Seconds())),
		"by", cmp.Or(call.EndedBy, "server"), "cause", call.Reason).Bytes()
}
