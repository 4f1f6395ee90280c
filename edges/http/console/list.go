package console

import (
	"cmp"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"muster/internal/operation"
)

// A list page has a search field, a create button, a table, paging and an empty state. The template "list" renders
// them; a page defines only "columns" and "rows". The texts empty.NAME and emptytext.NAME explain an empty list.

const (
	rowsPerPage     = 100
	offsetParameter = "offset"
)

// listSpec is what differs between list pages.
type listSpec struct {
	path     string // below Root
	create   listButton
	hint     string   // key of the search field's label; "": a generic one
	param    string   // name of the search field; "": search
	searched bool     // the handler applies the search
	cursor   string   // the query parameter by which the handler pages; "": the list pages itself
	keep     []string // query parameters that a search retains
}

func (s listSpec) searchParameter() string { return cmp.Or(s.param, "search") }

// listButton is offered to the roles that may run its operation.
type listButton struct{ operation, label, path string }

// lists are the list pages that have their own columns. See operationLists for the others.
var lists = map[string]listSpec{
	"people":        {path: "users", create: listButton{"user.create", "users.add", "users/new"}, hint: "users.find", searched: true, cursor: "after", keep: []string{"which"}},
	"rooms":         {path: "rooms", create: listButton{"room.create", "do.room.create", "rooms/new"}, hint: "rooms.find", searched: true, cursor: "after"},
	"roll":          {path: "presence", hint: "viewer.find", param: "user", searched: true, cursor: "after"},
	"domains":       {path: "domains", create: listButton{"domain.add", "domains.new", "domains#name"}},
	"clusters":      {path: "peers", create: listButton{"peer.add", "do.peer.add", "peers#address"}},
	"backups":       {path: "backups", create: listButton{"backup.create", "backup.make", "backups#passphrase"}},
	"certs":         {path: "certificates"},
	"tokens":        {path: "tokens", create: listButton{"token.create", "do.token.create", "tokens#name"}},
	"holds":         {path: "compliance/holds", create: listButton{"compliance.hold", "do.compliance.hold", "compliance/holds#name"}},
	"exports":       {path: "compliance/exports", create: listButton{"compliance.export", "do.compliance.export", "compliance"}},
	"rules":         {path: "compliance/retention", create: listButton{"compliance.retain", "do.compliance.retain", "compliance/retention#scope"}},
	"accesses":      {path: "compliance/audit", searched: true, cursor: "before"},
	"announcements": {path: "announcements", create: listButton{opAnnounce, "announce.new", "announcements/new"}, searched: true, cursor: "before"},
	"audit":         {path: "audit", hint: "audit.find", searched: true, cursor: "before"},
	"failures":      {path: "logins"},
	"saved":         {path: "reports"},
	"factors":       {path: "totp"},
	"log":           {path: "logs", searched: true, cursor: "until"},
}

// listView is the data of the template "list", and of a page's "filters", "columns" and "rows".
type listView struct {
	*view
	Name, URL, Hint, Param, Search string
	Rows                           any // a slice
	Keep                           []string
	Create                         *navLink
	First, Next                    string // URLs; "": no such page
	FoundElsewhere                 bool   // the page shows other results of the search
}

// Besides keeps a list without rows from saying that the search has no results, if the page shows some.
func (l *listView) Besides(results ...int) *listView {
	l.FoundElsewhere = slices.Max(results) > 0
	return l
}

// List prepares one of lists. next is the handler's cursor for the next page, if it has one.
func (v *view) List(name string, rows any, next ...any) *listView {
	return v.list(name, lists[name], rows, next...)
}

func (v *view) list(name string, spec listSpec, rows any, next ...any) *listView {
	l := &listView{view: v, Name: name, URL: Root + spec.path, Hint: v.T(cmp.Or(spec.hint, "list.find")), Param: spec.searchParameter(), Rows: rows, Keep: spec.keep}
	l.Search = strings.TrimSpace(v.q.URL.Query().Get(l.Param))
	if v.q.mayRun(spec.create.operation) {
		l.Create = &navLink{Label: v.T(spec.create.label), URL: Root + spec.create.path}
	}
	if !spec.searched {
		l.Rows = v.Matching(rows)
	}
	query, cursor := v.q.URL.Query(), cmp.Or(spec.cursor, offsetParameter)
	if spec.cursor == "" {
		all := reflect.ValueOf(l.Rows)
		from, to := pageBounds(query, all.Len())
		if l.Rows = all.Slice(from, to).Interface(); to < all.Len() {
			next = []any{to}
		}
	}
	if query.Get(cursor) != "" {
		query.Del(cursor)
		l.First = l.URL + "?" + query.Encode()
	}
	if len(next) > 0 && !reflect.ValueOf(next[0]).IsZero() {
		query.Set(cursor, fmt.Sprint(next[0]))
		l.Next = l.URL + "?" + query.Encode()
	}
	return l
}

// pageBounds returns the requested page of a list with count rows.
func pageBounds(query url.Values, count int) (from, to int) {
	from, _ = strconv.Atoi(query.Get(offsetParameter))
	if from < 0 || from >= count {
		from = 0
	}
	return from, min(from+rowsPerPage, count)
}

// search returns the text of a list's search field.
func (q *request) search() string { return strings.TrimSpace(q.URL.Query().Get("search")) }

// Matching returns the elements of a slice that contain every word of the search.
func (v *view) Matching(rows any) any {
	search := v.q.search()
	if search == "" {
		return rows
	}
	all := reflect.ValueOf(rows)
	found := reflect.Zero(all.Type())
	for _, row := range all.Seq2() {
		if operation.Matches(search, searchable(row)...) {
			found = reflect.Append(found, row)
		}
	}
	return found.Interface()
}

// searchable returns the strings in a row's exported fields, except those tagged search:"-".
func searchable(v reflect.Value) (texts []string) {
	switch v.Kind() {
	case reflect.String:
		return []string{v.String()}
	case reflect.Pointer:
		return searchable(v.Elem())
	case reflect.Slice:
		for _, item := range v.Seq2() {
			texts = append(texts, searchable(item)...)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); (f.IsExported() || f.Anonymous) && f.Tag.Get("search") != "-" {
				texts = append(texts, searchable(v.Field(i))...)
			}
		}
	}
	return texts
}
