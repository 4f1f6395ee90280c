package compliance

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	groups "muster/feature/identity/groups/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/records/state"
	"muster/fsm/config"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
	"muster/internal/format/timetext"
	"muster/internal/phrase"
)

// estimateTime bounds the counting for one limit.
const estimateTime = 3 * time.Second

var (
	textDeletes     = phrase.New("retention.deletes", "Changing %s from %s to %s deletes %s: %d, dated %s to %s. Deletion starts at %s.")
	textDeletesMore = phrase.New("retention.deletes-more", "Changing %s from %s to %s deletes %s: at least %d, the oldest dated %s. Deletion starts at %s.")
	textMayDelete   = phrase.New("retention.may-delete", "Changing %s from %s to %s may delete %s, which could not be counted in time. Deletion starts at %s.")
	textDeletesNone = phrase.New("retention.deletes-none", "This change deletes no existing data.")

	textRecords  = phrase.New("retention.records", "compliance records")
	textMessages = phrase.New("retention.messages", "stored messages")
	textFiles    = phrase.New("retention.files", "uploaded files")

	textMessagesAndFiles = phrase.New("retention.messages-and-files", "stored messages and uploaded files")
	textNoLimit          = phrase.New("retention.unlimited", "unlimited")
	textNoRule           = phrase.New("retention.no-rule", "no rule")
)

// ArchiveCounter is a store that also has the messages that were moved off the nodes.
type ArchiveCounter interface {
	// CountMoved counts those from start to before end. complete is false if there are more.
	CountMoved(ctx context.Context, start, end time.Time) (count int64, oldest, newest time.Time, complete bool, err error)
}

// ArchiveMeter measures the message archive on this node.
type ArchiveMeter interface {
	// FlushedArchiveSize returns its bytes on disk, including the most recent messages.
	FlushedArchiveSize(ctx context.Context) (uint64, error)
}

// Previews reports whether retention.preview knows a setting.
func Previews(setting string) bool {
	return setting == state.Grace.Name() || slices.Contains(state.LimitSettings(), setting)
}

func (f *Feature) preview(ctx context.Context, in *complianceapi.Proposal) (out *complianceapi.Deletions, err error) {
	in.Name, in.Value = strings.TrimSpace(in.Name), strings.ToLower(strings.TrimSpace(in.Value))
	if in.Name == state.Grace.Name() {
		out, err = f.previewGrace(ctx, in.Value)
	} else {
		out, err = f.previewLimit(ctx, in)
	}
	if err == nil && len(out.Deletions) == 0 {
		out.Text = textDeletesNone.Text()
	}
	return out, err
}

func (f *Feature) previewGrace(ctx context.Context, value string) (*complianceapi.Deletions, error) {
	grace := state.DefaultGrace
	if stored, err := storedValue(state.Grace.Name(), value); err != nil {
		return nil, err
	} else if stored != nil {
		grace, _ = time.ParseDuration(*stored) // it is valid
	}
	if grace >= f.grace() {
		return &complianceapi.Deletions{Deletions: []complianceapi.Deletion{}}, nil
	}
	return f.pending(ctx, grace), nil
}

func (f *Feature) previewLimit(ctx context.Context, in *complianceapi.Proposal) (*complianceapi.Deletions, error) {
	proposed, err := f.limitOf(in)
	if err != nil {
		return nil, err
	}
	out, now := &complianceapi.Deletions{Deletions: []complianceapi.Deletion{}}, time.Now()
	limits := state.Limits(f.r.State(), now)
	i := slices.IndexFunc(limits, func(l state.Limit) bool { return l.Name == proposed.Name })
	if i < 0 {
		i, limits = len(limits), append(limits, state.Limit{Name: proposed.Name, Title: proposed.Title, Wanted: state.NoRule, Applied: state.NoRule})
	}
	starts, joined := now.Add(f.grace()), map[string][]string{}
	rule, isRule := proposed.Rule(proposed.Wanted)
	if waits(limits[i]) && limits[i].Wanted == proposed.Wanted {
		starts = f.due(limits[i])
	}
	if isRule && rule.Scope == state.Group {
		joined[rule.Name] = groups.Users(f.r.State(), rule.Name)
	}
	limits[i].Wanted = proposed.Wanted
	if d := f.estimate(ctx, limits, i, starts, joined); d.Deletes() {
		out.Deletions = append(out.Deletions, d)
	}
	return out, nil
}

// limitOf returns the limit that a proposal asks for.
func (f *Feature) limitOf(in *complianceapi.Proposal) (state.Limit, error) {
	if slices.Contains(state.LimitSettings(), in.Name) {
		stored, err := storedValue(in.Name, in.Value)
		return state.Limit{Name: in.Name, Wanted: state.ParseLimit(in.Name, stored)}, err
	}
	scope, name, _ := strings.Cut(in.Name, ":")
	if scope != state.Domain && scope != state.Group {
		return state.Limit{}, fault.New(fault.NotFound, "retention.preview", in.Name,
			"the name must be domain:NAME, group:NAME, "+strings.Join(state.LimitSettings(), ", ")+" or "+state.Grace.Name())
	}
	rule, err := f.ruleFor(scope, strings.TrimSpace(name))
	if rule.Period = state.NoRule; err == nil && in.Value != "default" {
		rule.Period, err = parsePeriod(in.Value)
	}
	return state.Limit{Name: state.RuleName(rule.Scope, rule.Name), Title: rule.Title, Wanted: int64(rule.Period)}, err
}

// storedValue returns the stored form of a setting's value; nil for the default.
func storedValue(name, value string) (*string, error) {
	if value == "default" {
		return nil, nil
	}
	value = config.Normalize(name, value)
	return &value, config.ValidateSetting(name, value)
}

// estimate counts the data that is deleted at a time if limits[i] is applied, and is not deleted otherwise.
func (f *Feature) estimate(ctx context.Context, limits []state.Limit, i int, at time.Time, joined map[string][]string) complianceapi.Deletion {
	ctx, cancel := context.WithTimeout(ctx, estimateTime)
	defer cancel()
	l, changed := limits[i], slices.Clone(limits)
	changed[i].Applied = l.Wanted
	before, after := state.Suppose(f.r.State(), f.r.Messages(), at, limits, joined), state.Suppose(f.r.State(), f.r.Messages(), at, changed, joined)
	d, what := complianceapi.Deletion{Name: nameOf(l), Complete: true, Starts: at.UTC().Truncate(time.Second)}, textMessages
	count := counterOf(ctx, &d)
	switch _, isRule := l.Rule(0); {
	case f.r.Messages() == nil:
	case isRule || l.Name == state.Retention.Name():
		what = textRecords
		d.Complete = f.expiringRecords(ctx, before, after, nil, count) && d.Complete
	case l.Name == state.FileExpiry.Name():
		what = textFiles
		f.expiringFiles(before, after, count)
	case l.InForce() == l.Wanted: // it is not lowered
	case l.Name == state.MaxAge.Name():
		f.expiringMessages(ctx, before, after, &d, count)
		messages := d.Count
		f.expiringFiles(before, after, count)
		if d.Count > messages {
			what = textMessagesAndFiles
		}
	case l.Name == state.MaxBytes.Name():
		f.surplusMessages(ctx, after, &d, count)
	}
	summarize(&d, d.Name, valueOf(l, l.Applied), valueOf(l, l.Wanted), what.Text())
	return d
}

func (f *Feature) expiringFiles(before, after *state.Guard, count func(time.Time) bool) {
	if f.files != nil {
		f.files.Expiring(before, after, count)
	}
}

// counterOf returns a function that adds an item, and reports whether there is time for more.
func counterOf(ctx context.Context, d *complianceapi.Deletion) func(time.Time) bool {
	return func(at time.Time) bool {
		d.Add(1, at, at)
		d.Complete = d.Complete && ctx.Err() == nil
		return ctx.Err() == nil
	}
}

func summarize(d *complianceapi.Deletion, subject, from, to, what string) {
	switch {
	case !d.Deletes():
		d.Summary = textDeletesNone.Text()
	case d.Complete:
		d.Summary = textDeletes.Text(subject, from, to, what, d.Count, stamp(d.Oldest), stamp(d.Newest), stamp(d.Starts))
	case d.Count > 0:
		d.Summary = textDeletesMore.Text(subject, from, to, what, d.Count, stamp(d.Oldest), stamp(d.Starts))
	default:
		d.Summary = textMayDelete.Text(subject, from, to, what, stamp(d.Starts))
	}
}

// expiringRecords reports whether it has counted all records, or all of some parties.
func (f *Feature) expiringRecords(ctx context.Context, before, after *state.Guard, of []state.Party, count func(time.Time) bool) bool {
	shortest, shortens := after.Policies()[0].Shortens(before.Policies()[0])
	for q := (state.Query{Participant: of, End: after.Now().Add(-shortest), Max: 2000}); shortens; {
		page, err := f.source().read(ctx, q)
		if err != nil {
			return false
		}
		for i := range page.Records {
			item := state.Item{Kind: state.Recorded, Parties: page.Records[i].Parties(), Time: page.Records[i].Time}
			if after.Keeps(item, state.Age) == state.Deletable && before.Keeps(item, state.Age) != state.Deletable {
				count(item.Time)
			}
		}
		if q.After = page.Next; q.After.IsZero() {
			break
		}
	}
	return true
}

func (f *Feature) expiringMessages(ctx context.Context, before, after *state.Guard, d *complianceapi.Deletion, count func(time.Time) bool) {
	end, _ := after.Cutoff()
	start, expires := before.Cutoff()
	if !expires {
		start = time.Unix(0, 0)
	}
	if store, ok := f.external().(ArchiveCounter); ok {
		ctx, cancel := context.WithTimeout(ctx, estimateTime/2)
		defer cancel()
		n, oldest, newest, complete, err := store.CountMoved(ctx, start, end)
		if d.Complete = complete && err == nil; n > 0 {
			d.Add(n, oldest, newest)
		}
	}
	message.EachTime(f.r.Messages(), start, end, count)
}

// surplusMessages counts the oldest messages beyond the size limit. With an external store they are only moved.
func (f *Feature) surplusMessages(ctx context.Context, after *state.Guard, d *complianceapi.Deletion, count func(time.Time) bool) {
	if f.archive == nil || state.ExportCursor(f.r.Messages()).Target != "" {
		return
	}
	usage, err := f.archive.FlushedArchiveSize(ctx)
	if d.Complete = err == nil; usage > after.MaxBytes() {
		message.EachSurplus(f.r.Messages(), usage-after.MaxBytes(), count)
	}
}

// nameOf returns the name by which administrators know a limit.
func nameOf(l state.Limit) string {
	if rule, ok := l.Rule(0); ok {
		return rule.Scope + ":" + cmp.Or(rule.Title, rule.Name)
	}
	return l.Name
}

// valueOf returns a limit's value in words.
func valueOf(l state.Limit, value int64) string {
	switch {
	case value == state.NoRule:
		return textNoRule.Text()
	case value == 0:
		return textNoLimit.Text()
	case l.Name == state.MaxBytes.Name():
		return strconv.FormatFloat(float64(value)/1e6, 'f', -1, 64) + " MB"
	}
	return cmp.Or(config.DurationInWords(time.Duration(value)), time.Duration(value).String())
}

func stamp(t time.Time) string { return timetext.Format(t.UTC()) }
