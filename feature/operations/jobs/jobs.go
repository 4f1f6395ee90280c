// Package jobs reports on the background jobs of all nodes: muster job list, metrics and an alarm.
//
// Callers: cmd/internal/modules lists it. The jobs themselves run in router/jobs.
//
// Scenario tests are in cmd/internal/scenarios/jobs_test.go.
package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/internal/process/panics"
	"muster/internal/rpc"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

const (
	askStatus rpc.Node[rpc.None, []Job] = "job.status"

	askTimeout   = 3 * time.Second
	alarmAfter   = 5 * time.Minute // of failures without a success
	maxKeysShown = 5               // failing keys in one error text; a job can have thousands
)

var (
	alarmFailed = health.DeclareAlarm(health.Condition{Name: "job-failed/JOB", Scope: health.Node, Severity: health.Warning,
		Title: "Background job %s is failing", Check: "jobs", Passed: "No background job is failing", Group: health.Services, Page: "do/job.list", Action: "job.list job=JOB",
		Effect: "The job's work is delayed. It is retried with a backoff, and raises the alarm after five minutes of failures.",
		Remedy: "Read the job's error, and fix its cause. Report a panic as a bug, with the stack from the node's log."})

	textFailed  = phrase.New("alarm.job-failed.reason", "background job %s is failing, so its work is delayed: %s. Retrying; check it with muster job list")
	textWorking = phrase.New("job.working", "No job is failing.")
	textFailing = phrase.New("job.failing", "Failing jobs: %s.")
	textStopped = phrase.New("job.stopped", "Jobs that are not running: %s.")
	textBoth    = phrase.New("job.failing-stopped", "Failing jobs: %s. Jobs that are not running: %s.")
)

// Feature reports on jobs.
type Feature struct{ r *router.Router }

var (
	_ health.Reporter    = (*Feature)(nil)
	_ metric.Source      = (*Feature)(nil)
	_ operation.Declarer = (*Feature)(nil)
)

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	reg.OnCallNode(askStatus, f.answerStatus)
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("job.list", operation.HelpDesk, "List the cluster's background jobs with their node, last success and last error.", f.list),
	}
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() (all []health.Alarm) {
	for _, s := range f.r.Jobs().Statuses() {
		if keys := slices.DeleteFunc(slices.Clone(s.FailingKeys), func(k jobs.Status) bool { return !alarming(k) }); len(keys) > 0 {
			all = append(all, alarm(s.Name, keys[0].FailingSince, describeKeys(keys)))
		} else if len(s.FailingKeys) == 0 && alarming(s) {
			all = append(all, alarm(s.Name, s.FailingSince, describe(s.LastError)))
		}
	}
	return all
}

// alarming reports whether a job or key raises job-failed.
func alarming(s jobs.Status) bool {
	_, panicked := errors.AsType[*panics.Error](s.LastError)
	return !s.FailingSince.IsZero() && s.LastFailure.Sub(s.FailingSince) >= alarmAfter && (!s.OwnAlarm || panicked)
}

func alarm(job string, since time.Time, problem string) health.Alarm {
	return alarmFailed.Of(job).AlarmSince(since, textFailed.Text(job, problem))
}

// describeKeys returns the names and errors of failing keys.
func describeKeys(keys []jobs.Status) string {
	var parts []string
	for _, k := range keys[:min(len(keys), maxKeysShown)] {
		parts = append(parts, k.Name+": "+describe(k.LastError))
	}
	if omitted := len(keys) - len(parts); omitted > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", omitted))
	}
	return strings.Join(parts, " | ")
}

// describe returns an error's text for administrators.
func describe(err error) string {
	err = jobs.Redact(err)
	if e, ok := errors.AsType[*fault.Error](err); ok && e.Text != "" {
		return e.Text
	}
	return err.Error()
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() (all []metric.Sample) {
	for _, s := range f.r.Jobs().Statuses() {
		name := metric.Label{Name: "name", Value: s.Name} // "job" is Prometheus's own label
		all = append(all, metric.Gauge("muster_job_running", "1 while a background job runs on this node.", metric.Flag(s.Running), name),
			metric.Gauge("muster_job_failing", "1 while a background job runs on this node and its last attempt failed.", metric.Flag(!s.FailingSince.IsZero()), name))
		if s.Running && !s.LastSuccess.IsZero() {
			all = append(all, metric.Gauge("muster_job_last_success_timestamp_seconds", "Unix time of the last success of a background job that runs on this node.", float64(s.LastSuccess.Unix()), name))
		}
	}
	return all
}

// The states of a job.
const (
	running    = "running"
	failing    = "failing"
	held       = "awaiting-restore"
	notRunning = "not-running" // on any node that answered
)

// Query selects jobs.
type Query struct {
	Job string `json:"job" label:"Job" arg:"" optional:"" help:"Show only this job."`
}

// List is the state of the jobs across the cluster.
type List struct {
	operation.Sentence
	Jobs []Job `json:"jobs"`
}

// Job is a job on one node. Nodes of different releases exchange it, so a job with keys is one Job too.
type Job struct {
	Job         string         `json:"job"`
	Placement   jobs.Placement `json:"placement"`
	Node        string         `json:"node"`
	State       string         `json:"state"`
	LastSuccess time.Time      `json:"last_success,omitzero"`
	LastFailure time.Time      `json:"last_failure,omitzero"`
	LastError   string         `json:"last_error"`
}

// answerStatus returns the jobs that run on this node.
func (f *Feature) answerStatus(rpc.None) []Job {
	var all []Job
	for _, s := range f.r.Jobs().Statuses() {
		j := Job{Job: s.Name, Placement: s.Where, State: running, LastSuccess: s.LastSuccess.Truncate(time.Second), LastFailure: s.LastFailure.Truncate(time.Second)}
		if len(s.FailingKeys) > 0 {
			j.LastError = describeKeys(s.FailingKeys)
		} else if s.LastError != nil {
			j.LastError = describe(s.LastError)
		}
		switch {
		case !s.Running:
			continue
		case s.Held:
			j.State = held
		case !s.FailingSince.IsZero():
			j.State = failing
		}
		all = append(all, j)
	}
	return all
}

// collect returns the jobs of all nodes, sorted by name, and the nodes that did not answer.
func (f *Feature) collect(ctx context.Context) (all []Job, silent []string) {
	reports, silent := f.r.Survey(ctx, askTimeout, askStatus, rpc.None{})
	for _, report := range reports {
		for _, j := range report.Value {
			j.Node = report.Node.Name
			all = append(all, j)
		}
	}
	for _, s := range f.r.Jobs().Statuses() {
		if !slices.ContainsFunc(all, func(j Job) bool { return j.Job == s.Name }) {
			all = append(all, Job{Job: s.Name, Placement: s.Where, State: notRunning})
		}
	}
	slices.SortFunc(all, func(a, b Job) int { return cmp.Or(strings.Compare(a.Job, b.Job), strings.Compare(a.Node, b.Node)) })
	return all, silent
}

func (f *Feature) list(ctx context.Context, q *Query) (*List, error) {
	all, _ := f.collect(ctx)
	all = slices.DeleteFunc(all, func(j Job) bool { return q.Job != "" && j.Job != q.Job })
	if q.Job != "" && len(all) == 0 {
		return nil, fault.New(fault.NotFound, "job.list", q.Job, "there is no such job: list them with muster job list")
	}
	return &List{Text: summary(all), Jobs: all}, nil
}

// summary names the jobs whose work is not being done.
func summary(all []Job) string {
	switch failed, stopped := strings.Join(namesIn(all, failing), ", "), strings.Join(namesIn(all, notRunning), ", "); {
	case failed != "" && stopped != "":
		return textBoth.Text(failed, stopped)
	case failed != "":
		return textFailing.Text(failed)
	case stopped != "":
		return textStopped.Text(stopped)
	}
	return textWorking.Text()
}
