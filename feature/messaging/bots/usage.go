package bots

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/feature/identity/bots/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/model/botapi"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

const (
	reportInterval = 30 * time.Second // between a node's usage entries, so that messages cause no control log writes of their own
	maxReported    = 500              // credentials per entry
	alarmRefusals  = 3                // in a row
	alarmLifetime  = 24 * time.Hour   // after the last refusal
)

var (
	alarmRefused = health.DeclareAlarm(health.Condition{Name: "webhook-refused", Scope: health.Cluster, Severity: health.Warning,
		Title: "Messages from a webhook or bot are rejected", Page: "features/webhook", Action: "webhook.list",
		Effect: "An incoming webhook may not post in its MUC room, for example because the room was made members-only, or the last three or more requests of a webhook or bot were refused. Its messages are not delivered.",
		Remedy: "Fix the error that `muster webhook list` or `muster bot list` shows, or revoke the webhook. After refused requests, the alarm clears with an accepted message, or after 24 hours without requests."})
	textRefused = phrase.New("alarm.webhook-refused", "webhooks or bots whose messages are refused: %d, including %s (%s); see muster webhook list and muster bot list")
)

// usage collects the outcomes of this node's requests.
type usage struct {
	mu       sync.Mutex
	pending  map[string]*state.Usage // by credential ID; not yet in the control log
	outcomes map[string]int
	bounced  atomic.Pointer[bounce]    // the latest
	barred   atomic.Pointer[[]refused] // as of the last report, because rooms change too often to read them for each call of Alarms

	failingMu sync.Mutex
	failing   []*state.Credential
	current   atomic.Bool // failing reflects the table
}

func (f *Feature) setupUsage(reg *router.Registry) {
	f.usage.pending, f.usage.outcomes = map[string]*state.Usage{}, map[string]int{}
	reg.Watch(state.Credentials, func(fsm.Change) { f.usage.current.Store(false) })
	reg.OnReload(func() { f.usage.current.Store(false) })
	reg.Schedule(router.Job{Name: "bot-usage", Where: jobs.EveryNode, Every: reportInterval, Step: f.reportUsage})
}

func outcomeOf(receipt *botapi.Receipt, err error) string {
	switch code := fault.CodeOf(err); {
	case err == nil && receipt.Duplicate:
		return "duplicate"
	case err == nil:
		return "sent"
	case code == fault.Unauthorized:
		return "unauthorized"
	case code == fault.Overloaded:
		return "rate_limited"
	case code.Retryable():
		return "unavailable"
	}
	return "refused"
}

// record counts a request. id is empty if it had no valid credential.
func (u *usage) record(id string, receipt *botapi.Receipt, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.outcomes[outcomeOf(receipt, err)]++; id == "" {
		return
	}
	seen := cmp.Or(u.pending[id], &state.Usage{Id: id})
	if u.pending[id] = seen; err == nil {
		seen.Used, seen.Refusals = time.Now().UnixNano(), 0
	} else {
		seen.Failed, seen.Error, seen.Refusals = time.Now().UnixNano(), fsm.Text(fault.Public(err)), seen.Refusals+1
	}
	if err == errRateLimited {
		seen.Limited, seen.LimitedAt = seen.Limited+1, seen.Failed
	}
}

// of returns a credential's usage, including what this node has yet to report. c may be nil.
func (u *usage) of(c *state.Credential) *state.Usage {
	u.mu.Lock()
	defer u.mu.Unlock()
	return state.Merge(c.GetUsage(), u.pending[c.GetId()])
}

func (f *Feature) reportUsage(ctx context.Context) (more bool, err error) {
	f.abandoned.expire()
	u := &f.usage
	u.barred.Store(new(barredWebhooks.Get(f.r.State())))

	u.mu.Lock()
	all := slices.Collect(maps.Values(u.pending))
	clear(u.pending)
	u.mu.Unlock()
	for batch := range slices.Chunk(all, maxReported) {
		if err == nil {
			err = f.r.Propose(ctx, state.UsageEntry(batch...))
		}
		if err != nil {
			u.putBack(batch)
		}
	}
	if err != nil {
		return false, err
	}
	return false, errors.Join(f.announceLosses(ctx), f.notifyOwners(ctx))
}

func (u *usage) putBack(batch []*state.Usage) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, seen := range batch {
		u.pending[seen.Id] = state.Merge(seen, u.pending[seen.Id])
		u.pending[seen.Id].Id = seen.Id
	}
}

func refusedRecently(c *state.Credential) bool {
	return time.Since(timeOf(c.Usage.GetFailed())) <= alarmLifetime
}

func failing(c *state.Credential) bool {
	return c.Usage.GetRefusals() >= alarmRefusals && refusedRecently(c)
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	return slices.Concat(f.refusalAlarms(), f.lossAlarms(), f.bounceAlarms())
}

// troubled returns the credentials that raise an alarm, without scanning an unchanged table.
func (f *Feature) troubled() []*state.Credential {
	u := &f.usage
	u.failingMu.Lock()
	defer u.failingMu.Unlock()
	if !u.current.Swap(true) {
		u.failing = state.All(f.r.State())
	}
	u.failing = slices.DeleteFunc(u.failing, func(c *state.Credential) bool { return !failing(c) && !limitedRecently(c) })
	return slices.Clone(u.failing)
}

func (f *Feature) refusalAlarms() []health.Alarm {
	var all []refused
	if barred := f.usage.barred.Load(); barred != nil {
		all = slices.Clone(*barred)
	}
	for _, c := range f.troubled() {
		if failing(c) && !slices.ContainsFunc(all, func(r refused) bool { return r.id == c.Id }) {
			all = append(all, refused{c.Id, cmp.Or(c.Name, c.Account), c.Usage.Error})
		}
	}

	if len(all) == 0 {
		return nil
	}
	return []health.Alarm{alarmRefused.Alarm(textRefused.Text(len(all), all[0].name, all[0].why))}
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() (all []metric.Sample) {
	f.usage.mu.Lock()
	defer f.usage.mu.Unlock()
	for _, outcome := range []string{"sent", "duplicate", "refused", "rate_limited", "unavailable", "unauthorized"} {
		all = append(all, metric.Counter("muster_bot_requests_total", "Requests of bots and incoming webhooks to this node, by outcome.",
			float64(f.usage.outcomes[outcome]), metric.Label{Name: "outcome", Value: outcome}))
	}
	return all
}

// timeOf converts Unix nanoseconds; 0 is the zero time.
func timeOf(nanoseconds int64) time.Time {
	if nanoseconds == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanoseconds).UTC()
}
