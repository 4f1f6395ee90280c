package postgres

import (
	"errors"
	"sync/atomic"
	"time"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/internal/process/metric"
	"muster/monitor"
)

var (
	alarmFailed = monitor.DeclareAlarm("postgresql-failed", monitor.Warning,
		"The export of messages to the PostgreSQL archive is failing. Messages stay on the nodes and are exported later.",
		"Diagnose with `muster test postgresql`.")
	alarmLag = monitor.DeclareAlarm("postgresql-lag", monitor.Warning,
		"The export of messages to PostgreSQL is behind by more than `postgresql.max_lag`. Unexported messages do not expire, so the nodes' disks can fill up.",
		"Follow the progress with `muster status postgresql`. The alarm is expected during a backfill.")
	alarmLoss = monitor.DeclareAlarm("postgresql-data-missing", monitor.Critical,
		"The PostgreSQL database was restored, emptied or replaced, and now lacks archived messages that the nodes no longer store. The export, searches and queries for old history are stopped.",
		"Restore a newer backup of the database. If there is none, run `muster postgresql accept-loss`.")
	alarmBlocking = monitor.DeclareAlarm("postgresql-blocking", monitor.Critical,
		"This node rejects messages because it cannot write them to PostgreSQL, and `postgresql.blocking` requires archiving before delivery.",
		"Diagnose with `muster test postgresql`. To deliver messages meanwhile, set `postgresql.blocking` to false.")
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

// Alarms implements monitor.Reporter.
func (f *Feature) Alarms() (all []monitor.Alarm) {
	if !f.configured() {
		if f.messages != nil && f.live.Bool(setBlocking) {
			all = append(all, monitor.Alarm{Name: alarmFailed, Severity: monitor.Warning, Reason: reasonNoServer.Text()})
		}
		return all
	}
	if b := f.blocked.Load(); b != nil && f.live.Bool(setBlocking) && time.Since(b.last) < blockedShown {
		all = append(all, monitor.Alarm{Name: alarmBlocking, Severity: monitor.Critical, Since: b.since, Reason: reasonBlocking.Text(describe(b.err))})
	}
	job := f.jobs.Status(jobName)
	switch err := job.Failure(); {
	case !job.Running:
		return all
	case errors.Is(err, errLoss):
		all = append(all, monitor.Alarm{Name: alarmLoss, Severity: monitor.Critical, Since: job.FailingSince, Reason: textLoss.Text()})
	case err != nil && (time.Since(job.FailingSince) >= failedAfter || isUnusable(err)):
		all = append(all, monitor.Alarm{Name: alarmFailed, Severity: monitor.Warning, Since: job.FailingSince, Reason: reasonFailed.Text(err.Error())})
	}
	if lag, limit := f.lag(), f.live.Duration(setMaxLag); lag > limit {
		all = append(all, monitor.Alarm{Name: alarmLag, Severity: monitor.Warning, Reason: reasonLag.Text(limit.String())})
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
