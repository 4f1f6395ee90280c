package postgres

import (
	"errors"
	"sync/atomic"
	"time"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/internal/process/metric"
	"muster/monitor/health"
)

var (
	alarmFailed = health.DeclareAlarm(health.Condition{Name: "postgresql-failed", Scope: health.Cluster, Severity: health.Warning,
		Title: "The export to PostgreSQL fails", Page: "integrations/postgresql", System: "postgresql", Action: "postgresql.test",
		Effect: "The export of messages to the PostgreSQL archive is failing. Messages stay on the nodes and are exported later.",
		Remedy: "Test the connection to PostgreSQL, and fix the step that fails."})
	alarmLag = health.DeclareAlarm(health.Condition{Name: "postgresql-lag", Scope: health.Cluster, Severity: health.Warning,
		Title: "The export to PostgreSQL is behind", Page: "integrations/postgresql", System: "postgresql", Action: "postgresql.status",
		Effect: "The export of messages to PostgreSQL is behind by more than `postgresql.max_lag`. Unexported messages do not expire, so the nodes' disks can fill up.",
		Remedy: "Follow the progress. The alarm is expected during a backfill."})
	alarmLoss = health.DeclareAlarm(health.Condition{Name: "postgresql-data-missing", Scope: health.Cluster, Severity: health.Critical,
		Title: "PostgreSQL lacks exported messages", Page: "integrations/postgresql", System: "postgresql",
		Effect: "The PostgreSQL database was restored, emptied or replaced, and now lacks archived messages that the nodes no longer store. The export, searches and queries for old history are stopped.",
		Remedy: "Restore a newer backup of the database. If there is none, run `muster postgresql accept-loss`."})
	alarmBlocking = health.DeclareAlarm(health.Condition{Name: "postgresql-blocking", Scope: health.Node, Severity: health.Critical, Separate: true,
		Title: "Messages are rejected because PostgreSQL is unavailable", Page: "integrations/postgresql", System: "postgresql", Action: "postgresql.test",
		Effect: "This node rejects messages because it cannot write them to PostgreSQL, and `postgresql.blocking` requires archiving before delivery.",
		Remedy: "Test the connection to PostgreSQL from the affected node. To deliver messages meanwhile, set `postgresql.blocking` to false."})
)

const (
	failedAfter  = 30 * time.Second // a restart or failover of PostgreSQL raises no alarm
	blockedShown = 5 * time.Minute  // after the last rejected message, if none follows
)

type counts struct{ exported, rawOnly, refused, failedReads atomic.Uint64 }

// blockage is a series of failed writes in blocking mode.
type blockage struct {
	err         error
	since, last time.Time
}

// noteWrite records the result of a write in blocking mode.
func (f *Feature) noteWrite(err error) {
	if err == nil {
		f.blocked.Store(nil)
		return
	}
	now := time.Now()
	b := &blockage{err, now, now}
	if previous := f.blocked.Load(); previous != nil {
		b.since = previous.since
	}
	f.blocked.Store(b)
}

// firstFrom returns the number and time of the first record or archived message from a number on.
func firstFrom(messages fsm.Reader, from uint64) (number uint64, at time.Time) {
	message.EachArchival(messages, from, func(a *message.Archival) bool {
		number, at = a.Number, a.Time
		return false
	})
	compliance.Each(messages, from, func(r *compliance.Record) bool {
		if r.Preserved && (number == 0 || r.Number < number) { // its time says nothing about the export
			return true
		}
		if number == 0 || r.Number < number {
			number, at = r.Number, r.Time
		}
		return false
	})
	return number, at
}

// oldestUnexported returns the time of the first message from a cursor on; false if there is none.
func oldestUnexported(messages fsm.Reader, next uint64) (time.Time, bool) {
	number, at := firstFrom(messages, next)
	return at, number != 0
}

// lag returns the age of the oldest unexported message.
func (f *Feature) lag() time.Duration {
	if at, ok := oldestUnexported(f.messages, compliance.ExportCursor(f.messages).Next); ok {
		return max(0, time.Since(at))
	}
	return 0
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() (all []health.Alarm) {
	if !f.configured() {
		if f.messages != nil && f.live.Bool(setBlocking) {
			all = append(all, alarmFailed.Alarm(reasonNoServer.Text()))
		}
		return all
	}
	if b := f.blocked.Load(); b != nil && f.live.Bool(setBlocking) && time.Since(b.last) < blockedShown {
		all = append(all, alarmBlocking.AlarmSince(b.since, reasonBlocking.Text(describe(b.err))))
	}
	job := f.jobs.Status(jobName)
	switch err := job.Failure(); {
	case !job.Running:
		return all
	case errors.Is(err, errLoss):
		all = append(all, alarmLoss.AlarmSince(job.FailingSince, textLoss.Text()))
	case err != nil && (time.Since(job.FailingSince) >= failedAfter || isUnusable(err)):
		all = append(all, alarmFailed.AlarmSince(job.FailingSince, reasonFailed.Text(err.Error())))
	}
	if lag, limit := f.lag(), f.live.Duration(setMaxLag); lag > limit {
		all = append(all, alarmLag.Alarm(reasonLag.Text(limit.String())))
	}
	return all
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	var lag time.Duration
	if f.configured() {
		lag = f.lag()
	}
	return []metric.Sample{
		metric.Gauge("muster_postgresql_lag_seconds", "Age of the oldest message that is not exported to PostgreSQL; 0 if there is none.", lag.Seconds()),
		metric.Counter("muster_postgresql_exported_total", "Messages that this node has exported to PostgreSQL.", float64(f.counts.exported.Load())),
		metric.Counter("muster_postgresql_text_rejected_total", "Messages whose text PostgreSQL rejected, and which it stores as raw bytes only.", float64(f.counts.rawOnly.Load())),
		metric.Counter("muster_postgresql_blocked_total", "Messages that blocking mode rejected because PostgreSQL did not commit them.", float64(f.counts.refused.Load())),
		metric.Counter("muster_postgresql_archive_errors_total", "MAM queries that failed because PostgreSQL could not serve them.", float64(f.counts.failedReads.Load())),
	}
}
