package console

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	nethttp "net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/operation"
)

// What features declare that administrators can do (package operation) has pages without a line here: one for each
// feature, with its list or its status, and one for each operation, with its form and its answer.

// ownPages are the features whose operations other pages carry out.
var ownPages = []string{"audit", "backup", "role", "roster"}

// ownOperations are single ones, of features that have others.
var ownOperations = []string{"report.make", "report.saved", "report.get", "report.compare", "report.delete", "log.search", "totp.list", "totp.reset"}

// feature is a part of the console that comes from the operations of a feature.
type feature struct {
	Name, Title, Icon string
	Operations        []operation.Operation
}

var featureIcons = map[string]string{"room": "chat", "directory": "book", "pubsub": "box", "token": "key", "sync": "people"}

// featureOf returns the feature whose generated page offers an operation, if one does.
func featureOf(o operation.Operation) (name string, ok bool) {
	name, _, _ = strings.Cut(o.Name, ".")
	return name, !slices.Contains(ownPages, name) && !slices.Contains(ownOperations, o.Name)
}

// features returns those with something that the reader may do.
func (q *request) features() (all []feature) {
	for _, o := range q.c.o.Executor.Generic() {
		name, ok := featureOf(o)
		if !ok || !q.may(o.Role) {
			continue
		}
		if n := len(all); n == 0 || all[n-1].Name != name {
			all = append(all, feature{Name: name, Title: q.title(name), Icon: cmp.Or(featureIcons[name], "part")})
		}
		f := &all[len(all)-1]
		f.Operations = append(f.Operations, o)
	}
	return all
}

// title is what a feature is called.
func (q *request) title(name string) string {
	if t := q.texts.word("feature", name); t != name {
		return t
	}
	return titleOf(name)
}

func capital(s string) string {
	first, _, _ := strings.Cut(s, " ")
	if s == "" || s[0] >= utf8.RuneSelf || strings.ContainsAny(strings.TrimRight(first, ".:"), ".:@/0123456789") { // a name, key or URL stays as it is
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}

// titleOf stands in for a missing label.
func titleOf(name string) string { return capital(strings.ReplaceAll(name, "_", " ")) }

type featuresPage struct {
	Search   string
	Pages    []navGroup
	Features []feature
}

// showFeatures lists every page and operation that the reader may use, or those that match a search.
func showFeatures(q *request) error {
	page := featuresPage{Search: q.search(), Pages: q.pagesLike(q.search())}
	for _, f := range q.features() {
		f.Operations = slices.DeleteFunc(f.Operations, func(o operation.Operation) bool {
			return !operation.Matches(page.Search, f.Title, o.Name, q.label(o), q.texts.server(o.Help))
		})
		if len(f.Operations) > 0 {
			page.Features = append(page.Features, f)
		}
	}
	return q.page("features", page)
}

type featurePage struct {
	feature
	List   *operationView
	Others []operationView
}

// operationView is an operation as a page shows it.
type operationView struct {
	operation.Operation
	Label  string
	URL    string
	Out    []block // its answer
	Ran    bool
	Failed bool // its output says that a test failed
	More   bool // its output says that a list is cut off
	Fields []operation.Field

	cut func(field string, rows []json.RawMessage) []json.RawMessage // selects the rows of Out's tables; nil: all
}

// label is what an operation's button says.
func (q *request) label(o operation.Operation) string {
	_, verb, _ := strings.Cut(o.Name, ".")
	return cmp.Or(q.texts.lines["do."+o.Name], capital(strings.ReplaceAll(verb, "-", " ")))
}

func (q *request) view(o operation.Operation, fixed url.Values) operationView {
	v := operationView{Operation: o, Label: q.label(o), URL: Root + "do/" + o.Name, Fields: o.Fields()}
	if len(fixed) > 0 {
		v.URL += "?" + fixed.Encode()
	}
	return v
}

func showFeature(q *request) error {
	for _, f := range q.features() {
		if f.Name != q.PathValue("name") {
			continue
		}
		page := featurePage{feature: f}
		listed := slices.ContainsFunc(f.Operations, isListing) && slices.ContainsFunc(f.Operations, func(o operation.Operation) bool { return strings.HasSuffix(o.Name, ".show") })
		for _, o := range f.Operations {
			v := q.view(o, nil)
			if page.List == nil && isListing(o) {
				if err := q.run(&v); err != nil {
					q.problem = err
				}
				page.List = &v
				continue
			}
			if !listed || makes(o) { // the list leads to the others
				page.Others = append(page.Others, v)
			}
		}
		return q.page("feature", page)
	}
	return notFound(q)
}

// isListing reports whether a feature's page can show an operation's result without asking for input.
func isListing(o operation.Operation) bool {
	return (strings.HasSuffix(o.Name, ".list") || strings.HasSuffix(o.Name, ".status")) && !needsInput(o)
}

// makes reports whether an operation is about nothing that exists already.
func makes(o operation.Operation) bool {
	return strings.HasSuffix(o.Name, ".create") || !slices.ContainsFunc(o.Fields(), func(f operation.Field) bool { return f.Positional })
}

func needsInput(o operation.Operation) bool {
	return slices.ContainsFunc(o.Fields(), func(f operation.Field) bool { return !f.Optional && f.Type != "boolean" })
}

// operationPage is the form of an operation, and its answer once it ran.
type operationPage struct {
	operationView
	Parent  navLink         // the task page that it belongs to
	Related []operationView // what else can be done with the same thing
	Subject string
	Inputs  []input
}

// showOperation shows an operation's form. One that changes nothing runs as soon as it has what it needs.
func showOperation(q *request) error {
	page, err := q.operationPage()
	if err != nil {
		return err
	}
	if own := ownPageOf(page.Name, q.URL.Query()); own != "" && q.Method == nethttp.MethodGet {
		return q.leave(own)
	}
	given := slices.ContainsFunc(page.Fields, func(f operation.Field) bool { return q.URL.Query().Get(f.Name) != "" })
	if !page.Changes && q.problem == nil && (given || !needsInput(page.Operation)) {
		if err := q.run(&page.operationView); err != nil {
			q.problem = err
		}
		if !given && fault.Is(q.problem, fault.NotAcceptable) { // no input was wrong: the page names a missing prerequisite
			page.Inputs = q.inputs(page.Operation, "")
			q.show(nethttp.StatusOK, "operation", page)
			return nil
		}
	}
	return q.showOperation(page)
}

func (q *request) showOperation(page operationPage) error {
	object := ""
	if page.IsEdit() {
		object = q.URL.Query().Get(page.Fields[0].Name)
	}

	page.Inputs = q.inputs(page.Operation, object)
	return q.page("operation", page)
}

// ownPageOf returns the page that replaces an operation's generated one; "" if there is none.
func ownPageOf(name string, input url.Values) string {
	switch {
	case name == "room.import":
		return Root + roomImport.Path
	case name == "roster.export":
		return Root + "migration"
	case name == "usergroup.create":
		return Root + "new-usergroup"
	case name == "usergroup.show" && input.Get("group") != "":
		return userGroupURL(input.Get("group"))
	}
	return ""
}

func (q *request) operationPage() (page operationPage, err error) {
	o, err := q.operation(q.PathValue("name"))
	if err != nil {
		return page, err
	}
	if err := q.admit(o); err != nil {
		return page, err
	}
	page.operationView = q.view(o, nil)
	name, _, _ := strings.Cut(o.Name, ".")
	page.Parent = q.parentOf(o.Name)
	if len(page.Fields) == 0 || !page.Fields[0].Positional {
		return page, nil
	}
	first := page.Fields[0].Name
	if page.Subject = q.URL.Query().Get(first); page.Subject == "" {
		return page, nil
	}
	subject := url.Values{first: {page.Subject}}
	for _, f := range q.subjectFields(o) {
		if value := q.URL.Query().Get(f); f != first && value != "" {
			subject.Set(f, value)
			page.Subject += " · " + value
		}
	}
	for _, f := range q.features() {
		for _, other := range f.Operations {
			if fields := other.Fields(); f.Name == name && other.Name != o.Name && !makes(other) && len(fields) > 0 && fields[0].Name == first {
				page.Related = append(page.Related, q.view(other, subject))
			}
		}
	}
	return page, nil
}

// showOf returns the operation that shows the object of another: room.show for room.list, and pubsub.service-show for
// pubsub.service-list.
func (q *request) showOf(o operation.Operation) (operation.Operation, error) {
	if i := strings.LastIndex(o.Name, "-"); i >= 0 {
		if show, err := q.operation(o.Name[:i] + "-show"); err == nil {
			return show, nil
		}
	}
	group, _, _ := strings.Cut(o.Name, ".")
	return q.operation(group + ".show")
}

// subjectFields returns the names of the fields that together identify the object of an operation.
func (q *request) subjectFields(o operation.Operation) (names []string) {
	if show, err := q.showOf(o); err == nil {
		for _, f := range show.Fields() {
			if f.Positional && !f.Optional {
				names = append(names, f.Name)
			}
		}
	}
	return names
}

// doOperation carries an operation out that changes something, or that needs a secret, which no address may hold.
func doOperation(q *request) error {
	page, err := q.operationPage()
	if err != nil {
		return err
	}
	if page.Name == "compliance.retain" {
		if w := q.warnOfDeletion(q.ruleChange()); w != nil {
			return q.confirmDeletion(w, q.URL.Path)
		}
	}

	values, err := q.formInput(page.Operation)
	if err == nil && values == nil {
		return q.done(page.Parent.URL, "settings.unchanged")
	}
	if err == nil {
		err = q.runView(q.Context(), &page.operationView, values)
	}
	if err != nil {
		return q.again(showOperation, err)
	}

	if page.Changes && page.Output() == page.Input() { // it says no more than the form
		return q.done(page.Parent.URL, "do.done", page.Label)
	}
	if page.Changes {
		q.said = q.texts.say("do.done", page.Label)
	}
	return q.showOperation(page)
}

// formInput returns the input that an operation's form has posted; nil for an edit that changes nothing.
func (q *request) formInput(o operation.Operation) (map[string][]string, error) {
	if err := q.parseForm(); err != nil {
		return nil, err
	}
	if o.IsEdit() {
		return q.editedValues(o, q.typedInto(o.Fields()[0].Name))
	}
	return q.postedValues(o), nil
}

// run carries an operation out with what the form or the address says.
func (q *request) run(v *operationView) error {
	if err := q.parseForm(); err != nil {
		return err
	}
	return q.runView(q.Context(), v, q.postedValues(v.Operation))
}

// wallParty matches the start of a party of an ethical wall, whose name may contain spaces and commas.
var wallParty = regexp.MustCompile(`(?:^|[,\s]+)((?:group|ldap|domain):)`)

// splitList reads a list field: items separated by commas, semicolons or white space, wall parties, or one JSON object on each line.
func splitList(text string) []string {
	text = strings.TrimSpace(text)
	first := wallParty.FindStringIndex(text)
	parties := first != nil && first[0] == 0
	if parties {
		text = wallParty.ReplaceAllString(text, "\n$1")
	}
	if parties || strings.HasPrefix(text, "{") {
		return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })
	}
	return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(",;，；、", r) || unicode.IsSpace(r) })
}

// runView runs an operation with the given form values and keeps its output in v.
func (q *request) runView(ctx context.Context, v *operationView, values map[string][]string) error {
	in, err := v.Fill(values)
	if err != nil {
		return err
	}
	out, err := q.do(ctx, v.Operation, in)
	if err != nil {
		q.noteRefusal(v.Operation, in, err)
		return err
	}

	v.Out, v.Ran, v.More = q.blocks(out, v), true, operation.IsCutOff(out)
	status, isStatus := out.(failingStatus)
	v.Failed = operation.HasFailed(out) || isStatus && status.IsFailing()
	return nil
}

// failingStatus is a status that can say that its system fails. Unlike operation.Judged, the request itself succeeded.
type failingStatus interface{ IsFailing() bool }

// block is a part of an operation's answer: a sentence, a table, or values with their names.
type block struct {
	Lead    string
	Title   string
	Columns []string
	Rows    [][]cell

	field  string            // of the output that a table shows
	source []json.RawMessage // of Rows
}

// cell is a value. Those that name something lead to its page.
type cell struct {
	Text      string
	URL, Icon string `search:"-"`
}

// blocks takes an answer apart, in the order of its fields.
func (q *request) blocks(out any, v *operationView) []block {
	o := v.Operation
	text, err := json.Marshal(out)
	if err != nil {
		return nil
	}

	single := block{}
	var lead, tables []block
	if summary := operation.SummaryOf(out); summary != "" {
		lead = append(lead, block{Lead: q.texts.explain(summary)})
	}

	fields := operation.JSONFields(o.Output())
	for _, p := range pairsOf(text) {
		if slices.ContainsFunc(fields, func(f operation.JSONField) bool { return f.JSON == p.name && !f.IsData }) {
			continue // shown as the lead, a verdict or a note
		}

		var rows []json.RawMessage
		if json.Unmarshal(p.value, &rows) == nil && rows != nil {
			if v.cut != nil {
				rows = v.cut(p.name, rows)
			}
			if p.name != "call_managers" || len(rows) > 1 { // a single CUCM cluster would repeat the totals
				tables = append(tables, q.table(p.name, rows, o))
			}
			continue
		}
		if c := q.cell(p); c.Text != "" && c.Text != "-" && c.Text != "–" {
			single.Rows = append(single.Rows, []cell{{Text: q.texts.field(o.Name, p.name)}, c})
		}
	}
	if len(single.Rows) > 0 {
		lead = append(lead, single)
	}
	return append(lead, tables...)
}

// table makes a table of a list. The first column leads to the operation that shows one.
func (q *request) table(name string, rows []json.RawMessage, o operation.Operation) block {
	b := block{Title: q.texts.field(o.Name, name), field: name, source: rows}
	show, err := q.showOf(o)
	link := err == nil && q.may(show.Role) && show.Name != o.Name && len(show.Fields()) > 0
	keys := q.subjectFields(o)
	columnOf := map[string]int{} // by field
	for _, raw := range rows {
		pairs := pairsOf(raw)
		if pairs == nil {
			pairs = []pair{{name, raw}}
		}
		row, subject, named := make([]cell, len(b.Columns)), url.Values{}, 0
		for _, p := range pairs {
			i, known := columnOf[p.name]
			if !known {
				title := q.texts.field(o.Name, name+"."+p.name)
				i = slices.Index(b.Columns, title)
				if i < 0 {
					i, b.Columns, row = len(b.Columns), append(b.Columns, title), append(row, cell{})
				}
				columnOf[p.name] = i
			}
			row[i] = q.cell(p)
			var value string
			if slices.Contains(keys, p.name) && json.Unmarshal(p.value, &value) == nil {
				subject.Set(p.name, value)
				named = i
			}
		}
		if link && len(keys) > 1 && len(subject) == len(keys) { // several columns name the object; the last one is the link
			row[named].URL = Root + "do/" + show.Name + "?" + subject.Encode()
		} else if link && row[0].URL == "" && row[0].Text != "" {
			row[0].URL = Root + "do/" + show.Name + "?" + url.Values{show.Fields()[0].Name: {row[0].Text}}.Encode()
		}
		b.Rows = append(b.Rows, row)
	}
	for i := range b.Rows {
		for len(b.Rows[i]) < len(b.Columns) {
			b.Rows[i] = append(b.Rows[i], cell{})
		}
	}
	return b
}

func (q *request) cell(p pair) cell {
	var v any
	if json.Unmarshal(p.value, &v) != nil {
		return cell{}
	}
	switch v := v.(type) {
	case nil:
		return cell{}
	case bool:
		if p.name == "ok" {
			return cell{Text: q.texts.say(map[bool]string{true: "do.passed", false: "do.failed"}[v]), Icon: map[bool]string{true: "ok", false: "bad"}[v]}
		}
		return cell{Text: q.texts.say(map[bool]string{true: "do.yes", false: "do.no"}[v])}
	case float64:
		if v == float64(int64(v)) {
			return cell{Text: number(int64(v))}
		}
		return cell{Text: fmt.Sprint(v)}
	case string:
		if at, err := time.Parse(time.RFC3339, v); err == nil {
			return cell{Text: q.texts.moment(at.In(q.zone), q.c.now().In(q.zone))}
		}
		if strings.Contains(v, "@") && q.may(operation.HelpDesk) && user.Exists(q.c.o.State, v) {
			return cell{Text: v, URL: userURL(v)}
		}
		if id, ok := strings.CutPrefix(v, "local:"); ok && p.name == "owner" {
			return cell{Text: q.texts.say("surface.root", id)}
		}
		if label, ok := q.texts.lines["value."+p.name+"."+strings.ReplaceAll(v, " ", "-")]; ok {
			return cell{Text: label}
		}
		if slices.Contains(saidByServer, p.name) {
			v = q.texts.explain(v)
		}
		return cell{Text: v}
	case []any:
		var all []string
		for _, one := range v {
			all = append(all, fmt.Sprint(one))
		}
		return cell{Text: strings.Join(all, ", ")}
	}
	return cell{Text: string(p.value)}
}

// saidByServer are the fields whose sentences are always the server's own, and never a person's.
var saidByServer = []string{"state", "problem", "result", "warning"}

// pair is a field of an object as it stands in the JSON.
type pair struct {
	name  string
	value json.RawMessage
}

// pairsOf returns an object's fields in their order; nil for what is none.
func pairsOf(text []byte) (out []pair) {
	dec := json.NewDecoder(strings.NewReader(string(text)))
	if t, err := dec.Token(); err != nil || t != json.Delim('{') {
		return nil
	}
	for dec.More() {
		key, err := dec.Token()
		var value json.RawMessage
		if err != nil || dec.Decode(&value) != nil {
			return out
		}
		out = append(out, pair{fmt.Sprint(key), value})
	}
	return out
}
