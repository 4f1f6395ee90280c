package calendar

import (
	"context"

	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/monitor/health"
)

var connectionCheck = health.Declare(health.Condition{Name: "calendars", Title: "Calendars", Severity: health.Critical,
	Effect: "Meetings may be missing from users' presence."})

var textOverdue = phrase.New("calendar.overdue", "calendars not read within calendar.interval: %d")

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if !f.On() {
		return nil
	}
	return []health.Check{health.Test(connectionCheck, operation.HelpDesk, "", f.test, Query{}), {Name: "calendar-interval", Run: f.checkInterval}}
}

func (f *Feature) checkInterval(ctx context.Context) ([]health.Result, error) {
	s, err := f.status(ctx, nil)
	switch {
	case err != nil:
		return nil, err
	case s.Node == "":
		return nil, fault.New(fault.Unavailable, "calendar.status", "", s.Text)
	case s.Overdue == 0 && s.Problem != "": // the connection check reports it
		return nil, nil
	}
	return []health.Result{alarmLag.Result(s.Overdue == 0).Because(textOverdue.Text(s.Overdue))}, nil
}
