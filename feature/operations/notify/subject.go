package notify

import (
	"fmt"
	"muster/monitor/health"
	"slices"
)

// subjectOf names the worst alarm that an email's events leave active and the worst that they end, and counts the
// others. A critical alarm's end comes before a warning, because mail programs cut long subjects off.
func subjectOf(all []Message) string {
	if len(all) == 1 {
		return all[0].title()
	}

	var active, ended outcome
	for i, m := range all {
		sameAlarm := func(other Message) bool { return other.Name == m.Name }
		switch {
		case slices.ContainsFunc(all[i+1:], sameAlarm): // an alarm's last event counts
		case m.State == raised:
			active.add(m.Name, isCritical(m))
		default:
			ended.add(m.Name, slices.ContainsFunc(all, func(e Message) bool { return sameAlarm(e) && isCritical(e) }))
		}
	}

	activeText := string(health.Warning) + ": " + active.worst + active.others()
	if active.critical {
		activeText = string(health.Critical) + ": " + active.worst + active.others()
	}
	endedText := cleared + ": " + ended.worst + ended.others()
	if ended.critical {
		endedText = cleared + ": " + ended.worst + " (was critical)" + ended.others()
	}

	prefix := all[0].Cluster + ": "
	switch {
	case ended.count == 0:
		return prefix + activeText
	case active.count == 0:
		return prefix + endedText
	case ended.critical && !active.critical:
		return prefix + endedText + "; " + activeText
	}
	return prefix + activeText + "; " + endedText
}

func isCritical(m Message) bool { return m.Severity == string(health.Critical) }

// outcome sums up the alarms that an email leaves in one state.
type outcome struct {
	count    int
	worst    string // a critical alarm if there is one; of equals, the latest
	critical bool
}

func (o *outcome) add(name string, critical bool) {
	o.count++
	if critical || !o.critical {
		o.worst, o.critical = name, critical
	}
}

func (o *outcome) others() string {
	if o.count < 2 {
		return ""
	}
	return fmt.Sprintf(" and %d more", o.count-1)
}
