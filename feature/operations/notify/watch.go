package notify

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/feature/operations/notify/state"
	"muster/monitor"
	"muster/monitor/health"
)

// lookStep is the time between looks at the alarms.
const lookStep = 2 * time.Second

// recheckTime is how long a node may take after a restart to find its faults again.
const recheckTime = time.Minute

// maxNoted is how many alarms one entry notes; the others come with the next.
const maxNoted = 50

// watch is what the leader remembers between looks. Another leader begins anew, which costs notify.after.
type watch struct {
	came map[string]time.Time // alarms that are not noted yet, and when they were first seen
	went map[string]time.Time // noted alarms that are not seen any more, and from when that counts
}

// lead marks this node as the one that records and sends the cluster's alarms.
func (f *Feature) lead() (end func()) {
	f.watch = watch{came: map[string]time.Time{}, went: map[string]time.Time{}}
	f.leads.Store(true)
	return func() { f.leads.Store(false) }
}

// look records in the log which alarms were raised and cleared.
func (f *Feature) look(ctx context.Context) (bool, error) {
	now := time.Now()
	all := map[string][]health.Alarm{}
	for _, s := range f.alarms.Statements() {
		all[s.Node] = named(s)
	}
	var silent []string
	for _, s := range f.alarms.Silent() {
		silent = append(silent, s.Node)
	}

	open := state.Open(f.r.State())
	dropPlanned(all, open, f.host.HAFacts(), f.r.Live().Duration(setMaintenance))

	came, went := f.watch.changes(now, f.r.Live().Duration(setAfter), open, merge(all), silent)
	if len(came)+len(went) == 0 {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return false, f.r.Propose(ctx, state.NoteEntry(came, went))
}

// named returns a node's alarms under the names of their notifications.
func named(s health.Statement) (all []health.Alarm) {
	for _, a := range s.Active {
		if a.Condition().Separate {
			a.Name += "@" + s.Node
			a.Reason = textOnNode.Text(s.Node, a.Reason)
		}
		all = append(all, a)
	}
	return all
}

// dropPlanned removes the expected effects of planned work. An alarm that was sent stays until it really clears.
func dropPlanned(byNode map[string][]health.Alarm, sent map[string]state.Alarm, facts monitor.HAFacts, allowance time.Duration) {
	for node, alarms := range byNode {
		byNode[node] = slices.DeleteFunc(alarms, func(a health.Alarm) bool {
			_, open := sent[a.Name]
			return !open && facts.Planned(node, a, allowance)
		})
	}
}

// merge makes one alarm of those that several nodes report under one name.
func merge(byNode map[string][]health.Alarm) (out []state.Alarm) {
	merged := map[string]health.Alarm{}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		for _, a := range byNode[node] {
			a.On = []string{node}
			if first, known := merged[a.Name]; known {
				a = first.Merged(a)
			}
			merged[a.Name] = a
		}
	}

	for _, name := range slices.Sorted(maps.Keys(merged)) {
		a := merged[name]
		out = append(out, state.Alarm{Name: name, Severity: string(a.Severity), Reason: a.Reason, Since: a.Since, Nodes: a.On, Stage: a.Stage})
	}
	return out
}

// quorumLost returns the alarm that there is no quorum, if this node is the first of those that still reach each other.
func (f *Feature) quorumLost() (health.Alarm, bool) {
	alarms := f.alarms.Own().Active
	i := slices.IndexFunc(alarms, func(a health.Alarm) bool { return a.Is(monitor.AlarmQuorumLost) })
	if i < 0 {
		return health.Alarm{}, false
	}
	if q := f.host.Quorum(); !q.Lost() || len(q.Reached) > 0 && slices.Min(q.Reached) != f.host.Name() {
		return health.Alarm{}, false
	}
	return alarms[i], true
}

// changes compares what the log has with what the nodes say.
func (w *watch) changes(now time.Time, after time.Duration, open map[string]state.Alarm, all []state.Alarm, silent []string) (came []state.Alarm, went []string) {
	seen := map[string]bool{}
	for _, a := range all {
		seen[a.Name] = true
		delete(w.went, a.Name)
		old, noted := open[a.Name]
		if noted && a.Stage <= old.Stage && (a.Severity == old.Severity || a.Severity != string(health.Critical)) {
			delete(w.came, a.Name)
			continue
		}
		if w.came[a.Name].IsZero() {
			w.came[a.Name] = now
		}
		if now.Sub(w.came[a.Name]) >= after && len(came) < maxNoted {
			came = append(came, a)
		}
	}
	for name := range w.came {
		if !seen[name] {
			delete(w.came, name)
		}
	}
	for name, a := range open {
		if _, node, own := strings.Cut(name, "@"); own { // release 2.0 also lists the nodes that have repeated it
			a.Nodes = []string{node}
		}
		unknown := len(a.Nodes) > 0 && !slices.ContainsFunc(a.Nodes, func(n string) bool { return !slices.Contains(silent, n) })
		if unknown { // what a node that does not answer said last stays
			w.went[name] = now.Add(recheckTime)
		}
		if seen[name] || unknown {
			continue
		}
		if w.went[name].IsZero() {
			w.went[name] = now
		}
		if now.Sub(w.went[name]) >= after && len(went) < maxNoted {
			went = append(went, name)
		}
	}
	slices.Sort(went)
	return came, went
}

// lookAlone tells by itself that the majority is lost, and that it is back: in between there is no leader, and nothing can be noted.
func (f *Feature) lookAlone(now time.Time) {
	a, alone := f.quorumLost()
	told := f.alone
	switch {
	case alone && told == nil && now.Sub(a.Since) >= f.r.Live().Duration(setAfter):
		cluster, id := f.names()
		at := fmt.Sprintf("%s-%d", id, state.Last(f.r.State())) // all nodes that are cut off have seen the same last event
		m := Message{ID: at + "-" + a.Name, Incident: at + "-" + a.Name, State: raised, Name: a.Name, Severity: string(a.Severity), Reason: a.Reason,
			Since: a.Since, At: now, Cluster: cluster, Nodes: []string{f.host.Name()}, number: uint32(a.Since.Unix())}
		f.alone = &m
		f.tellAlone(m.complete())
	case !alone && told != nil:
		m := *told
		f.alone = nil
		m.ID, m.State, m.At = strings.TrimSuffix(m.ID, m.Name)+"majority-back", cleared, now
		f.tellAlone(m.complete())
	}
}

func (f *Feature) tellAlone(m Message) {
	for _, l := range f.lines {
		if addressOf(f.r.Live(), l.channel) != "" {
			l.add(m)
		}
	}
}
