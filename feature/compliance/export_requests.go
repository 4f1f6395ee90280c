package compliance

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"muster/feature/records/state"
	"muster/fsm/config"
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

// NewExport is the input of compliance.export.
type NewExport struct {
	Format      string   `json:"format" label:"Format" arg:"" enum:"eml,csv,json" help:"Format of the records."`
	Participant string   `json:"participant" label:"Participant" help:"User ID or JID of a sender or recipient, also of a deleted or federated user. Includes received room messages and every JID of a renamed user."`
	With        string   `json:"with" label:"Other party" help:"User ID or JID of the other party."`
	Domain      string   `json:"domain" label:"Domain of a sender or recipient" help:"Domain of a sender, recipient or room, including its subdomains."`
	Room        string   `json:"room" label:"Room" help:"JID of a MUC room."`
	Since       string   `json:"since" label:"From date" time:"start" help:"First day or time, such as 2026-03-01 or 2026-03-01T14:00+08:00. Without an offset: local time in the CLI and on the search page, otherwise UTC."`
	Until       string   `json:"until" label:"To date" time:"end" help:"End of the time range: a day (included) or a time (excluded)."`
	Text        string   `json:"text" label:"Text" help:"Words that must all occur, in any letter case. Put a phrase in double quotes."`
	Types       []string `json:"types" label:"Record type" help:"Record types: chat, groupchat, private, correction, retraction, moderation, receipt, join, leave, history, upload, download, publish, call, stopped or all (default: all except receipt and history)."`
	Files       bool     `json:"files" label:"Include uploaded files" help:"Include the uploaded files that the records refer to, and matching deleted uploads that are under a legal hold."`
	Reason      string   `json:"reason" label:"Reason" help:"Reason for the export, shown to the approver."`
}

// Requested is the result of compliance.export.
type Requested struct {
	operation.Sentence
	ID     uint64    `json:"id"`
	Status string    `json:"status"`
	Gaps   []GapLine `json:"gaps,omitzero"`
}

func (f *Feature) requestExport(ctx context.Context, in *NewExport) (*Requested, error) {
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
	return &Requested{operation.Sentence{Text: text.Text(id)}, id, x.Status, f.knownGaps(ctx).within(&q)}, nil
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

// Decision is the input of compliance.approve and compliance.reject.
type Decision struct {
	ID int `json:"id" label:"ID" arg:"" help:"ID of the export request."`
}

// Decided is their result.
type Decided struct {
	operation.Sentence
	Criteria string `json:"criteria"`
}

// AuditOutcome implements operation.Batch.
func (d *Decided) AuditOutcome() (string, error) { return " " + d.Criteria, nil }

func (f *Feature) approve(ctx context.Context, in *Decision) (*Decided, error) {
	_, byToken := f.actor(ctx)
	if _, exists := state.ExportByID(f.r.State(), uint64(in.ID)); exists && byToken { // nothing shows who holds a token
		return nil, fault.New(fault.NotAllowed, "compliance.approve", "", "an API token cannot approve an export; approve it in the web console or with the CLI")
	}
	return f.decide(ctx, uint64(in.ID), state.Ready, textReady.Text(in.ID))
}

func (f *Feature) reject(ctx context.Context, in *Decision) (*Decided, error) {
	return f.decide(ctx, uint64(in.ID), state.Rejected, textRejected.Text(in.ID))
}

func (f *Feature) decide(ctx context.Context, id uint64, status, text string) (*Decided, error) {
	by, _ := f.actor(ctx)
	if _, exists := state.ExportByID(f.r.State(), id); !exists {
		return nil, fault.New(fault.NotFound, "compliance.export", "", noSuchExport)
	}
	if err := f.r.Propose(ctx, state.DecideEntry(id, status, by)); err != nil {
		return nil, err
	}
	x, _ := state.ExportByID(f.r.State(), id)
	return &Decided{operation.Sentence{Text: text}, criteriaOf(&x).String()}, nil
}

// statusOf returns an export's status now.
func statusOf(x *state.Export) string {
	if x.Status != state.Pending && x.Status != state.Rejected && time.Since(cmp.Or(x.Decided, x.Time)) > exportLife {
		return expired
	}
	return x.Status
}

// ExportList is the result of compliance.exports.
type ExportList struct {
	operation.Remark              // why downloads are incomplete
	Exports          []ExportLine `json:"exports"`
}

// ExportLine is an export request.
type ExportLine struct {
	ID        uint64    `json:"id"`
	Status    string    `json:"status"`
	Records   int64     `json:"records"` // so far, while it is running on this node
	Percent   int64     `json:"percent"` // of its time range
	Format    string    `json:"format"`
	Criteria  string    `json:"criteria"`
	Reason    string    `json:"reason"`
	Requester string    `json:"requester"`
	Created   time.Time `json:"created"`
	Approver  string    `json:"approver"` // or who rejected it
	Checksum  string    `json:"checksum"` // SHA-256 of SHA256SUMS in the last download

	Gaps    []string `json:"gaps,omitempty"`    // kinds of the known gaps that affect it
	Warning string   `json:"warning,omitempty"` // about the files that the last download lacks, if it was from this node
}

func (f *Feature) listExports(ctx context.Context, _ *None) (*ExportList, error) {
	out := &ExportList{Exports: []ExportLine{}}
	if f.source().partial() {
		out.Text = textNoStore.Text()
	}
	gaps := f.knownGaps(ctx)
	for _, x := range state.Exports(f.r.State()) {
		l := ExportLine{x.ID, statusOf(&x), x.Records, 0, x.Format, criteriaOf(&x).String(), x.Reason, x.Requester, x.Time, x.Decider, x.Checksum, nil, ""}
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

// Download is the input of compliance.download.
type Download struct {
	ID string `json:"id" path:"id"`

	To     io.Writer `json:"-"`
	Detail string    `json:"-"` // of the audit subject; the operation sets it
}

// SetOutput says where the archive is written. Interfaces call it before the operation.
func (d *Download) SetOutput(w io.Writer) { d.To = w }

// AuditSubject implements operation.Described.
func (d *Download) AuditSubject() string { return d.ID + d.Detail }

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

func (f *Feature) download(ctx context.Context, in *Download) (*None, error) {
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
		if len(e.missing) > 0 {
			f.incomplete.Store(checksum, e.filesWarning())
		}
		return f.r.Propose(ctx, state.ExportedEntry(x.ID, e.progress.records.Load(), checksum))
	})
	in.Detail = fmt.Sprintf("%s (%d records)", in.Detail, e.progress.records.Load())
	if len(e.missing) > 0 {
		in.Detail += fmt.Sprintf(" (missing files: %d)", len(e.missing))
	}
	f.exported.Add(e.progress.records.Load())
	f.r.Logger().Info("compliance_exported", "export", x.ID, "records", e.progress.records.Load(), "checksum", checksum, "error", err)
	return &None{}, err
}
