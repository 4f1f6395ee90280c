package console

import (
	"context"
	"io"
	"slices"
	"strings"

	"muster/internal/admin/reportsapi"
	"muster/internal/fault"
	"muster/internal/format/report"
)

// Reports makes tables of how things are, reads saved ones, and compares them. Who may not see a kind gets none of it.
type Reports interface {
	Visible(ctx context.Context) []report.Kind
	// Preview may omit the rows after the given number, unless that is 0.
	Preview(ctx context.Context, kind string, rows int) (report.Report, error)
	Kept(ctx context.Context, kind string) []report.Head
	Get(ctx context.Context, id string) (report.Report, error)
	// Compare returns the earlier report first. after "": how things are now.
	Compare(ctx context.Context, before, after string) (a, b report.Report, all []report.Difference, err error)
}

// shownRows is how many rows of a report a page has; its files have all.
const shownRows = 2000

type reportsPage struct {
	Kinds []report.Kind
	Kept  []report.Head
}

func showReports(q *request) error {
	return q.page("reports", reportsPage{q.c.o.Reports.Visible(q.Context()), q.c.o.Reports.Kept(q.Context(), "")})
}

// keepReport makes a report and keeps it.
func keepReport(q *request) error {
	r, err := execute(q, reportsapi.OpMake, reportsapi.Wanted{Kind: q.PostFormValue("kind"), Keep: true})
	if err != nil {
		return q.again(showReports, err)
	}
	return q.done(Root+"reports/saved/"+r.ID, "reports.kept")
}

func dropReport(q *request) error {
	id := q.PathValue("id")
	if _, err := execute(q, reportsapi.OpDelete, reportsapi.Named{ID: id}); err != nil {
		return err
	}
	return q.done(Root+"reports", "reports.dropped")
}

type reportPage struct {
	report.Report
	Shown [][]string
	More  int // rows that the page leaves out
}

func showReport(q *request) error {
	rows := shownRows
	if q.FormValue("format") != "" {
		rows = 0
	}

	r, err := q.c.o.Reports.Preview(q.Context(), q.PathValue("name"), rows)
	return q.showReport(r, err)
}

func showKept(q *request) error {
	r, err := q.c.o.Reports.Get(q.Context(), q.PathValue("id"))
	return q.showReport(r, err)
}

func (q *request) showReport(r report.Report, err error) error {
	if fault.Is(err, fault.Forbidden) || fault.Is(err, fault.NotFound) {
		return notFound(q)
	}
	if err != nil {
		return err
	}
	file := "muster-" + r.Kind + "-" + r.Time.In(q.zone).Format("2006-01-02-1504")
	switch q.FormValue("format") {
	case "csv":
		return q.send(file+".csv", "text/csv; charset=utf-8", r.WriteCSV)
	case "json":
		return q.send(file+".json", "application/json", r.WriteJSON)
	}
	shown := r.Rows[:min(shownRows, len(r.Rows))]
	return q.page("report", reportPage{r, shown, len(r.Rows) - len(shown) + r.Omitted})
}

// send answers with a file.
func (q *request) send(name, kind string, write func(io.Writer) error) error {
	q.w.Header().Set("Content-Type", kind)
	q.w.Header().Set("Content-Disposition", `attachment; filename="`+name+`"`)
	_ = write(q.w) // the browser went away: nobody is left to tell
	return nil
}

type comparePage struct {
	Before, After                report.Report
	Changes                      []report.Difference
	Added, Removed, Changed, All int
}

// compareReports holds two reports beside each other, or one beside how things are now.
func compareReports(q *request) error {
	ids := slices.DeleteFunc(slices.Clone(q.URL.Query()["id"]), func(id string) bool { return id == "" })
	if len(ids) == 0 || len(ids) > 2 {
		return q.again(showReports, fault.New(fault.BadRequest, "report.compare", "", q.texts.say("reports.picktwo")))
	}
	ids = append(ids, "")
	a, b, all, err := q.c.o.Reports.Compare(q.Context(), ids[0], ids[1])
	if err != nil {
		if fault.Is(err, fault.BadRequest) {
			err = fault.New(fault.BadRequest, "report.compare", "", q.texts.say("reports.samekind"))
		}
		return q.again(showReports, err)
	}
	page := comparePage{Before: a, After: b, Changes: all[:min(shownRows, len(all))], All: len(all)}
	for _, d := range all {
		switch d.What {
		case report.Added:
			page.Added++
		case report.Removed:
			page.Removed++
		default:
			page.Changed++
		}
	}
	if q.FormValue("format") == "csv" {
		return q.send("muster-"+a.Kind+"-compared.csv", "text/csv; charset=utf-8", compared(a, b, all).WriteCSV)
	}
	return q.page("compare", page)
}

// compared is a comparison as a table of its own.
func compared(a, b report.Report, all []report.Difference) report.Report {
	const day = "2006-01-02 15:04 MST"
	out := report.Report{Kind: a.Kind, Columns: []string{strings.Join(a.Columns[:a.Keys], ", "), "what", "column", a.Time.Format(day), b.Time.Format(day)}}
	for _, d := range all {
		if len(d.Values) == 0 {
			out.Rows = append(out.Rows, []string{d.Row, d.What, "", "", ""})
		}
		for _, c := range d.Values {
			out.Rows = append(out.Rows, []string{d.Row, d.What, c.Column, c.Before, c.After})
		}
	}
	return out
}
