// Package abuse lets administrators review the spam and abuse reports that users file when they block a JID (XEP-0377).
//
// A report shows only the messages that the reporter named, received, and that the reported JID sent. feature/contacts/blocking
// accepts the reports, and feature/records/reports/state stores them.
//
// Scenarios: cmd/internal/scenarios/abuse_reports_test.go.
package abuse

import (
	"context"
	"strings"

	message "muster/feature/messaging/message/state"
	"muster/feature/records/reports/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router"
	"muster/router/stanza"
)

// Feature has the operations.
type Feature struct {
	r *router.Router
}

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	for _, scope := range []router.Scope{router.Domain, router.Account} {
		reg.Advertise(scope, stanza.NSReporting)
	}
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("report.list", operation.Administrator, "List users' spam and abuse reports with the reported messages.", f.list, operation.Sensitive),
		operation.New("report.close", operation.Administrator, "Close and delete a spam or abuse report.", f.close, operation.Commits,
			operation.Destroys("This permanently deletes the abuse report.")),
	}
}

// Filter says which reports.
type Filter struct {
	About  string `json:"about" label:"Reported user or domain" account:"any" also:"former,federated,domain,room" help:"Only reports about this user or domain."`
	Search string `json:"search" label:"Search text" audited:"" help:"List only reports whose JIDs, reason or text contain these words."`
}

// Reports are the reports.
type Reports struct {
	Reports []Line `json:"reports"`
	operation.Overflow
}

// Line is one report.
type Line struct {
	Time     string   `json:"time"`
	Reported string   `json:"reported"`
	By       string   `json:"by"`
	Reason   string   `json:"reason"`
	Text     string   `json:"text"`
	Messages []string `json:"messages"`
}

// maxListed is how many reports one answer has, the latest ones.
const maxListed = 1000

func (f *Feature) list(_ context.Context, in *Filter) (*Reports, error) {
	out := &Reports{Reports: []Line{}}
	for _, r := range state.List(f.r.State()) {
		if in.About != "" && r.Reported.Bare().String() != in.About && r.Reported.Domain != strings.TrimSuffix(in.About, ".") {
			continue
		}
		if !operation.Matches(in.Search, r.Reported.String(), r.Reporter.String(), r.Reason, r.Text) {
			continue
		}
		if out.More = len(out.Reports) == maxListed; out.More {
			break
		}
		out.Reports = append(out.Reports, Line{r.Time.Format("2006-01-02 15:04:05"), r.Reported.String(), r.Reporter.String(),
			strings.TrimPrefix(r.Reason, "urn:xmpp:reporting:"), r.Text, f.said(r)})
	}
	return out, nil
}

// said returns the texts of the messages that a report names.
func (f *Feature) said(r state.Report) []string {
	texts := []string{}
	if f.r.Messages() == nil {
		return texts
	}
	for _, id := range r.Messages {
		m, ok := message.ByNumber(f.r.Messages(), message.NumberOf(id))
		if !ok || m.To != r.Reporter.String() || m.From != r.Reported.Bare().String() || m.ID(m.To) != id {
			continue
		}
		if p, err := stanza.ParsePacket(m.XML); err == nil {
			if body, ok := p.Child(stanza.NSClient, "body"); ok {
				texts = append(texts, p.Element(body).Text())
			}
		}
	}
	return texts
}

// Closed names a report.
type Closed struct {
	By       string `json:"by" label:"Reporting user" arg:"" account:"any" also:"unknown" help:"JID of the reporting user."`
	Reported string `json:"reported" label:"Reported JID" arg:"" audited:"" help:"Reported JID."`
}

func (f *Feature) close(ctx context.Context, in *Closed) (*Closed, error) {
	by, err := jid.Parse(in.By)
	if err != nil {
		return nil, fault.New(fault.BadRequest, "report.close", in.By, "invalid JID")
	}
	reported, err := jid.Parse(in.Reported)
	if err != nil {
		return nil, fault.New(fault.BadRequest, "report.close", in.Reported, "invalid JID")
	}
	return in, f.r.Propose(ctx, state.CloseEntry(by, reported))
}
