package backups

import (
	"time"

	"muster/internal/fault"
	"muster/internal/process/metric"
	"muster/internal/storage/backupstore"
	"muster/monitor/health"
)

const (
	minAlarmLag = 10 * time.Second // for short intervals, so that an election raises no alarm
	maxFileLag  = time.Hour        // from the upload of a file to the end of its copy
	gapNotice   = 24 * time.Hour   // for which a gap is reported
)

// restorable returns the latest moment that the current timeline restores; zero if it has no intact base backup.
func restorable(s backupstore.LogStatus) time.Time {
	if d := s.Verification.Damaged[s.Base.Backup]; d.Broken || s.Base.Backup == "" {
		return d.Until
	}
	return s.Head.Point.Time()
}

func (f *Feature) allowedLag() time.Duration {
	return max(2*f.r.Live().Duration(setLogInterval), minAlarmLag)
}

// lagCause explains why archiving is behind.
func (s logState) lagCause() string {
	if s.err != nil {
		return fault.Explain(s.err)
	}
	return textLogSlow.Text()
}

func (f *Feature) logAlarms() (all []health.Alarm) {
	state := f.logState()
	if state.since.IsZero() {
		return nil
	}
	raise := func(c health.Condition, since time.Time, reason string) {
		all = append(all, c.AlarmSince(since, reason))
	}
	status, archived := f.host.Archiver().Status(), state.since
	if !status.Head.Written.IsZero() {
		archived = status.Head.Point.Time()
	}
	if min(time.Since(archived).Abs(), time.Since(state.since)) > f.allowedLag() && !isMissing(state.err) {
		raise(alarmLogBehind, archived, reasonLogBehind.Text(f.location(), archived.UTC().Format(time.RFC3339), state.lagCause()))
	}
	if !status.Copying.IsZero() && time.Since(status.Copying) > maxFileLag {
		raise(alarmFilesBehind, status.Copying, reasonFilesBehind.Text(f.location(), status.Copying.UTC().Format(time.RFC3339)))
	}
	if h := status.Head; h.Gap != "" && (status.Base.Backup == "" || time.Since(h.Started) < gapNotice) {
		raise(alarmLogGap, h.Started, reasonLogGap.Text(f.location(), h.Started.UTC().Format(time.RFC3339), h.Gap))
	}
	return all
}

// failures returns the reasons of this node's backup alarms, and a failure of log archiving that has raised none yet.
func (f *Feature) failures() (all []string) {
	err := f.logState().err
	for _, a := range f.Alarms() {
		if a.Is(alarmLogBehind) {
			err = nil
		}
		if !a.Is(alarmUnconfirmed) && !a.Is(alarmMissing) { // the listing reports the latter
			all = append(all, a.Reason)
		}
	}
	if err != nil && !isMissing(err) {
		all = append(all, fault.Explain(err))
	}
	return all
}

// unarchivedFiles returns the number of uploaded files that the log archive lacks.
func (f *Feature) unarchivedFiles() int64 {
	if f.logState().since.IsZero() {
		return 0
	}
	return f.host.Archiver().Status().Unreadable
}

func (f *Feature) logMetrics() []metric.Sample {
	if f.logState().since.IsZero() {
		return nil
	}
	s := f.host.Archiver().Status()
	unix := func(t time.Time) float64 { return float64(max(t.Unix(), 0)) }
	return []metric.Sample{
		metric.Gauge("muster_backup_verified_timestamp_seconds", "Unix time of the latest scheduled backup verification. 0: none yet.", unix(s.Verification.Time)),
		metric.Counter("muster_backup_log_segments_total", "Log segments that this node has archived.", float64(s.Segments)),
		metric.Counter("muster_backup_log_bytes_total", "Stored bytes of the log segments that this node has archived.", float64(s.Bytes)),
		metric.Counter("muster_backup_log_seconds_total", "Time that this node has spent archiving log segments.", s.Busy.Seconds()),
	}
}
