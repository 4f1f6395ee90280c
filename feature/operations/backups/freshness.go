package backups

import (
	"cmp"
	"context"
	"slices"
	"time"

	"muster/feature/operations/backups/state"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/process/metric"
	"muster/monitor/health"
)

const (
	fullBackupTime = 12 * time.Hour  // that a full backup may take before it counts as overdue
	maxStaleDelay  = 2 * time.Minute // that a node which has just started gets to catch up before backup-stale
)

// freshness is how current the backups are. It is computed from the control log and the clock, so it depends on no job.
type freshness struct {
	location   string
	restorable time.Time // zero: nothing
	stopped    string    // why no node can back up; "": one can
}

// freshness judges this node's repository or, if the node has no schedule, the most current one of the others.
// ok is false if the cluster expects no backups.
func (f *Feature) freshness() (out freshness, ok bool) {
	if f.host == nil || f.guarded() {
		return out, false
	}
	nodes := state.Scheduled(f.r.State())
	switch {
	case len(nodes) == 0:
		return f.orphaned()
	case !f.hasPassphrase():
		out.stopped = textBackupNoPassphrase.Text()
	case f.scheduled():
		nodes = []cluster.Node{{ID: f.r.Node()}}
	case !slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.Up }):
		out.stopped = textNodesDown.Text()
	}
	if out.location = f.location(); !f.usesIDs() { // only the nodes that archive know the moment
		if !f.archives() {
			return out, out.stopped != ""
		}
		out.restorable = restorable(f.host.Archiver().Status())
		return out, true
	}
	for i, n := range nodes {
		a := f.attachment(n.ID)
		if p := state.ProgressOf(f.r.State(), a.Repository); i == 0 || p.Restorable.After(out.restorable) {
			out.location, out.restorable = cmp.Or(a.Location, out.location), p.Restorable
		}
	}
	return out, true
}

// orphaned reports whether the last schedule ended with its node, by a removal or a restore, instead of being turned off.
func (f *Feature) orphaned() (out freshness, ok bool) {
	for _, a := range state.Attachments(f.r.State()) {
		p := state.ProgressOf(f.r.State(), a.Repository)
		if cmp.Or(p.Node, a.Node) == a.Node && !p.Restorable.Before(out.restorable) {
			out, ok = freshness{a.Location, p.Restorable, textNodeRemoved.Text()}, !f.isMember(a.Node) && state.Daily.Get(f.r.State(), a.Node) != ""
		}
	}
	return out, ok && f.hasPassphrase()
}

// overdue reports whether the last restorable moment is older than the settings allow.
func (f *Feature) overdue(s freshness) bool {
	allowed := f.allowedLag()
	if f.r.Live().Duration(setLogInterval) == 0 {
		allowed = time.Duration(f.r.Live().Int(state.FullDays))*24*time.Hour + fullBackupTime
	}
	return time.Since(s.restorable).Abs() > allowed
}

// problem says why the backups are not current; "" if they are.
func (f *Feature) problem(s freshness) string {
	unsound := f.unsound()
	if s.stopped == "" && unsound == "" && !f.overdue(s) && f.missingAlarms() == nil {
		return ""
	}

	switch err := cmp.Or(f.r.Jobs().Status(jobRepository).Failure(), f.logState().err); {
	case s.stopped != "":
		return s.stopped
	case err != nil:
		return fault.Explain(err)
	case unsound != "":
		return unsound
	case s.restorable.IsZero():
		return textNoFullBackup.Text()
	}
	return textLastMoment.Text(s.restorable.UTC().Format(time.RFC3339))
}

func (f *Feature) missingAlarms() []health.Alarm {
	if s := f.r.Jobs().Status(jobRepository); isMissing(s.Failure()) {
		return []health.Alarm{alarmMissing.AlarmSince(s.FailingSince, fault.Explain(s.Failure()))}
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	return f.stray
}

// staleAlarms raises backup-stale, unless one of this node's other alarms already says that backups have stopped.
func (f *Feature) staleAlarms(others []health.Alarm) []health.Alarm {
	s, expected := f.freshness()
	stale, delay := expected && f.overdue(s), min(f.allowedLag(), maxStaleDelay)
	if s.restorable.IsZero() && s.stopped == "" {
		delay = fullBackupTime
	}
	f.mu.Lock()
	if !stale {
		f.staleSince = time.Time{}
	} else if f.staleSince.IsZero() {
		f.staleSince = time.Now()
	}
	since := f.staleSince
	f.mu.Unlock()
	if !stale || time.Since(since) < delay || slices.ContainsFunc(others, func(a health.Alarm) bool { return a.Is(alarmLogBehind) || a.Is(alarmMissing) }) {
		return nil
	}
	return []health.Alarm{alarmStale.AlarmSince(since, reasonStale.Text(s.location, f.problem(s)))}
}

func (f *Feature) freshnessMetrics() []metric.Sample {
	s, expected := f.freshness()
	if !expected {
		return nil
	}
	return []metric.Sample{metric.Gauge("muster_backup_restorable_timestamp_seconds", "Unix time of the last moment that scheduled backups can restore. 0: no full backup is complete yet.", float64(max(s.restorable.Unix(), 0)))}
}

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	return []health.Check{{Name: "backups", Run: func(context.Context) ([]health.Result, error) {
		s, expected := f.freshness()
		if !expected {
			return nil, nil
		}
		problem := f.problem(s)
		return []health.Result{alarmStale.Result(problem == "", s.location).Because(reasonStale.Text(s.location, problem))}, nil
	}}, {Name: "backups-off-disk", Run: f.checkOffDisk}}
}
