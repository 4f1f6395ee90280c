package console

import (
	"maps"
	"slices"
	"time"

	"muster/internal/admin/logsapi"
)

type logsPage struct {
	logsapi.Result
	Names, Levels []string // for the filters
	Next          string
}

func showLogs(q *request) error {
	page := logsPage{Names: slices.Sorted(maps.Values(q.nodeNames())), Levels: []string{"info", "warn", "error"}}
	in := logsapi.Query{Search: q.search(), Node: q.FormValue("node"), Level: q.FormValue("level"), Until: q.FormValue("until")}
	page.Result, q.problem = execute(q, logsapi.OpSearch, in)
	if n := len(page.Entries); page.More && n > 0 { // the next page repeats this instant, because other entries may share it
		page.Next = page.Entries[n-1].Time.Format(time.RFC3339Nano)
	}
	return q.page("logs", page)
}
