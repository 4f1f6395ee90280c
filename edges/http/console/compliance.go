package console

import (
	"mime"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"time"

	"muster/edges/http"
	"muster/internal/format/timetext"
)

const complianceRoot = Root + "compliance"

type complianceStatus struct {
	Enabled  bool
	Approval bool `json:"export_approval"`
	Holds    int
	Securing int `json:"holds_securing"`
	Pending  int `json:"exports_pending"`
}

type recordsPage struct {
	Text, Next, Stanza string
	Records            []struct {
		ID, Type, From, To, Room, Body string
		Time                           time.Time
	}

	Gaps []struct {
		Reason       string
		Since, Until time.Time
	}

	Status   complianceStatus  `json:"-"`
	Ran      bool              `json:"-"`
	Criteria map[string]string `json:"-"`
	Zone     string            `json:"-"`
	NextURL  string            `json:"-"`
	Current  string            `json:"-"` // ID of the record whose context is shown
}

// Types are the choices of the search form.
func (recordsPage) Types() []string {
	return strings.Fields("all chat groupchat private correction retraction moderation receipt join leave history upload download publish stopped")
}

// Exact says when something was, to the second, in the reader's zone.
func (v *view) Exact(at time.Time) string { return timetext.Format(at.In(v.q.zone)) }

// criteria returns the search form as it was filled in, and as the input of an operation. Dates are in the reader's zone.
func (q *request) criteria() (form map[string]string, in map[string]any) {
	form, in = map[string]string{}, map[string]any{}
	for _, name := range []string{"participant", "with", "domain", "room", "since", "until", "text", "types"} {
		value := strings.TrimSpace(q.FormValue(name))
		if value == "" {
			continue
		}
		form[name], in[name] = value, value
		switch name {
		case "types":
			in[name] = []string{value}
		case "room":
			in[name] = withDomain(value, q.roomService())
		case "since", "until":
			in[name] = timetext.Resolve(value, q.zone, name == "until")
		}
	}
	return form, in
}

// searchRecords shows the search form, and its result once it is submitted.
func searchRecords(q *request) error {
	form, in := q.criteria()
	page := recordsPage{Criteria: form, Zone: q.zone.String()}
	if err := q.call("compliance.status", nil, &page.Status); err != nil {
		return err
	}
	if query := q.URL.Query(); query.Has("text") {
		in["after"] = query.Get("after")
		q.problem = q.call("compliance.search", in, &page)
		if page.Ran = q.problem == nil; page.Next != "" {
			query.Set("after", page.Next)
			page.NextURL = complianceRoot + "?" + query.Encode()
		}
	}
	return q.page("compliance", page)
}

func showContext(q *request) error {
	page := recordsPage{Current: q.PathValue("id"), Zone: q.zone.String()}
	if err := q.call("compliance.context", map[string]any{"id": page.Current}, &page); err != nil {
		return err
	}
	return q.page("compliancecontext", page)
}

// complianceChange runs an operation of a compliance page and returns there with what it says.
func (q *request) complianceChange(name string, in map[string]any, page string, form func(*request) error) error {
	var out struct{ Text string }
	if err := q.call(name, in, &out); err != nil {
		return q.again(form, err)
	}
	q.remember(q.texts.server(out.Text))
	return q.leave(complianceRoot + page)
}

func showHolds(q *request) error {
	var page struct {
		Holds []struct {
			Name, By, Reason string
			JIDs, Groups     []string
			Secured          bool
			Created          time.Time
		}
	}
	if err := q.call("compliance.holds", nil, &page); err != nil {
		return err
	}
	return q.page("complianceholds", page)
}

func placeHold(q *request) error {
	return q.complianceChange("compliance.hold", map[string]any{"name": q.PostFormValue("name"), "jids": splitList(q.PostFormValue("jids")),
		"group": q.PostFormValue("group"), "reason": q.PostFormValue("reason")}, "/holds", showHolds)
}

func releaseHold(q *request) error {
	return q.complianceChange("compliance.release", map[string]any{"name": q.PostFormValue("hold"), "reason": q.PostFormValue("why")}, "/holds", showHolds)
}

func showRetention(q *request) error {
	var page struct {
		Default string
		Rules   []struct{ Scope, Name, Period string }
		Pending deletionList `json:"-"`
	}
	if err := q.call("retention.pending", nil, &page.Pending); err != nil {
		return err
	}
	if err := q.call("compliance.rules", nil, &page); err != nil {
		return err
	}
	return q.page("complianceretention", page)
}

func setRetention(q *request) error {
	if w := q.warnOfDeletion(q.ruleChange()); w != nil {
		return q.confirmDeletion(w, complianceRoot+"/retention")
	}
	return q.complianceChange("compliance.retain", map[string]any{"scope": q.PostFormValue("scope"), "name": q.PostFormValue("name"),
		"period": q.PostFormValue("period")}, "/retention", showRetention)
}

func showExports(q *request) error {
	var page struct {
		Exports []struct {
			ID, Records, Percent                                            int
			Status, Format, Criteria, Reason, Requester, Approver, Checksum string
			Warning                                                         string
			Gaps                                                            []string
			Created                                                         time.Time
		}
		Me string `json:"-"`
	}
	if err := q.call("compliance.exports", nil, &page); err != nil {
		return err
	}
	page.Me = q.who.User
	return q.page("complianceexports", page)
}

func requestExport(q *request) error {
	_, in := q.criteria()
	in["format"], in["files"], in["reason"] = q.PostFormValue("format"), q.PostForm.Has("files"), q.PostFormValue("reason")
	return q.complianceChange("compliance.export", in, "/exports", searchRecords)
}

func decideExport(operation string) func(*request) error {
	return func(q *request) error {
		id, _ := strconv.Atoi(q.PathValue("id")) // 0 is refused
		return q.complianceChange(operation, map[string]any{"id": id}, "/exports", showExports)
	}
}

func downloadExport(q *request) error {
	o, err := q.c.o.Executor.Lookup("compliance.download")
	if err != nil {
		return err
	}
	in, file := reflect.New(o.Input()).Interface(), http.NewDownload(q.w)
	if err := convert(map[string]any{"id": q.PathValue("id")}, in); err != nil {
		return err
	}
	in.(http.Streamed).SetOutput(file)
	q.w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": "muster-export-" + url.PathEscape(q.PathValue("id")) + ".zip"}))
	_, err = q.c.o.Executor.Do(q.Context(), o, in)
	return file.Finish(err)
}

func showComplianceAudit(q *request) error {
	var page struct {
		Entries []struct {
			By, Operation, Subject, Error string
			Time                          time.Time
		}
		Next uint64
	}
	before, _ := strconv.Atoi(q.FormValue("before")) // 0: from the newest
	if err := q.call("compliance.audit", map[string]any{"before": before}, &page); err != nil {
		return err
	}
	return q.page("complianceaudit", page)
}
