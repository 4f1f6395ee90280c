package console

import (
	"bytes"
	"cmp"
	"fmt"
	"html/template"
	nethttp "net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/silence"
	"muster/monitor/health"
)

// view is what a page's template gets: its data as D, and methods for all that pages have in common.
type view struct {
	D    any
	q    *request
	now  time.Time
	Done string // what the last change did
}

// show answers with a page.
func (q *request) show(status int, page string, data any) {
	v := &view{D: data, q: q, now: q.c.now(), Done: cmp.Or(q.said, q.recall())}
	var b bytes.Buffer
	if err := render(&b, page, v); err != nil {
		q.c.o.Logger.Error("console_page_failed", "page", page, "error", err)
		nethttp.Error(q.w, "this page cannot be shown", nethttp.StatusInternalServerError)
		return
	}
	q.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	q.w.Header().Set("Vary", "Cookie, Accept-Language")
	q.w.WriteHeader(status)
	_, _ = q.w.Write(withFormIDs(b.Bytes())) // the browser went away: nobody is left to tell
}

// page answers with a page, or shows it again with what was wrong with its form.
func (q *request) page(name string, data any) error {
	status := nethttp.StatusOK
	if q.problem != nil {
		status = nethttp.StatusUnprocessableEntity
	}
	q.show(status, name, data)
	return nil
}

// again shows a form again, with what was wrong and what was written.
func (q *request) again(form func(*request) error, err error) error {
	q.problem = q.askAboutLoss(q.explainSize(err))
	if err != nil && q.problem == nil {
		return nil // it has shown its question
	}
	return form(q)
}

// T returns a text.
func (v *view) T(key string, args ...any) string { return v.q.texts.say(key, args...) }

// N returns a text about a number of things.
func (v *view) N(key string, n any, args ...any) string {
	return v.q.texts.count(key, int(reflect.ValueOf(n).Int()), args...)
}

// W returns the translation of a word of the server's own.
func (v *view) W(section string, word any) string { return v.q.texts.word(section, fmt.Sprint(word)) }

// Server translates a sentence of the server's own.
func (v *view) Server(text string) string { return v.q.texts.server(text) }

// Incomplete returns the warning about the nodes whose part the page lacks; "" if all have answered.
func (v *view) Incomplete() string { return v.Server(silence.Warning(v.q.silent.Names())) }

// Lang is the page's language.
func (v *view) Lang() string { return v.q.texts.code }

// Path is where the page is.
func (v *view) Path() string { return v.q.URL.Path }

// Here is the URL that shows the page again.
func (v *view) Here() string {
	if v.q.Method != nethttp.MethodGet {
		return pageOfForm(v.q.URL)
	}
	return v.q.URL.RequestURI()
}

// Follows reports whether loading the page's URL again shows the whole page's current state.
func (v *view) Follows() bool { return v.q.Method == nethttp.MethodGet && !v.q.isSnapshot }

// With returns the view of a part of the page.
func (v *view) With(data any) *view {
	part := *v
	part.D = data
	return &part
}

// Asset returns the address of a static file.
func (v *view) Asset(name string) string { return asset(name) }

// Problem is what was wrong with the form; "" if nothing was.
func (v *view) Problem() string {
	if v.q.problem == nil {
		return ""
	}

	text := v.q.texts.forConsole(fault.Public(v.q.problem))
	if label := v.q.refusedLabel; label != "" && v.ProblemField() != "" && !strings.HasPrefix(text, label) {
		return v.T("form.refused", label, text)
	}
	return text
}

// Form returns what was written into a field, or a first value.
func (v *view) Form(name string, first ...string) string {
	if v.q.PostForm.Has(name) {
		return v.q.PostForm.Get(name)
	}
	if v.q.URL.Query().Has(name) {
		return v.q.URL.Query().Get(name)
	}
	return strings.Join(first, "")
}

// May reports whether the reader may do what a role is for.
func (v *view) May(role string) bool { return v.q.may(operation.Role(role)) }

// Inside reports whether somebody is logged in.
func (v *view) Inside() bool { return v.q.role != "" && v.q.who.User != "" }

// Me is the name of who reads.
func (v *view) Me() string {
	if u, ok := user.Get(v.q.c.o.State, v.q.who.User); ok && u.DisplayName != "" {
		return u.DisplayName
	}
	return v.q.who.User
}

// Role is what the reader is.
func (v *view) Role() string { return v.q.texts.word("role", string(v.q.role)) }

// Node is the node that serves the page.
func (v *view) Node() string { return v.q.c.o.Node }

// Cluster is its name.
func (v *view) Cluster() string {
	info, _ := cluster.Get(v.q.c.o.State)
	return info.Name
}

// Alarms is how many are active.
func (v *view) Alarms() int {
	a, err := execute(v.q, adminapi.OpAlarmList, operation.None{})
	if err != nil {
		return 0
	}
	return len(health.Distinct(a.Active))
}

// Op is what an operation's button says.
func (v *view) Op(o operation.Operation) string { return v.q.label(o) }

// Icon returns a symbol of icons.svg; those of states have a colour.
func (v *view) Icon(name string) template.HTML {
	class := ""
	switch name {
	case "ok", "warn", "bad", "info", "off":
		class = " " + name
	case "wait", "online":
		class = map[string]string{"wait": " info", "online": " ok"}[name]
	}
	if name == "off" {
		name = "unknown"
	}
	return template.HTML(`<svg class="i` + class + `" aria-hidden="true"><use href="` + template.HTMLEscapeString(asset("icons.svg")+"#i-"+name) + `"/></svg>`)
}

// State returns a symbol with a word.
func (v *view) State(icon string, text any) template.HTML {
	return `<span class="state">` + v.Icon(icon) + `<span>` + template.HTML(template.HTMLEscapeString(fmt.Sprint(text))) + `</span></span>`
}

// When says when something was, in the reader's zone.
func (v *view) When(at time.Time) template.HTML {
	if at.IsZero() {
		return "–"
	}
	in := at.In(v.q.zone)
	return template.HTML(`<time datetime="` + in.Format(time.RFC3339) + `" title="` + in.Format("2006-01-02 15:04:05 MST") + `">` +
		template.HTMLEscapeString(v.q.texts.moment(in, v.now.In(v.q.zone))) + `</time>`)
}

// Day says on what day something is.
func (v *view) Day(at time.Time) string { return at.In(v.q.zone).Format(v.T("time.dateyear")) }

// Full says when something was, with day and time.
func (v *view) Full(at time.Time) string {
	return v.Day(at) + " " + clockTime(at.In(v.q.zone))
}

// Since says since when something is so, and how long that is.
func (v *view) Since(at time.Time) template.HTML {
	if at.IsZero() {
		return ""
	}
	in := at.In(v.q.zone)
	return template.HTML(`<time datetime="` + in.Format(time.RFC3339) + `">` +
		template.HTMLEscapeString(v.T("time.since", v.q.texts.moment(in, v.now.In(v.q.zone)), v.Ago(at))) + `</time>`)
}

// Ago says how long ago something was.
func (v *view) Ago(at time.Time) string { return v.q.texts.span(max(v.now.Sub(at), 0)) }

// Num writes a number.
func (v *view) Num(n any) string {
	switch n := n.(type) {
	case int:
		return number(n)
	case int64:
		return number(n)
	case uint64:
		return number(n)
	}
	return fmt.Sprint(n)
}

// Size writes a number of bytes.
func (v *view) Size(n any) string {
	var f float64
	switch n := n.(type) {
	case int64:
		f = float64(n)
	case uint64:
		f = float64(n)
	}
	for _, unit := range []string{"B", "KB", "MB", "GB"} {
		if f < 1000 {
			if f < 10 && unit != "B" {
				return fmt.Sprintf("%.1f %s", f, unit)
			}
			return fmt.Sprintf("%.0f %s", f, unit)
		}
		f /= 1000
	}
	return fmt.Sprintf("%.1f TB", f)
}

// Part returns a bar's length: n of most, in percent.
func (v *view) Part(n, most int) string {
	return fmt.Sprintf("%.1f%%", 100*float64(min(n, most))/float64(max(most, 1)))
}

// Sum adds numbers.
func (v *view) Sum(n ...int) (sum int) {
	for _, one := range n {
		sum += one
	}
	return sum
}

// UserURL is the page of a user.
func (v *view) UserURL(address string) string { return Root + "users/" + url.PathEscape(address) }

// NodeURL is the page of a node.
func (v *view) NodeURL(name string) string { return Root + "nodes/" + url.PathEscape(name) }

// Local is a user's address without the domain, where there is only one.
func (v *view) Local(address string) string { return strings.TrimSuffix(address, "@"+v.q.domain()) }

// Join writes a list.
func (v *view) Join(list []string) string { return strings.Join(list, ", ") }

// Who is an administrator as the audit log names them.
func (v *view) Who(actor string) string {
	if id, ok := strings.CutPrefix(actor, "local:"); ok {
		return v.T("surface.root", id)
	}
	return v.Local(actor)
}

// LocalPart is a user's address before the @.
func (v *view) LocalPart(address string) string {
	local, _, _ := strings.Cut(address, "@")
	return local
}

// Span says how long something takes.
func (v *view) Span(d time.Duration) string { return v.q.texts.span(d) }

// Ms writes milliseconds.
func (v *view) Ms(f float64) string { return fmt.Sprintf("%.1f ms", f) }

// Wrap returns the class of a table cell. Only long words may break anywhere, so that the table fits and stays readable.
func (v *view) Wrap(text string) string {
	const longWord = 16 // bytes
	if slices.ContainsFunc(strings.Fields(text), func(word string) bool { return len(word) > longWord }) {
		return "squeeze"
	}
	return ""
}

// Short abbreviates a long value.
func (v *view) Short(s string) string { return abbreviate(s) }

// Certificates reports whether a field holds certificates.
func (v *view) Certificates(name string) bool { return name == "certificate" }

// Choice is the label of one value of a setting or option.
func (v *view) Choice(name, value string) string {
	return cmp.Or(v.q.texts.lines["choice."+name+"."+value], v.q.texts.lines["choice."+value], value)
}

// Cap begins a text with a capital letter.
func (v *view) Cap(s string) string { return capital(s) }

// Slug is a word of the server's own as a text's name has it.
func (v *view) Slug(s string) string { return strings.ReplaceAll(s, " ", "") }

// Has reports whether a list has a text.
func (v *view) Has(list []string, one string) bool { return slices.Contains(list, one) }

// Last returns the last n transitions, the latest first.
func (v *view) Last(all []adminapi.HATransition, n int) []adminapi.HATransition {
	all = slices.Clone(all)
	slices.Reverse(all)
	return all[:min(n, len(all))]
}

// Few writes the first n of a list, and how many more there are.
func (v *view) Few(list []string, n int) string {
	text := strings.Join(list[:min(n, len(list))], ", ")
	if more := len(list) - n; more > 0 {
		text += " " + v.N("certs.more", more)
	}
	return text
}

// Field is what an operation's field is called.
func (v *view) Field(operation, name string) string { return v.q.texts.field(operation, name) }

// Display returns a setting's value as an administrator would type it.
func (v *view) Display(name, value string) string { return config.Display(name, value) }

// HasSecret reports whether a field holds what does not belong in a URL.
func (v *view) HasSecret(fields []operation.Field) bool {
	return slices.ContainsFunc(fields, func(f operation.Field) bool { return f.Secret })
}
