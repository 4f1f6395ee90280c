package console

import (
	"mime"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/edges/http"
	"muster/internal/admin/complianceapi"
	"muster/internal/format/timetext"
	"muster/internal/operation"
)

const complianceRoot = Root + "compliance"

type recordsPage struct {
	complianceapi.Found
	Status   complianceapi.Status
	Ran      bool
	Criteria map[string]string
	Zone     string
	NextURL  string
	Current  string // no record is marked
}

type contextPage struct {
	complianceapi.Conversation
	Zone    string
	Current string // ID of the record whose context is shown
}

// Types are the choices of the search form.
func (recordsPage) Types() []string {
	return strings.Fields("all chat groupchat private correction retraction moderation receipt join leave history upload download publish stopped")
}

// Exact says when something was, to the second, in the reader's zone.
func (v *view) Exact(at time.Time) string { return timetext.Format(at.In(v.q.zone)) }

// criteria returns the search form as it was filled in, and as the input of an operation. Dates are in the reader's zone.
func (q *request) criteria() (form map[string]string, in complianceapi.Search) {
	form = map[string]string{}
	for _, name := range []string{"participant", "with", "domain", "room", "since", "until", "text", "types"} {
		if value := strings.TrimSpace(q.FormValue(name)); value != "" {
			form[name] = value
		}
	}

	in = complianceapi.Search{Participant: form["participant"], With: form["with"], Domain: form["domain"], Text: form["text"],
		Room: form["room"]}
	if form["since"] != "" {
		in.Since = timetext.Resolve(form["since"], q.zone, false)
	}
	if form["until"] != "" {
		in.Until = timetext.Resolve(form["until"], q.zone, true)
	}
	if form["types"] != "" {
		in.Types = []string{form["types"]}
	}
	return form, in
}

// searchRecords shows the search form, and its result once it is submitted.
func searchRecords(q *request) error {
	status, err := query(q, complianceapi.OpStatus)
	if err != nil {
		return err
	}

	form, in := q.criteria()
	page := recordsPage{Status: status, Criteria: form, Zone: q.zone.String()}
	if values := q.URL.Query(); values.Has("text") {
		in.After = values.Get("after")
		page.Found, q.problem = execute(q, complianceapi.OpSearch, in)
		page.Ran = q.problem == nil
		if page.Next != "" {
			values.Set("after", page.Next)
			page.NextURL = complianceRoot + "?" + values.Encode()
		}
	}
	return q.page("compliance", page)
}

func showContext(q *request) error {
	id := q.PathValue("id")
	around, err := execute(q, complianceapi.OpContext, complianceapi.Around{ID: id})
	if err != nil {
		return err
	}
	return q.page("compliancecontext", contextPage{around, q.zone.String(), id})
}

// complianceChange runs an operation of a compliance page and returns there with what it says.
func complianceChange[In any, Out operation.Summarized](q *request, o operation.Declaration[In, Out], in In, page string, form func(*request) error) error {
	out, err := execute(q, o, in)
	if err != nil {
		return q.again(form, err)
	}
	q.remember(q.texts.server(out.Summary()))
	return q.leave(complianceRoot + page)
}

func showHolds(q *request) error {
	holds, err := query(q, complianceapi.OpHolds)
	if err != nil {
		return err
	}
	return q.page("complianceholds", holds)
}

// DomainsAmong returns the JIDs without a local part.
func (v *view) DomainsAmong(jids []string) []string {
	return slices.DeleteFunc(slices.Clone(jids), func(name string) bool { return strings.Contains(name, "@") })
}

func placeHold(q *request) error {
	in := complianceapi.NewHold{Name: q.PostFormValue("name"), JIDs: splitList(q.PostFormValue("jids")), Group: q.PostFormValue("group"),
		Reason: q.PostFormValue("reason"), AllowUnknown: q.PostForm.Has("allow_unknown")}
	return complianceChange(q, complianceapi.OpHold, in, "/holds", showHolds)
}

func releaseHold(q *request) error {
	in := complianceapi.Release{Name: q.PostFormValue("hold"), Reason: q.PostFormValue("why")}
	return complianceChange(q, complianceapi.OpRelease, in, "/holds", showHolds)
}

func showRetention(q *request) (err error) {
	var page struct {
		complianceapi.RuleList
		Pending complianceapi.Deletions
	}
	if page.Pending, err = query(q, complianceapi.OpRetentionPending); err != nil {
		return err
	}
	if page.RuleList, err = query(q, complianceapi.OpRules); err != nil {
		return err
	}
	return q.page("complianceretention", page)
}

func setRetention(q *request) error {
	if w := q.warnOfDeletion(q.ruleChange()); w != nil {
		return q.confirmDeletion(w, complianceRoot+"/retention")
	}

	in := complianceapi.NewRule{Scope: q.PostFormValue("scope"), Name: q.PostFormValue("name"), Period: q.PostFormValue("period")}
	return complianceChange(q, complianceapi.OpRetain, in, "/retention", showRetention)
}

type exportsPage struct {
	complianceapi.ExportList
	Me string
}

func showExports(q *request) error {
	exports, err := query(q, complianceapi.OpExports)
	if err != nil {
		return err
	}
	return q.page("complianceexports", exportsPage{exports, q.who.User})
}

func requestExport(q *request) error {
	_, c := q.criteria()
	in := complianceapi.NewExport{
		Participant: c.Participant, With: c.With, Domain: c.Domain, Room: c.Room, Since: c.Since, Until: c.Until, Text: c.Text, Types: c.Types,

		Format: q.PostFormValue("format"),
		Files:  q.PostForm.Has("files"),
		Reason: q.PostFormValue("reason"),
	}
	return complianceChange(q, complianceapi.OpExport, in, "/exports", searchRecords)
}

func decideExport(o operation.Declaration[complianceapi.Decision, complianceapi.Decided]) func(*request) error {
	return func(q *request) error {
		id, _ := strconv.Atoi(q.PathValue("id")) // 0 is refused
		return complianceChange(q, o, complianceapi.Decision{ID: id}, "/exports", showExports)
	}
}

func downloadExport(q *request) error {
	id, file := q.PathValue("id"), http.NewDownload(q.w)
	q.w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": "muster-export-" + url.PathEscape(id) + ".zip"}))
	_, err := execute(q, complianceapi.OpDownload, complianceapi.Download{ID: id, To: file})
	return file.Finish(err)
}

func showComplianceAudit(q *request) error {
	before, _ := strconv.Atoi(q.FormValue("before")) // 0: from the newest
	entries, err := execute(q, complianceapi.OpAudit, complianceapi.AuditQuery{Before: before, Search: q.search()})
	if err != nil {
		return err
	}
	return q.page("complianceaudit", entries)
}
