package console

import (
	"slices"

	"muster/edges/http/adminapi"
	"muster/internal/operation"
	"muster/monitor"
)

type alarmsPage struct {
	Tasks []task
	Ended []endedAlarm
	Count int
}

// endedAlarm is an alarm of the past.
type endedAlarm struct {
	Task   task
	Lasted string
	Event  monitor.Event
}

func showAlarms(q *request) error {
	a, err := execute(q, adminapi.OpAlarmList, operation.None{})
	if err != nil {
		return err
	}
	page := alarmsPage{Tasks: tasks(a.Active, q.picture(), q.texts), Count: len(a.Active)}
	for _, e := range slices.Backward(a.History) {
		if !e.Raised && len(page.Ended) < 50 {
			page.Ended = append(page.Ended, endedAlarm{taskOf(e.Alarm, q.texts), q.texts.span(e.At.Sub(e.Alarm.Since)), e})
		}
	}
	return q.page("alarms", page)
}
