package duties

import (
	"strings"

	"muster/feature/messaging/duties/state"
	roomstate "muster/feature/messaging/rooms/state"
	"muster/internal/phrase"
	"muster/monitor/health"
)

// nearlyFull is the number of open conversations from which a duty raises alarmFull.
const nearlyFull = roomstate.MaxOpenConversations * 9 / 10

var (
	alarmFull = health.DeclareAlarm(health.Condition{Name: "duty-full", Scope: health.Cluster, Severity: health.Warning,
		Title: "A duty has too many open conversations", Page: "features/duty",
		Effect: "A duty has at least 180 open conversations. At 200, it refuses the questions of all other askers.",
		Remedy: "Have a holder mark the answered conversations as done, under Duties in the web chat. `muster duty list` shows the numbers."})
	textFull = phrase.New("alarm.duty-full", "duties near their limit of %d open conversations, at which new questions are refused: %s. Have a holder mark the answered conversations as done")
)

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	var full []string
	for _, d := range state.All(f.r.State()) {
		if len(roomstate.WithGroup(f.r.State(), d.HolderGroup())) >= nearlyFull {
			full = append(full, d.JID.String())
		}
	}

	if len(full) == 0 {
		return nil
	}
	return []health.Alarm{alarmFull.Alarm(textFull.Text(roomstate.MaxOpenConversations, strings.Join(full, ", ")))}
}
