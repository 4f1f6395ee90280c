package console

import (
	"cmp"
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"muster/internal/operation"
)

// operationList is a list page whose columns come from an operation's output. Lists with the same path are tabs.
type operationList struct {
	name      string // in the keys of its texts
	path      string // below Root
	operation string
	field     string   // of the output, with the rows
	filters   []string // input fields that are offered beside the search
	create    string   // operation
	actions   []rowAction
	editable  func(row url.Values) bool // nil: every row can be changed
	tools     []string                  // operations that concern no single row

	hidden []string                    // fields of a row that get no column
	page   func(row url.Values) string // to which the first column leads; may be nil
}

// rowAction opens an operation's form, filled in from a row. Submitting the form confirms the action.
type rowAction struct {
	label     string // in the section "action"
	operation string
	inputs    string // "INPUT=COLUMN", or one name for both, separated by spaces; a filter counts as a column
}

var operationLists = []operationList{
	{name: "walls", path: "features/wall", operation: "wall.list", field: "walls", create: "wall.set", tools: []string{"wall.check", "wall.status"},
		actions: []rowAction{{"edit", "wall.set", "name"}, {"delete", "wall.delete", "name"}}},
	{name: "wallgroups", path: "features/wall", operation: "wall.list", field: "groups", create: "wall.add-members", tools: []string{"wall.check", "wall.status"},
		actions: []rowAction{{"members", "wall.members", "group"}, {"add", "wall.add-members", "group"}, {"remove", "wall.remove-members", "group"}, {"delete", "wall.delete-group", "group"}}},
	{name: "usergroups", path: "features/usergroup", operation: "usergroup.list", field: "groups", create: "usergroup.create", tools: []string{"usergroup.of", "wall.check"},
		actions: []rowAction{{"members", "usergroup.show", "group=id"}},
		hidden:  []string{"id", "rosters"}, page: func(row url.Values) string { return userGroupURL(row.Get("id")) }},
	{name: "absences", path: "features/absence", operation: "absence.list", field: "absences", create: "absence.set",
		actions: []rowAction{{"edit", "absence.set", "user"}, {"end", "absence.clear", "user"}}},
	{name: "rostergroups", path: "features/roster", operation: "roster.groups", field: "groups", create: "roster.group-add",
		editable: func(row url.Values) bool { return row.Get("source") == "local" },
		actions:  []rowAction{{"members", "roster.groups", "group"}, {"add", "roster.group-add", "group"}, {"remove", "roster.group-remove", "group"}, {"delete", "roster.group-delete", "group"}}},
	{name: "moves", path: "features/move", operation: "move.status", field: "moves", filters: []string{"user"}, create: "user.move", tools: []string{"move.cancel"},
		actions: []rowAction{{"cancel", "move.cancel", "users=user"}}},
	{name: "profiles", path: "features/profile", operation: "profile.list", field: "profiles", create: "profile.create", tools: []string{"profile.unassign"},
		actions: []rowAction{{"edit", "profile.set", "profile"}, {"assign", "profile.assign", "profile"}, {"delete", "profile.delete", "profile"}}},
	{name: "pep", path: "features/pubsub", operation: "pubsub.list", field: "nodes", filters: []string{"user"},
		actions: []rowAction{{"delete", "pubsub.delete", "user node"}}},
	{name: "pubsub", path: "do/pubsub.service-list", operation: "pubsub.service-list", field: "nodes", filters: []string{"limit"},
		actions: []rowAction{{"affiliation", "pubsub.service-affiliation", "service node"}, {"delete", "pubsub.service-delete", "service node"}}},
	{name: "uploads", path: "features/file", operation: "file.list", field: "files", filters: []string{"user"}, tools: []string{"file.status", "file.problems", "file.drains"},
		actions: []rowAction{{"verify", "file.verify", "file=id"}, {"delete", "file.delete", "files=id"}}},
	{name: "transfers", path: "do/file.log", operation: "file.log", field: "events", filters: []string{"user", "file", "days"}},
	{name: "abuse", path: "features/report", operation: "report.list", field: "reports", filters: []string{"about"},
		actions: []rowAction{{"close", "report.close", "by reported"}}},
	{name: "applications", path: "features/application", operation: "application.list", field: "applications", create: "application.create",
		actions: []rowAction{{"password", "application.password", "application"}, {"logout", "application.logout", "application"}, {"delete", "application.delete", "application"}}},
	{name: "webhooks", path: "features/webhook", operation: "webhook.list", field: "webhooks", create: "webhook.create", tools: []string{"bot.create"},
		actions: []rowAction{{"revoke", "webhook.revoke", "id"}}},
	{name: "bots", path: "features/bot", operation: "bot.list", field: "bots", create: "bot.create", tools: []string{"message.send", "webhook.create"},
		actions: []rowAction{{"newtoken", "bot.token", "bot"}, {"revoketoken", "bot.revoke", "bot"}}},
	{name: "duties", path: "features/duty", operation: "duty.list", field: "duties", create: "duty.create",
		actions: []rowAction{{"shifts", "duty.show", "duty"}, {"takeover", "duty.take", "duty"}, {"handover", "duty.hand-over", "duty"},
			{"offduty", "duty.release", "duty"}, {"edit", "duty.set", "duty"}, {"delete", "duty.delete", "duty"}}},
	{name: "storedannouncements", path: "features/announcement", operation: "announcement.list", field: "announcements", create: "announcement.send",
		actions: []rowAction{{"withdraw", "announcement.withdraw", "id"}}},
	{name: "jobs", path: "do/job.list", operation: "job.list", field: "jobs"},
}

// SearchedLists returns the operations whose results are shown with a search field, for checking their declarations.
func SearchedLists() (names []string) {
	for _, l := range operationLists {
		names = append(names, l.operation)
	}
	return names
}

type operationListPage struct {
	operationView
	list        operationList
	Title, Lead string
	Tabs, Tools []navLink
	Filters     []operation.Field
	Columns     []string
	HasActions  bool
	rows        []operationRow
	next        int // offset of the next page, if rows has only one; 0: there is none
}

type operationRow struct {
	Cells   []cell
	Actions []navLink `search:"-"`
}

// orList serves the list that is declared for the request's path, and otherwise the generated page.
func orList(generated func(*request) error) func(*request) error {
	return func(q *request) error {
		tabs := slices.DeleteFunc(slices.Clone(operationLists), func(l operationList) bool { return Root+l.path != q.URL.Path || !q.mayRun(l.operation) })
		if len(tabs) == 0 {
			return generated(q)
		}
		return q.showOperationList(tabs)
	}
}

func (q *request) showOperationList(tabs []operationList) error {
	l := tabs[max(0, slices.IndexFunc(tabs, func(l operationList) bool { return l.field == q.FormValue("tab") }))]
	o, err := q.operation(l.operation)
	if err != nil {
		return err
	}
	page := &operationListPage{operationView: q.view(o, nil), list: l, Title: q.texts.say(entryOf(l.path).label)}
	for _, tab := range tabs {
		page.Tabs = append(page.Tabs, navLink{q.texts.field(o.Name, tab.field), Root + l.path + "?tab=" + tab.field, tab.name == l.name})
	}
	for _, name := range l.tools {
		if q.mayRun(name) {
			page.Tools = append(page.Tools, navLink{Label: q.texts.say("do." + name), URL: Root + "do/" + name})
		}
	}
	ready := true
	for _, f := range page.Fields {
		if slices.Contains(l.filters, f.Name) {
			page.Filters, ready = append(page.Filters, f), ready && (f.Optional || q.FormValue(f.Name) != "")
		}
	}
	if page.searches() || q.search() == "" {
		page.cut = page.pageOfRows(q.URL.Query())
	}
	if ready {
		q.problem = q.run(&page.operationView)
	}
	for _, b := range page.Out {
		page.Lead = cmp.Or(page.Lead, b.Lead)
		if b.field != l.field {
			continue
		}

		page.Columns = shownOf(q, l, b, b.Columns)
		for i, cells := range b.Rows {
			columns := q.columnsOf(b.source[i])
			if l.page != nil {
				cells[0].URL = l.page(columns)
			}

			row := operationRow{shownOf(q, l, b, cells), q.rowActions(l, columns)}
			page.rows, page.HasActions = append(page.rows, row), page.HasActions || len(row.Actions) > 0
		}
	}
	return q.page("operationlist", page)
}

// searches reports whether the operation applies the search itself.
func (p *operationListPage) searches() bool {
	return slices.ContainsFunc(p.Fields, func(f operation.Field) bool { return f.Name == "search" })
}

// pageOfRows cuts the list before its cells are made, which is most of a long list's cost.
func (p *operationListPage) pageOfRows(query url.Values) func(string, []json.RawMessage) []json.RawMessage {
	return func(field string, rows []json.RawMessage) []json.RawMessage {
		if field != p.list.field {
			return nil
		}

		from, to := pageBounds(query, len(rows))
		if to < len(rows) {
			p.next = to
		}
		return rows[from:to]
	}
}

// shownOf returns the headings or the cells of a table without those of the list's hidden fields.
func shownOf[T any](q *request, l operationList, b block, row []T) (shown []T) {
	for i, title := range b.Columns {
		isTitle := func(name string) bool { return q.texts.field(l.operation, l.field+"."+name) == title }
		if !slices.ContainsFunc(l.hidden, isTitle) {
			shown = append(shown, row[i])
		}
	}
	return shown
}

// columnsOf returns the texts of a row by field, and the page's filters.
func (q *request) columnsOf(row json.RawMessage) url.Values {
	columns := q.URL.Query()
	for _, p := range pairsOf(row) {
		var text string
		var items []string
		if json.Unmarshal(p.value, &text) != nil && json.Unmarshal(p.value, &items) == nil {
			text = strings.Join(items, "\n")
		}
		columns.Set(p.name, text)
	}
	return columns
}

// rowActions returns the actions that the user may run on a row.
func (q *request) rowActions(l operationList, columns url.Values) (links []navLink) {
	for _, a := range l.actions {
		if o, err := q.operation(a.operation); err != nil || !q.may(o.Role) || o.Changes && l.editable != nil && !l.editable(columns) {
			continue
		}
		form := url.Values{}
		for input := range strings.FieldsSeq(a.inputs) {
			name, column, _ := strings.Cut(input, "=")
			form.Set(name, columns.Get(cmp.Or(column, name)))
		}
		links = append(links, navLink{Label: q.texts.say("action." + a.label), URL: Root + "do/" + a.operation + "?" + form.Encode()})
	}
	return links
}

// List prepares the template "list".
func (p *operationListPage) List(v *view) *listView {
	l := p.list
	spec := listSpec{path: l.path, create: listButton{l.create, "do." + l.create, "do/" + l.create}, keep: []string{"tab"}}
	if p.cut == nil {
		return v.list(l.name, spec, p.rows)
	}

	spec.searched, spec.cursor = true, offsetParameter
	return v.list(l.name, spec, p.rows, p.next)
}
