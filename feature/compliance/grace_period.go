package compliance

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/feature/records/state"
	"muster/fsm/config"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/log"
	"muster/monitor/health"
)

// A retention change that would delete existing data waits for retention.grace.

var (
	alarmPending = health.DeclareAlarm(health.Condition{Name: "retention-pending", Scope: health.Cluster, Severity: health.Warning,
		Title: "A retention change will delete existing data", Page: "compliance/retention", Action: "retention.pending",
		Effect: "Existing messages, compliance records or files will be deleted when the grace period (`retention.grace`) ends. A retention setting or rule was changed, a user joined a group that has a retention rule, a legal hold was released, or the cluster was restored from a backup.",
		Remedy: "See how much data will be deleted. If the deletion is not intended, run `muster retention cancel NAME`."})

	textAlarmPending = phrase.New("alarm.retention-pending", "existing data will be deleted starting at %s because of %s; check it with muster retention pending, and stop it with muster retention cancel")
	textNonePending  = phrase.New("retention.none-pending", "No deletion is pending.")
	textCanceled     = phrase.New("retention.canceled", "The deletion is canceled, and %s is %s again.")
)

func (f *Feature) retentionOperations() []operation.Operation {
	return []operation.Operation{
		complianceapi.OpRetentionPreview.Handle(f.preview),
		complianceapi.OpRetentionPending.Handle(f.listPending),
		complianceapi.OpRetentionCancel.Handle(f.cancelPending),
	}
}

// followLimits applies the changed limits that delete nothing or have waited long enough, and starts the grace period of the others.
func (f *Feature) followLimits(ctx context.Context) error {
	for ctx.Err() == nil {
		now := state.DeletionTime(f.r.State(), time.Now())
		limits := state.Limits(f.r.State(), now)
		changed := slices.DeleteFunc(slices.Clone(limits), func(l state.Limit) bool { return l.Stored })
		for i := range changed {
			changed[i].Since = time.Time{}
		}
		if len(changed) == 0 {
			i := slices.IndexFunc(limits, func(l state.Limit) bool { return l.Applied != l.Wanted && (l.Since.IsZero() || !now.Before(f.due(l))) })
			if i < 0 {
				break
			}
			changed = append(changed, f.advance(ctx, limits, i))
		}
		if err := f.r.Propose(ctx, state.LimitsEntry(changed...)); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// advance returns the next state of a limit that is new or due.
func (f *Feature) advance(ctx context.Context, limits []state.Limit, i int) state.Limit {
	l, now := limits[i], state.LatestTime(f.r.State(), time.Now())
	if l.Since.IsZero() && f.grace() > 0 && f.estimate(ctx, limits, i, now.Add(f.grace()), nil).Deletes() {
		l.Since = f.r.State().Clock().Now
		f.r.Logger().Warn("retention_change_pending", "limit", nameOf(l), "from", valueOf(l, l.Applied), "to", valueOf(l, l.Wanted), "due", f.due(l))
		return l
	}
	f.r.Logger().Info("retention_change_applied", "limit", nameOf(l), "value", valueOf(l, l.Wanted))
	l.Applied, l.Since = l.Wanted, time.Time{}
	return l
}

// noteRecorded tells the control log that there may be records, so that deleting a user spares the files that they link to.
func (f *Feature) noteRecorded(ctx context.Context) error {
	if state.RecordedNoted(f.r.State()) {
		return nil
	}
	some := f.recorder.Active()
	state.Each(f.r.Messages(), 0, func(*state.Record) bool { some = true; return false })
	if !some {
		return nil
	}
	return f.r.Propose(ctx, state.RecordedEntry())
}

// noteDomains tells the control log which domains are local, so that removing one shortens the retention of no record.
func (f *Feature) noteDomains(ctx context.Context) error {
	if e := state.DomainsEntry(f.r.State()); e != nil && state.RecordedNoted(f.r.State()) {
		return f.r.Propose(ctx, e)
	}
	return nil
}

func (f *Feature) grace() time.Duration { return state.Grace.Get(f.r.State(), 0) }

func (f *Feature) due(l state.Limit) time.Time { return l.Since.Add(f.grace()) }

func waits(l state.Limit) bool { return l.Applied != l.Wanted && !l.Since.IsZero() }

// waiting returns the names of the pending deletions, and when their grace periods started.
func (f *Feature) waiting() (names []string, since []time.Time) {
	for _, l := range state.Limits(f.r.State(), time.Now()) {
		if waits(l) {
			names, since = append(names, nameOf(l)), append(since, l.Since)
		}
	}
	for _, n := range f.waitingMembers() {
		names, since = append(names, n.name()), append(since, n.since)
	}
	for _, r := range state.PendingReleases(f.r.State()) {
		names, since = append(names, holdScope+r.Hold), append(since, r.Since)
	}
	return names, since
}

func (f *Feature) graceAlarms() []health.Alarm {
	names, since := f.waiting()
	if len(names) == 0 {
		return nil
	}
	first := slices.MinFunc(since, time.Time.Compare).Add(f.grace())
	return []health.Alarm{alarmPending.Alarm(textAlarmPending.Text(stamp(first), strings.Join(names[:min(len(names), 10)], ", ")))}
}

func (f *Feature) graceMetric() metric.Sample {
	names, _ := f.waiting()
	return metric.Gauge("muster_retention_pending", "Retention changes that will delete existing data when their grace period ends.", float64(len(names)))
}

func (f *Feature) listPending(ctx context.Context, _ *complianceapi.None) (*complianceapi.Deletions, error) {
	out := f.pending(ctx, f.grace())
	if len(out.Deletions) == 0 {
		out.Text = textNonePending.Text()
	}
	return out, nil
}

// pending returns the deletions that wait, as they would be with a grace period.
func (f *Feature) pending(ctx context.Context, grace time.Duration) *complianceapi.Deletions {
	ctx, cancel := context.WithTimeout(ctx, 3*estimateTime)
	defer cancel()
	out, now := &complianceapi.Deletions{Deletions: []complianceapi.Deletion{}}, time.Now()
	limits := state.Limits(f.r.State(), now)
	due := func(since time.Time) time.Time { return now.Add(max(0, since.Add(grace).Sub(now))) }
	for i, l := range limits {
		if waits(l) {
			out.Deletions = append(out.Deletions, f.estimate(ctx, limits, i, due(l.Since), nil))
		}
	}
	for _, n := range f.waitingMembers() {
		out.Deletions = append(out.Deletions, f.estimateMembers(ctx, n, due(n.since)))
	}
	for _, r := range state.PendingReleases(f.r.State()) {
		out.Deletions = append(out.Deletions, releaseDeletion(r.Hold, due(r.Since)))
	}
	return out
}

func (f *Feature) cancelPending(ctx context.Context, in *complianceapi.Cancellation) (*complianceapi.Done, error) {
	for _, l := range state.Limits(f.r.State(), time.Now()) {
		if l.Applied != l.Wanted && strings.EqualFold(nameOf(l), strings.TrimSpace(in.Name)) {
			return &complianceapi.Done{Text: textCanceled.Text(nameOf(l), valueOf(l, l.Applied))}, f.r.Propose(ctx, revert(l))
		}
	}
	for _, n := range f.waitingMembers() {
		if strings.EqualFold(n.name(), strings.TrimSpace(in.Name)) {
			return &complianceapi.Done{Text: textMembersCanceled.Text(n.title())}, f.r.Propose(ctx, state.CancelMembersEntry(n.rule.Name))
		}
	}
	for _, r := range state.PendingReleases(f.r.State()) {
		if holdScope+r.Hold == strings.TrimSpace(in.Name) {
			return &complianceapi.Done{Text: textHoldStays.Text(r.Hold)}, f.r.Propose(ctx, state.ForgetReleaseEntry(r.Hold))
		}
	}
	return nil, fault.New(fault.NotFound, "retention.cancel", in.Name, "no deletion with this name is pending; list them with muster retention pending")
}

// revert returns the entry that configures a limit's applied value.
func revert(l state.Limit) *log.Entry {
	switch rule, isRule := l.Rule(l.Applied); {
	case isRule && l.Applied == state.NoRule:
		return state.RemoveRuleEntry(rule.Scope, rule.Name)
	case isRule:
		return state.RuleEntry(rule)
	case l.Applied == state.ParseLimit(l.Name, nil):
		return config.ResetEntry(l.Name, 0)
	case l.Name == state.MaxBytes.Name():
		return config.SetEntry(l.Name, strconv.FormatInt(l.Applied, 10), 0)
	}
	return config.SetEntry(l.Name, time.Duration(l.Applied).String(), 0)
}
