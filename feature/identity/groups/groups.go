// Package groups administers user groups, and synchronizes those of LDAP and CUCM for the features that read them there.
//
// Scenarios: testdata and cmd/internal/scenarios/groups_test.go.
package groups

import (
	"strings"
	"sync"

	"muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/internal/process/metric"
	"muster/monitor/health"
	"muster/router"
)

// Feature has the operations on groups.
type Feature struct {
	r                    *router.Router
	walls, rooms, duties References

	mu      sync.Mutex
	index   uint64 // of the control log, when summary was computed
	summary summary
}

// summary is the state of all groups, for alarms and metrics.
type summary struct {
	groups, memberships int
	problems            []string
}

// New returns the feature. A group that ethical walls, MUC rooms or duties refer to cannot be deleted.
func New(walls, rooms, duties References) *Feature {
	return &Feature{walls: walls, rooms: rooms, duties: duties}
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	return nil
}

var alarmIncomplete = health.DeclareAlarm(health.Condition{Name: "usergroup-incomplete", Scope: health.Cluster, Severity: health.Warning,
	Title: "A user group may have the wrong members", Page: "features/usergroup",
	Effect: "A user group that a retention rule, legal hold, role, duty or MUC room uses was deleted in its source, or cannot be read completely.",
	Remedy: "Find the cause with `muster usergroup list`, and repair the group in LDAP or CUCM, or stop using it."})

const listedProblems = 5

func (f *Feature) summarize() summary {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.r.State()
	if index := r.Index(); index != f.index {
		f.index, f.summary = index, f.summaryOf(r)
	}
	return f.summary
}

func (f *Feature) summaryOf(r fsm.Reader) (s summary) {
	all := state.All(r)
	var used uses
	for _, g := range all {
		s.groups, s.memberships = s.groups+1, s.memberships+g.Members
		problem := state.Problem(r, g)
		if problem == "" || len(s.problems) == listedProblems {
			continue
		}
		if used == nil {
			used = f.usesOf(r, all)
		}
		for _, u := range used[g.ID] {
			if u.kind != byWall { // those have their own alarm
				s.problems = append(s.problems, g.Name+": "+problem)
				break
			}
		}
	}
	return s
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	problems := f.summarize().problems
	if len(problems) == 0 {
		return nil
	}
	return []health.Alarm{alarmIncomplete.Alarm(textIncomplete.Text(strings.Join(problems, "; ")))}
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	s := f.summarize()
	return []metric.Sample{
		metric.Gauge("muster_usergroups", "User groups from all sources.", float64(s.groups)),
		metric.Gauge("muster_usergroup_memberships", "Memberships in user groups, including nested ones.", float64(s.memberships)),
	}
}
