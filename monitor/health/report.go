package health

import (
	"maps"
	"slices"
	"strings"

	"muster/monitor"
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

var ruleAlarm = Declare(Rule{Name: AlarmResult, Group: Alarms, Severity: Warning, Page: "alarms",
	Passed: "No alarm is active", Failed: "Alarm %s is active on %s"})

// NewReport combines check results and active alarms into a report, with the worst results first. The alarms map is
// keyed by node name.
func NewReport(node string, results []Result, alarms map[string][]monitor.Alarm) Report {
	active := merge(alarms)
	if len(active) == 0 {
		results = append(results, ruleAlarm.Result(true))
	}
	for _, a := range active {
		i := slices.IndexFunc(results, a.explainedBy)
		if i < 0 {
			i, results = len(results), append(results, ruleAlarm.Result(false, a.Name, strings.Join(a.on, ", ")))
			results[i].Problem = a.Reason
		}
		r := &results[i]
		if a.Severity == monitor.Critical {
			r.Status = Critical
		}
		if !slices.Contains(r.Alarms, a.Name) {
			r.Alarms = append(r.Alarms, a.Name)
		}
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

// activeAlarm is an alarm with the nodes that raised it.
type activeAlarm struct {
	monitor.Alarm
	on []string
}

func (a activeAlarm) explainedBy(r Result) bool {
	return slices.ContainsFunc(r.explains, func(id string) bool {
		return id == a.Name || id == a.Reason || len(a.on) == 1 && id == a.Name+"@"+a.on[0]
	})
}

// merge combines identical alarms from several nodes. A node can also report another node's alarm, under the name
// NAME@NODE. merge drops such a copy if the affected node reports the alarm itself.
func merge(alarms map[string][]monitor.Alarm) (all []activeAlarm) {
	index := map[[3]string]int{}
	for _, node := range slices.Sorted(maps.Keys(alarms)) {
		for _, a := range alarms[node] {
			if at := strings.LastIndex(a.Name, "@"); at >= 0 &&
				slices.ContainsFunc(alarms[a.Name[at+1:]], func(own monitor.Alarm) bool { return own.Name == a.Name[:at] }) {
				continue
			}
			key := [3]string{a.Name, string(a.Severity), a.Reason}
			if _, ok := index[key]; !ok {
				index[key], all = len(all), append(all, activeAlarm{Alarm: a})
			}
			all[index[key]].on = append(all[index[key]].on, node)
		}
	}
	return all
}
