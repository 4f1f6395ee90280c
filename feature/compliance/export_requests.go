package compliance

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"muster/feature/records/state"
	"muster/fsm/config"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
)

var needsApproval = config.Bool("compliance.export_approval", false, config.Cluster,
	"Require a second compliance officer or administrator to approve each export of compliance records.")

// exportLife is how long an export can be downloaded after its request or approval.
const exportLife = 7 * day

const noSuchExport = "there is no export with this ID; list them with muster compliance exports"

// Statuses that are derived and not stored.
const (
	running = "running"
	expired = "expired"
)

var (
	textReady    = phrase.New("compliance.ready", "Export %d can be downloaded for 7 days.")
	textPending  = phrase.New("compliance.pending", "Export %d awaits the approval of a second compliance officer.")
	textRejected = phrase.New("compliance.rejected", "Export %d is rejected and cannot be downloaded.")
)

func (f *Feature) requestExport(ctx context.Context, in *complianceapi.NewExport) (*complianceapi.Requested, error) {
	c, err := criteria{in.Participant, in.With, in.Domain, in.Room, in.Since, in.Until, in.Text, in.Types, in.Files}.resolved(f.r.State())
	if err != nil {
		return nil, err
	}
	q, err := c.query(f.r.State())
	if err != nil {
		return nil, err
	}
	x, text := state.Export{Format: in.Format, Reason: in.Reason, Status: state.Ready}, textReady
	x.Criteria, _ = json.Marshal(c) // texts
	if x.Requester, _ = f.actor(ctx); needsApproval.Get(f.r.State(), 0) {
		x.Status, text = state.Pending, textPending
	}
	results, err := f.r.Proposer().Propose(ctx, state.RequestEntry(x))
	if err == nil {
		err = results[0].Err
	}
	if err != nil {
		return nil, err
	}
	id := state.RequestID(results[0].Value)
	out := &complianceapi.Requested{Text: text.Text(id), ID: id, Status: x.Status, Gaps: f.knownGaps(ctx).within(&q)}
	if stranger := f.strangerAmong(c.Participant, c.With, c.Room); stranger != "" {
		out.Text = textExportStranger.Text(out.Text, stranger)
	}
	return out, nil
}

// rangeOf returns the time range of an export. An approval does not cover later messages.
func rangeOf(x *state.Export) (start, end time.Time) {
	c := criteriaOf(x)
	start, _ = parseTime("since", c.Since, false) // requestExport has checked both
	if end, _ = parseTime("until", c.Until, true); end.IsZero() || end.After(x.Time) {
		end = x.Time
	}
	return start, end
}

func criteriaOf(x *state.Export) (c criteria) {
	_ = json.Unmarshal(x.Criteria, &c) // requestExport wrote it
	return c
}

func (f *Feature) approve(ctx context.Context, in *complianceapi.Decision) (*complianceapi.Decided, error) {
	_, byToken := f.actor(ctx)
	if _, exists := state.ExportByID(f.r.State(), uint64(in.ID)); exists && byToken { // nothing shows who holds a token
		return nil, fault.New(fault.NotAllowed, "compliance.approve", "", "an API token cannot approve an export; approve it in the web console or with the CLI")
	}
	return f.decide(ctx, uint64(in.ID), state.Ready, textReady.Text(in.ID))
}

func (f *Feature) reject(ctx context.Context, in *complianceapi.Decision) (*complianceapi.Decided, error) {
	return f.decide(ctx, uint64(in.ID), state.Rejected, textRejected.Text(in.ID))
}

func (f *Feature) decide(ctx context.Context, id uint64, status, text string) (*complianceapi.Decided, error) {
	by, _ := f.actor(ctx)
	if _, exists := state.ExportByID(f.r.State(), id); !exists {
		return nil, fault.New(fault.NotFound, "compliance.export", "", noSuchExport)
	}
	if err := f.r.Propose(ctx, state.DecideEntry(id, status, by)); err != nil {
		return nil, err
	}
	x, _ := state.ExportByID(f.r.State(), id)
	return &complianceapi.Decided{Text: text, Criteria: criteriaOf(&x).String()}, nil
}

// statusOf returns an export's status now.
func statusOf(x *state.Export) string {
	if x.Status != state.Pending && x.Status != state.Rejected && time.Since(cmp.Or(x.Decided, x.Time)) > exportLife {
		return expired
	}
	return x.Status
}

func (f *Feature) listExports(ctx context.Context, _ *complianceapi.None) (*complianceapi.ExportList, error) {
	out := &complianceapi.ExportList{Exports: []complianceapi.ExportLine{}}
	if f.source().partial() {
		out.Text = textNoStore.Text()
	}
	gaps := f.knownGaps(ctx)
	for _, x := range state.Exports(f.r.State()) {
		l := complianceapi.ExportLine{ID: x.ID, Status: statusOf(&x), Records: x.Records, Percent: 0, Format: x.Format, Criteria: criteriaOf(&x).String(), Reason: x.Reason, Requester: x.Requester, Created: x.Time, Approver: x.Decider, Checksum: x.Checksum, Gaps: nil, Warning: ""}
		if warning, ok := f.incomplete.Load(x.Checksum); ok {
			l.Warning = warning.(string)
		}
		q, _ := criteriaOf(&x).query(f.r.State()) // validated by the request
		q.Start, q.End = rangeOf(&x)
		for _, g := range gaps.within(&q) {
			if !slices.Contains(l.Gaps, g.Kind) {
				l.Gaps = append(l.Gaps, g.Kind)
			}
		}
		if p, ok := f.running.Load(x.ID); ok {
			l.Status, l.Records, l.Percent = running, p.(*progress).records.Load(), p.(*progress).percent.Load()
		} else if x.Checksum != "" {
			l.Percent = 100
		}
		out.Exports = append(out.Exports, l)
	}
	return out, nil
}

type progress struct{ records, percent atomic.Int64 }

// downloadable returns an export that may be downloaded now.
func (f *Feature) downloadable(text string) (state.Export, error) {
	id, _ := strconv.ParseUint(text, 10, 64) // 0 is none
	x, ok := state.ExportByID(f.r.State(), id)
	refuse := func(code fault.Code, why string) error { return fault.New(code, "compliance.download", text, why) }
	switch status := statusOf(&x); {
	case !ok:
		return x, refuse(fault.NotFound, noSuchExport)
	case status == state.Pending:
		return x, refuse(fault.Conflict, "this export awaits the approval of a second compliance officer")
	case status == state.Rejected || status == expired:
		return x, refuse(fault.Conflict, "this export is "+status+"; request a new one")
	}
	return x, nil
}

func (f *Feature) download(ctx context.Context, in *complianceapi.Download) (*complianceapi.None, error) {
	x, err := f.downloadable(in.ID)
	if err != nil {
		return nil, err
	}
	c := criteriaOf(&x)
	in.Detail = " " + x.Format + " " + c.String()
	q, err := c.query(f.r.State())
	if err != nil {
		return nil, err
	}
	q.Start, q.End = rangeOf(&x)
	e := &exporter{control: f.r.State(), source: f.source(), request: x, query: q, by: operation.CallerOf(ctx).Name, progress: &progress{},
		permitted: func() error { _, err := f.downloadable(in.ID); return err }}
	if c.Files {
		e.files = f.files
	}
	f.running.Store(x.ID, e.progress)
	defer f.running.CompareAndDelete(x.ID, e.progress)
	checksum, err := e.write(ctx, in.To, func(checksum string) error {
		if warning := e.warning(); warning != "" {
			f.incomplete.Store(checksum, warning)
		}
		return f.r.Propose(ctx, state.ExportedEntry(x.ID, e.progress.records.Load(), checksum))
	})
	in.Detail = fmt.Sprintf("%s (%d records)", in.Detail, e.progress.records.Load())
	if len(e.missing) > 0 {
		in.Detail += fmt.Sprintf(" (missing files: %d)", len(e.missing))
	}
	f.exported.Add(e.progress.records.Load())
	f.r.Logger().Info("compliance_exported", "export", x.ID, "records", e.progress.records.Load(), "checksum", checksum, "error", err)
	return &complianceapi.None{}, err
}
