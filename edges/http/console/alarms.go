package console

import (
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/operation"
	"muster/monitor/health"
)

const endedShown = 15 // alarms

type alarmsPage struct {
	Tasks  []task
	Ended  []endedAlarm
	Count  int
	Silent []health.Silence
}

// endedAlarm is an alarm of the past.
type endedAlarm struct {
	Task   task
	Lasted string
	At     time.Time
}

func showAlarms(q *request) error {
	a, err := execute(q, adminapi.OpAlarmList, operation.None{})
	if err != nil {
		return err
	}
	page := alarmsPage{Tasks: tasks(a.Active, q.picture(), q.texts), Count: len(health.Distinct(a.Active)), Silent: a.Silent}

	incidents, _ := q.alarmHistory()
	for _, i := range incidents {
		if !i.Until.IsZero() && len(page.Ended) < endedShown {
			page.Ended = append(page.Ended, endedAlarm{taskOf(i.Alarm, q.texts), q.texts.span(i.Until.Sub(i.Since)), i.Until})
		}
	}
	return q.page("alarms", page)
}
