package health

import (
	"slices"
	"strings"
	"time"

	"muster/internal/phrase"
)

// Report holds the results of all health checks. It is the output of the system.check operation.
type Report struct {
	Status  Status   `json:"status"` // worst status among the results; Skipped and Attested count as OK
	Node    string   `json:"node"`   // the node that ran the checks
	Results []Result `json:"results"`

	Checklist []Item `json:"checklist,omitempty"` // of the installation; absent on a witness
}

// AlarmResult is the Result.Name used for an active alarm that no health check explains. Result.Subject then holds the
// alarm's name.
const AlarmResult = "alarm"

var (
	textClusterAlarm = phrase.New("check.alarm.cluster", "%s (alarm %s)")
	textNodeAlarm    = phrase.New("check.alarm.node", "%s (alarm %s on %s)")
	textStaleAlarm   = phrase.New("check.alarm.stale", "%s (alarm %s, last reported by %s at %s)")
)

// NewReport combines check results and active alarms into a report, with the worst results first.
func NewReport(node string, results []Result, alarms []Alarm) Report {
	for _, a := range Distinct(alarms) {
		i := slices.IndexFunc(results, a.explainedBy)
		if i < 0 {
			i = len(results)
			results = append(results, a.unexplained())
		}

		r, id := &results[i], a.Condition().ID()
		if a.Severity == Critical {
			r.Status = Critical
		}
		if !slices.Contains(r.Alarms, id) {
			r.Alarms = append(r.Alarms, id)
		}
		r.On = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.On, a.Result().On))))
	}

	slices.SortStableFunc(results, func(a, b Result) int { return b.Status.rank() - a.Status.rank() })
	if !results[0].Status.Bad() {
		return Report{Status: OK, Node: node, Results: results}
	}
	return Report{Status: results[0].Status, Node: node, Results: results}
}

// Count returns the number of results with status s.
func (r Report) Count(s Status) (n int) {
	for _, one := range r.Results {
		if one.Status == s {
			n++
		}
	}
	return n
}

// unexplained returns the result of an alarm that no check has found.
func (a Alarm) unexplained() Result {
	r, c, nodes := a.Result(), a.Condition(), strings.Join(a.On, ", ")
	r.Name, r.Subject, r.explains = AlarmResult, c.ID(), nil
	switch {
	case !a.LastHeard.IsZero():
		r.Title = textStaleAlarm.Text(r.Title, c.ID(), nodes, a.LastHeard.UTC().Format(time.RFC3339))
	case c.Scope == Node:
		r.Title = textNodeAlarm.Text(r.Title, c.ID(), nodes)
	default:
		r.Title = textClusterAlarm.Text(r.Title, c.ID())
	}
	return r
}

// explainedBy never hides what a silent node last said, because no check can have seen that.
func (a Alarm) explainedBy(r Result) bool {
	id := a.Condition().ID()
	return a.LastHeard.IsZero() && slices.ContainsFunc(r.explains, func(explained string) bool {
		return explained == id || len(a.On) == 1 && explained == id+"@"+a.On[0]
	})
}
