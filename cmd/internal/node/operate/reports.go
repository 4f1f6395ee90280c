package operate

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"muster/edges/http/adminapi"
	roster "muster/feature/contacts/roster/state"
	roles "muster/feature/identity/roles/state"
	"muster/feature/operations/activity"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/report"
	"muster/internal/model/usage"
	"muster/internal/operation"
	"muster/internal/silence"
)

// Kinds are the reports that Report makes.
var Kinds = []report.Kind{
	{Name: "overview", Help: "Summary of the cluster.", Role: operation.Reader},
	{Name: "nodes", Help: "Log progress, disk usage and release of each node.", Role: operation.Reader},
	{Name: "tables", Help: "Consistency of each replicated table across the nodes.", Role: operation.Reader},
	{Name: "settings", Help: "All settings with their values, defaults and sources.", Role: operation.Reader},
	{Name: "usage", Help: "Clients, messages, memory and free disk space per node.", Role: operation.Reader},
	{Name: "limits", Help: "Users who have reached 80 % or more of a limit.", Role: operation.HelpDesk},
	{Name: "users", Help: "All users with their rights, role, home node and last login.", Role: operation.HelpDesk},
	{Name: "sessions", Help: "Online users with their nodes and presence.", Role: operation.HelpDesk},
	{Name: "files", Help: "File transfers with their senders, recipients and downloads.", Role: operation.Auditor},
}

// table is a report that is being made.
type table struct {
	report.Report
	wanted int // rows after which a long report may count the others in Omitted; 0: all
}

func (t *table) row(cells ...any) {
	row := make([]string, len(cells))
	for i, c := range cells {
		switch c := c.(type) {
		case string:
			row[i] = c
		case time.Time:
			row[i] = c.UTC().Format(time.RFC3339)
		case float64:
			row[i] = fmt.Sprintf("%.1f", c)
		default:
			row[i] = fmt.Sprint(c)
		}
	}
	t.Rows = append(t.Rows, row)
}

func (t *table) head(keys int, columns ...string) { t.Keys, t.Columns = keys, columns }

// Report makes a report of how things are now. Unless rows is 0, it may omit the rows after that many.
func (o *Operator) Report(ctx context.Context, kind string, rows int) (report.Report, error) {
	makers := map[string]func(context.Context, *table) error{"overview": o.overviewReport, "nodes": o.nodesReport, "tables": o.tablesReport,
		"settings": o.settingsReport, "usage": o.usageReport, "limits": o.limitsReport, "users": o.usersReport, "sessions": o.sessionsReport, "files": o.filesReport}
	t := &table{report.Report{Kind: kind, Time: time.Now().UTC().Truncate(time.Second), Node: o.p.Name, By: operation.CallerOf(ctx).Name, Rows: [][]string{}}, rows}
	do := makers[kind]
	if do == nil {
		return t.Report, fault.New(fault.NotFound, "report.make", kind, "there is no report of the type "+kind+"; see muster report --help")
	}

	ctx, silent := silence.Watch(ctx)
	err := do(ctx, t)
	t.Silent = silent.Names()
	return t.Report, err
}

func (o *Operator) overviewReport(ctx context.Context, t *table) error {
	s, err := o.Status(ctx)
	if err != nil {
		return err
	}
	t.head(1, "what", "value")
	t.row("cluster", s.Cluster)
	t.row("release", s.Version)
	t.row("cluster_version", o.p.MessageVersion())
	t.row("domains", strings.Join(s.Domains, ", "))
	t.row("users", s.Users)
	t.row("sessions", s.Sessions)
	t.row("nodes", len(s.Nodes))
	t.row("complete", s.Complete)
	t.row("assignment", s.Mode)
	for _, g := range s.Groups {
		t.row("group "+g.Name, fmt.Sprintf("%s; high availability %v", strings.Join(g.Nodes, ", "), g.HA))
	}
	for _, a := range s.Alarms {
		t.row("alarm "+a.Name, a.Reason)
	}
	return nil
}

func (o *Operator) nodesReport(ctx context.Context, t *table) error {
	s, err := o.Status(ctx)
	if err != nil {
		return err
	}
	t.head(2, "node", "log", "role", "state", "reason", "term", "commit", "applied", "lag", "disk_p99_ms", "disk_bytes", "release")
	t.Moving = []string{"commit", "applied", "lag", "disk_p99_ms", "disk_bytes"}
	for _, l := range append([]adminapi.LogReplication{{Log: "control", Nodes: s.Nodes}}, s.Logs...) {
		for _, n := range l.Nodes {
			t.row(n.Name, l.Log, n.Role, n.Detail, n.Reason, n.Term, n.Commit, n.Applied, n.Lag, n.DiskP99MS, n.DiskBytes, n.Version)
		}
	}
	return nil
}

func (o *Operator) tablesReport(ctx context.Context, t *table) error {
	d, err := o.compareDigests(ctx)
	if err != nil {
		return err
	}
	t.head(2, "log", "table", "equal", "nodes", "index")
	t.Moving = []string{"index"}
	for _, l := range append([]adminapi.Digests{d}, d.Logs...) {
		silence.Note(ctx, l.Missing...)
		for _, one := range l.Tables {
			t.row(l.Log, one.Table, one.Equal, len(one.Digests), l.Index)
		}
	}
	return nil
}

func (o *Operator) settingsReport(ctx context.Context, t *table) error {
	all, err := o.Settings(ctx, "")
	t.head(1, "setting", "value", "default", "source")
	for _, s := range all {
		t.row(s.Name, s.Display(s.Value), s.Display(s.Default), s.Source)
	}
	for _, n := range cluster.Nodes(o.p.State) { // what a node has of its own
		for _, s := range all {
			if value, source, _ := config.Effective(o.p.State, s.Name, n.ID); source == "node" {
				t.row(s.Name+" on "+n.Name, s.Display(value), s.Display(s.Default), source)
			}
		}
	}
	return err
}

func (o *Operator) usageReport(ctx context.Context, t *table) error {
	t.head(1, "node", "users", "clients", "messages_since_start", "started", "memory_mb", "free_mb")
	t.Moving = []string{"memory_mb", "free_mb"}
	counts := cluster.Counts(o.p.State)
	for _, f := range o.p.Figures(ctx) {
		n, _ := cluster.NodeByName(o.p.State, f.Node)
		t.row(f.Node, counts[n.ID], f.Connections, f.Messages, f.Started.Truncate(time.Second), f.MemoryBytes>>20, f.FreeBytes>>20)
	}
	return nil
}

// nearLimit is the part of a limit from which on it is worth telling.
const nearLimit = 0.8

// number returns the value of a whole-number setting; 0 for none.
func (o *Operator) number(name string) (n int) {
	value, _, _ := config.Effective(o.p.State, name, o.p.Self)
	_, _ = fmt.Sscan(value, &n) // another kind of value is no limit
	return n
}

func (o *Operator) limitsReport(ctx context.Context, t *table) error {
	t.head(2, "who", "limit", "has", "may_have")
	tell := func(who, limit string, has, most int) {
		if most > 0 && float64(has) >= nearLimit*float64(most) {
			t.row(who, limit, has, most)
		}
	}
	sessions, contacts := o.number("session.max_per_user"), o.number("roster.max_contacts")
	open := map[string]int{}
	all, err := o.listSessions(ctx, &adminapi.ListSessions{Limit: math.MaxInt32})
	if err != nil {
		return err
	}
	for _, s := range all.Sessions {
		open[strings.SplitN(s.JID, "/", 2)[0]]++
	}
	ahead := fsm.ReadAhead(o.p.State)
	user.ScanListings(o.p.State, "", func(u user.Listing) bool {
		tell(u.Name, "session.max_per_user", open[u.Name], sessions)
		tell(u.Name, "roster.max_contacts", roster.CountOwn(ahead, u.Name), contacts)
		return ctx.Err() == nil
	})
	return ctx.Err()
}

func (o *Operator) usersReport(ctx context.Context, t *table) error {
	t.head(1, "user", "name", "e-mail", "may_log_in", "presence", "role", "home", "served_by_instead", "created", "last_login")
	t.Moving = []string{"last_login"}
	incomplete := o.p.Activity != nil && o.p.Activity.Gather(ctx) != ""
	nodes, ahead := o.names(), fsm.ReadAhead(o.p.State)
	servingNode := cluster.Resolver(o.p.State, cluster.Nodes(o.p.State))
	user.Scan(o.p.State, "", "", func(u user.User) bool {
		if t.wanted > 0 && len(t.Rows) == t.wanted {
			t.Omitted = max(0, user.Count(o.p.State)-t.wanted)
			return false
		}

		a, assigned := cluster.AssignmentOf(ahead, u.Name)
		instead, role := "", string(roles.Get(ahead, u.Name))
		if now, ok := servingNode(a); assigned && ok && now.Node != a.Home {
			instead = nodes[now.Node]
		}
		if u.Admin {
			role = string(operation.Administrator)
		}
		t.row(u.Name, u.DisplayName, u.Email, activity.MayLogIn(ahead, u), u.Presence, role, nodes[a.Home], instead, u.Created.Format(time.DateOnly), o.lastLoginCell(ahead, u.Name, incomplete))
		return ctx.Err() == nil
	})
	return ctx.Err()
}

// Activity knows when users have logged in.
type Activity interface {
	Gather(ctx context.Context) (warning string)
	Of(r fsm.Reader, name string) usage.Activity
}

func (o *Operator) lastLogin(r fsm.Reader, name string) time.Time {
	if o.p.Activity == nil {
		return time.Time{}
	}
	return o.p.Activity.Of(r, name).LastLogin()
}

// lastLoginCell is empty for a user who has not logged in, and "unknown" if the user may have at a node that did not answer.
func (o *Operator) lastLoginCell(r fsm.Reader, name string, incomplete bool) any {
	if at := o.lastLogin(r, name); !at.IsZero() {
		return at
	}
	if incomplete {
		return "unknown"
	}
	return ""
}

// filesReport asks the operation that the command line has for it.
func (o *Operator) filesReport(ctx context.Context, t *table) error {
	t.head(8, "time", "what", "who", "to", "name", "mb", "from", "file")
	if o.p.Run == nil {
		return nil
	}
	out, err := o.p.Run(ctx, "file.log")
	if err != nil {
		return err
	}
	var answer struct{ Events []map[string]string }
	text, err := json.Marshal(out)
	if err == nil {
		err = json.Unmarshal(text, &answer)
	}
	for _, e := range answer.Events {
		row := make([]any, len(t.Columns))
		for i, c := range t.Columns {
			row[i] = e[c]
		}
		t.row(row...)
	}
	return err
}

func (o *Operator) sessionsReport(ctx context.Context, t *table) error {
	t.head(1, "session", "node", "shows", "status", "priority", "since")
	all, err := o.listSessions(ctx, &adminapi.ListSessions{Limit: math.MaxInt32})
	for _, s := range all.Sessions {
		t.row(s.JID, s.Node, cmp.Or(s.Show, "available"), s.Status, s.Priority, s.Since)
	}
	slices.SortFunc(t.Rows, func(a, b []string) int { return strings.Compare(a[0], b[0]) })
	return err
}
