package searchindex

import (
	"muster/internal/phrase"
	"muster/monitor/health"
)

var (
	alarmDamaged = health.DeclareAlarm(health.Condition{Name: "search-index-damaged", Scope: health.Node, Severity: health.Warning,
		Title:  "The message search index is damaged",
		Effect: "A file of this node's search index is unreadable or failed checksum verification. Archive and compliance searches return complete results, but more slowly.",
		Remedy: "Check the node's disk. The node rebuilds the damaged files from its messages, and the alarm then clears."})
	textDamaged = phrase.New("alarm.search-index-damaged", "a file of the message search index is damaged, so searches are slower until it is rebuilt automatically; check the node's disk")
)

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	if !f.damaged.Load() {
		return nil
	}
	return []health.Alarm{alarmDamaged.Alarm(textDamaged.Text())}
}
