package journal

import (
	"errors"
	"time"

	compliance "muster/feature/records/state"
	"muster/fsm/config"
	"muster/internal/process/metric"
	"muster/monitor/health"
)

var (
	alarmFailed = health.DeclareAlarm(health.Condition{Name: "journal-failed", Scope: health.Cluster, Severity: health.Warning,
		Title: "Journal emails cannot be sent", Page: "integrations/journal", System: "journal", Action: "journal.test",
		Effect: "Journal emails cannot be sent to the email archiving service. The compliance records stay on the nodes and are sent later.",
		Remedy: "Test the connection to the archiving service, and fix the step that fails."})
	alarmLag = health.DeclareAlarm(health.Condition{Name: "journal-lag", Scope: health.Cluster, Severity: health.Warning,
		Title: "Journal emails are delayed", Page: "integrations/journal", System: "journal", Action: "journal.status",
		Effect: "A day's conversations have still not been sent to the email archiving service, although the day ended more than `journal.max_lag` ago. Unsent compliance records do not expire, so the nodes' disks can fill up.",
		Remedy: "Follow the progress, and raise `journal.connections` if sending is too slow. The alarm is expected while the initial backlog is sent."})
	alarmRefused = health.DeclareAlarm(health.Condition{Name: "journal-refused", Scope: health.Cluster, Severity: health.Warning,
		Title: "Conversations could not be emailed to the archiving service", Page: "integrations/journal", System: "journal", Action: "journal.status",
		Effect: "The email archiving service rejected a conversation's journal email, or an attachment is unreadable. Until the conversation is sent or skipped, its compliance records and all later ones do not expire.",
		Remedy: "Read the reasons in the status. Fix the cause and run `muster journal send`, or skip the rejected conversations permanently with `muster journal skip`."})
)

const (
	failedAfter = 5 * time.Minute // a restart of the SMTP server or greylisting raises no alarm
	lagBudget   = 1000            // records of legal holds that are skipped in search of the oldest live one
)

// oldestWaiting returns the first record that is not sent; nil if there is none. The history that a legal hold copied has old
// times, which say nothing about the journal.
func (f *Feature) oldestWaiting(j compliance.Journal) (oldest *compliance.Record) {
	examined := 0
	compliance.Each(f.messages, max(j.Next, j.Sent), func(r *compliance.Record) bool {
		if examined++; !r.Preserved {
			oldest = r
		}
		return oldest == nil && examined < lagBudget
	})
	return oldest
}

// lag returns how long ago the oldest day that is not journaled ended.
func (f *Feature) lag(j compliance.Journal) time.Duration {
	if r := f.oldestWaiting(j); r != nil {
		return max(0, time.Since(dayOf(r).Add(day)))
	}
	return 0
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() (all []health.Alarm) {
	job := f.job()
	if !job.Running || !f.configured() {
		return nil
	}
	if err := job.Failure(); err != nil && (time.Since(job.FailingSince) >= failedAfter || errors.Is(err, errNoRecipient) || errors.Is(err, errFull)) {
		all = append(all, alarmFailed.AlarmSince(job.FailingSince, reasonFailed.Text(oneLine(err))))
	}
	j := compliance.JournalOf(f.messages)
	if limit := f.live.Duration(setMaxLag); f.lag(j) > limit {
		all = append(all, alarmLag.Alarm(reasonLag.Text(config.Display(setMaxLag.Name(), limit.String()))))
	}
	if len(j.Refused) > 0 {
		all = append(all, alarmRefused.Alarm(reasonRefused.Text(len(j.Refused))))
	}
	return all
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	var (
		j   compliance.Journal
		lag time.Duration
	)
	if f.configured() {
		j = compliance.JournalOf(f.messages)
		lag = f.lag(j)
	}
	return []metric.Sample{
		metric.Gauge("muster_journal_lag_seconds", "Time since the end of the oldest day that is not journaled; 0 if there is none.", lag.Seconds()),
		metric.Gauge("muster_journal_refused_conversations", "Conversations that the archiving service has refused and that are retried.", float64(len(j.Refused))),
		metric.Counter("muster_journal_emails_total", "Journal emails that the archiving service has accepted from this node.", float64(f.emails.Load())),
		metric.Counter("muster_journal_files_omitted_total", "Files that this node's journal emails list without attaching them.", float64(f.omitted.Load())),
	}
}
