package calls

import (
	"context"

	"muster/feature/telephony/calls/state"
	"muster/internal/operation"
	"muster/internal/process/metric"
)

// CallStatus is the result of calls.status. It names no users: who calls whom is for compliance officers.
type CallStatus struct {
	Enabled       bool `json:"enabled"`
	ScreenSharing bool `json:"screen_sharing"`
	Tracking      bool `json:"tracking"`
	Ringing       int  `json:"ringing"`
	Established   int  `json:"established"`
	Unrecorded    int  `json:"unrecorded"` // ended calls that the job has not processed
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{operation.New("calls.status", operation.Reader, "Show whether audio and video calls are allowed, and how many are in progress.",
		func(context.Context, *struct{}) (*CallStatus, error) { return f.status(), nil })}
}

func (f *Feature) status() *CallStatus {
	if f.r == nil {
		return &CallStatus{}
	}
	s := &CallStatus{Enabled: f.r.Live().Bool(enabled), ScreenSharing: f.r.Live().Bool(screenSharing), Tracking: f.tracking()}
	if !s.Tracking {
		return s
	}
	s.Ringing, s.Established = state.CountOpen(f.r.Messages())
	s.Unrecorded = state.Ended.Range(f.r.Messages()).Count()
	return s
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	established := 0
	if f.r != nil && f.tracking() {
		_, established = state.CountOpen(f.r.Messages())
	}
	return []metric.Sample{
		metric.Gauge("muster_calls_established", "Established Jingle calls in the cluster. Every node reports the same value.", float64(established)),
		metric.Counter("muster_calls_answered_total", "Jingle calls that ended after they were answered.", float64(f.answered.Load())),
		metric.Counter("muster_calls_unanswered_total", "Jingle calls that ended without an answer.", float64(f.unanswered.Load())),
		metric.Counter("muster_calls_refused_total", "Jingle stanzas rejected by calls.enabled, calls.screen_sharing or a limit.", float64(f.refused.Load())),
		metric.Counter("muster_calls_silenced_total", "Jingle calls that did not ring because of do-not-disturb.", float64(f.silenced.Load())),
		metric.Counter("muster_calls_events_lost_total", "Call events that could not be written to the message log.", float64(f.lost.Load())),
	}
}
