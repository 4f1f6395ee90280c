// Package state stores the reports that administrators have saved, and users' spam and abuse reports (XEP-0377), in
// replicated state.
//
// Callers: the blocking feature writes abuse reports, and administrative operations read them. Invariants: a user has
// one abuse report per reported JID and at most MaxReports in total; the oldest are evicted.
package state

import (
	"slices"
	"time"

	"muster/feature/records/reports/state/reportspb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Limits.
const (
	MaxReports  = 100  // of one user
	MaxText     = 1000 // bytes; more is cut off
	MaxMessages = 20   // of one report; more are left out
	maxID       = 200  // bytes of a reason, and of a message's id
)

var reports = fsm.NewTable[reportKey, *reportspb.Row]("reports.reports", fsm.ByKey(1, fsm.WithAccount, fsm.Shown))

type reportKey struct{ Reporter, Reported string }

// Module returns the module of reports.
func Module() fsm.Module {
	return fsm.Module{
		Name:        "feature/records/reports/state",
		Tables:      []fsm.AnyTable{reports, kept, contents, mentions.Table},
		Handlers:    map[log.Kind]fsm.Handler{log.ReportPut: fsm.Handle(put), log.ReportSave: fsm.Handle(keep), log.ReportDrop: fsm.Handle(drop)},
		UserDeleted: fsm.DeleteRows(reports),
		UserRenamed: renameUser,
	}
}

// Report is what a user says about an address.
type Report struct {
	Reporter, Reported jid.JID
	Reason             string // URN: urn:xmpp:reporting:spam
	Text               string
	Messages           []string // ids in the reporter's archive
	Time               time.Time
}

// PutEntry keeps a report in place of an earlier one about the same address. It is never refused for what the user wrote.
func PutEntry(r Report) *log.Entry {
	body := &reportspb.Put{Reporter: r.Reporter.Bare().String(), Reported: r.Reported.String(), Reason: cut(r.Reason, maxID), Text: cut(r.Text, MaxText)}
	for _, id := range r.Messages[:min(len(r.Messages), MaxMessages)] {
		body.Messages = append(body.Messages, cut(id, maxID))
	}
	return log.New(log.ReportPut, body)
}

// CloseEntry forgets a report.
func CloseEntry(reporter, reported jid.JID) *log.Entry {
	return log.New(log.ReportPut, &reportspb.Put{Reporter: reporter.Bare().String(), Reported: reported.String()})
}

func cut(s string, most int) string { return fsm.Text(s[:min(len(s), most)]) }

// List returns all reports, the latest first.
func List(r fsm.Reader) []Report { return list(r) }

func list(r fsm.Reader, reporter ...string) (all []Report) {
	for key, row := range reports.All(r, reporter...) {
		all = append(all, Report{jid.MustParse(key.Reporter), jid.MustParse(key.Reported), row.Reason, row.Text, row.Messages, time.Unix(0, row.Time).UTC()})
	}
	slices.SortStableFunc(all, func(a, b Report) int { return b.Time.Compare(a.Time) })
	return all
}

func put(tx *fsm.Tx, body *reportspb.Put) error {
	reported, err := jid.Parse(body.Reported)
	if err != nil || !user.Exists(tx, body.Reporter) {
		return fault.New(fault.NotFound, "report.put", body.Reporter, "there is no such user")
	}
	key := reportKey{body.Reporter, reported.String()}
	if body.Reason == "" {
		if !reports.Has(tx, key) {
			return fault.New(fault.NotFound, "report.put", body.Reported, "there is no such report")
		}
		reports.Delete(tx, key)
		return nil
	}
	reports.Put(tx, key, &reportspb.Row{Reason: body.Reason, Text: body.Text, Messages: body.Messages, Time: tx.Time().UnixNano()})
	if all := list(tx, body.Reporter); len(all) > MaxReports {
		reports.Delete(tx, reportKey{body.Reporter, all[len(all)-1].Reported.String()})
	}
	return nil
}
