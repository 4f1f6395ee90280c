package integrations

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/phrase"
	"muster/internal/rpc"
)

const (
	askStatus rpc.Node[rpc.None, []Server] = "integration.status"

	askTimeout = 3 * time.Second
	noResponse = "no response"
)

var (
	textNone    = phrase.New("integration.none", "No matching outside system is configured.")
	textWorking = phrase.New("integration.working", "No server is failing.")
	textFailing = phrase.New("integration.failing", "Needs attention: %s.")
	textAlarms  = phrase.New("integration.alarms", "%s Active alarms: %s.")
)

// Query selects systems.
type Query struct {
	System string `json:"system" label:"System" arg:"" optional:"" help:"Show only this system, such as ldap or cucm."`
}

func (q Query) selects(system string) bool {
	return q.System == "" || strings.HasPrefix(system+"-", strings.ToLower(q.System)+"-")
}

// Status is the state of the outside systems across the cluster.
type Status struct {
	operation.Sentence
	Servers []Server `json:"servers"`

	alarms []string // names of the systems' active alarms, which the sentence lists
}

// IsFailing reports whether a server needs attention.
func (s Status) IsFailing() bool {
	return len(s.alarms) > 0 || slices.ContainsFunc(s.Servers, Server.failing)
}

// Server is one server of a system, as one node sees it.
type Server struct {
	System  string        `json:"system"`
	Server  string        `json:"server"`
	Node    string        `json:"node"`
	State   outside.State `json:"state"`
	Success time.Time     `json:"last_success,omitzero"`
	Age     string        `json:"age"` // of Success: "1m30s"
	Retry   time.Time     `json:"next_attempt,omitzero"`
	Problem string        `json:"problem"`
}

func (s Server) failing() bool { return s.State != outside.Idle && s.State != outside.Healthy }

// refusalShown is how long the status mentions a refused item.
const refusalShown = time.Hour

// rowsOf returns a row for each server of a system.
func rowsOf(s outside.Status, now time.Time) (rows []Server) {
	for _, v := range s.Servers {
		row := Server{System: s.Name, Server: v.Name, State: outside.Idle, Success: v.LastSuccess.Truncate(time.Second), Problem: v.Error}
		if !v.LastSuccess.IsZero() {
			row.State, row.Age = outside.Healthy, now.Sub(v.LastSuccess).Round(time.Second).String()
		}
		if v.Retry.After(now) {
			row.Retry = v.Retry.Truncate(time.Second)
		}
		switch {
		case s.State == outside.Suspended:
			row.State, row.Retry, row.Problem = s.State, s.Until.Truncate(time.Second), s.LastError
		case s.State == outside.Stale:
			row.State, row.Problem = s.State, cmp.Or(v.Error, s.LastError, noResponse)
		case v.Error != "":
			row.State = outside.Failing
		case row.State == outside.Healthy && now.Sub(s.RefusedAt) < refusalShown:
			row.Problem = "last refused item: " + s.LastRefusal
		}
		rows = append(rows, row)
	}
	return rows
}

func (f *Feature) answerStatus(rpc.None) []Server {
	var rows []Server
	for _, s := range f.hub.Statuses() {
		rows = append(rows, rowsOf(s, time.Now())...)
	}
	return rows
}

func (f *Feature) status(ctx context.Context, q *Query) (*Status, error) {
	reports, _ := f.router.Survey(ctx, askTimeout, askStatus, rpc.None{})
	var rows []Server
	for _, report := range reports {
		for _, row := range report.Value {
			row.Node = report.Node.Name
			if q.selects(row.System) {
				rows = append(rows, row)
			}
		}
	}

	out := summarize(rows)
	out.alarms = f.alarmsOf(q)
	if len(out.alarms) > 0 {
		out.Text = textAlarms.Text(out.Text, strings.Join(out.alarms, ", "))
	}
	return out, nil
}

// alarmsOf returns the names of the cluster's alarms about the selected systems.
func (f *Feature) alarmsOf(q *Query) (names []string) {
	if f.alarms == nil {
		return nil
	}
	for _, a := range f.alarms.Active() {
		if system := a.Condition().OutsideSystem(); system != "" && q.selects(system) {
			names = append(names, a.Name)
		}
	}
	return names
}

// summarize omits the nodes that have not used a system, unless no node has.
func summarize(rows []Server) *Status {
	slices.SortStableFunc(rows, func(a, b Server) int { return cmp.Compare(a.System, b.System) })
	used, usedOn, first := map[string]bool{}, map[[2]string]bool{}, map[string]string{}
	var failing []string
	for _, row := range rows {
		first[row.System] = cmp.Or(first[row.System], row.Node)
		if row.State != outside.Idle {
			used[row.System], usedOn[[2]string{row.System, row.Node}] = true, true
		}
		if row.failing() {
			failing = append(failing, row.System)
		}
	}
	out := &Status{Text: textWorking.Text(), Servers: []Server{}}
	for _, row := range rows {
		if usedOn[[2]string{row.System, row.Node}] {
			out.Servers = append(out.Servers, row)
		} else if !used[row.System] && row.Node == first[row.System] {
			row.Node = ""
			out.Servers = append(out.Servers, row)
		}
	}
	if len(rows) == 0 {
		out.Text = textNone.Text()
	} else if len(failing) > 0 {
		out.Text = textFailing.Text(strings.Join(slices.Compact(failing), ", "))
	}
	return out
}
