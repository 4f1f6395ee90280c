package console

import (
	"strconv"
	"strings"

	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/operation"
)

const notesPerPage = 100

type auditPage struct {
	Notes []audit.Event
	Next  uint64
	Nodes map[uint32]string
}

// showAudit shows who did what, the latest first.
func showAudit(q *request) error { return q.page("audit", q.auditEntries("")) }

// auditEntries returns the requested page of one operation's entries, or of all if operation is "".
func (q *request) auditEntries(operation string) auditPage {
	page := auditPage{Nodes: cluster.NamesEver(q.c.o.State)}
	before, _ := strconv.ParseUint(q.FormValue("before"), 10, 64) // 0: from the latest
	wanted := q.search()
	filter := audit.Filter{Search: wanted, Operation: func(name string) bool { return operation == "" || name == operation }}
	audit.ScanAll(q.c.o.State, before, filter, func(n audit.Event) bool {
		if !filter.Operation(n.Operation) || !entryHasWords(n, wanted) {
			return true
		}
		if len(page.Notes) >= notesPerPage && n.Number != 0 {
			page.Next = n.Number + 1
			return false
		}
		page.Notes = append(page.Notes, n)
		return true
	})
	return page
}

// entryHasWords reports whether an audit entry matches a search. A setting's name also finds the entries that
// earlier releases wrote for it.
func entryHasWords(n audit.Event, search string) bool {
	texts := []string{n.Actor, n.Operation, n.Subject, n.Text, n.From}
	if strings.HasPrefix(n.Operation, "settings.") {
		texts = append(texts, config.CurrentName(n.Subject))
	}
	return operation.Matches(search, texts...)
}
