package rooms

import (
	"context"

	"muster/monitor/health"
)

var ruleThreshold = health.Declare(health.Condition{Name: "room-presence-threshold", Group: health.Users, Severity: health.Warning,
	Passed: "Large MUC rooms broadcast only the presence of moderators", Title: "MUC rooms broadcast the presence of up to %d occupants",
	Effect: "Every join is sent to every occupant, so a large room fills slowly and causes heavy traffic.",
	Remedy: "Run muster settings set rooms.presence_threshold 1000."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	capacity := f.r.Live().Int(maxOccupants)
	if capacity <= defaultThreshold {
		return nil
	}
	return []health.Check{{Name: ruleThreshold.Name, Run: func(context.Context) ([]health.Result, error) {
		return []health.Result{ruleThreshold.Result(f.r.Live().Int(broadcastThreshold) > 0, capacity)}, nil
	}}}
}
