package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/node/operate"
	"muster/edges/http/adminapi"
	"muster/internal/operation"
	"muster/monitor/health"
)

type alarmCmd struct {
	List alarmsCmd `cmd:"" default:"withargs" help:"Show the active alarms of all nodes."`
	kong.Plugins
}

type alarmsCmd struct {
	History bool `help:"Include the alarm history since this node's start, oldest first."`
	JSON    bool `help:"Print JSON."`
}

// Run shows alarms.
func (c *alarmsCmd) Run(a *app) error {
	got, err := call(a, adminapi.OpAlarmList, operation.None{})
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, got)
	}

	if c.History {
		for _, e := range got.History {
			verb := "cleared"
			if e.Raised {
				verb = "raised "
			}
			fmt.Fprintf(a.out, "%s  %s  %s: %s\n", clock(e.At), verb, e.Alarm.Name, e.Alarm.Reason)
		}
		fmt.Fprintln(a.out)
	}
	if len(got.Active)+len(got.Silent) == 0 {
		fmt.Fprintln(a.out, "no alarm on any node")
	}
	return printAlarms(a.out, got.Node, got.Active, got.Silent)
}

// printAlarms shows what is critical first, then the remedies and the silent nodes. self is the node that was asked.
func printAlarms(w io.Writer, self string, list []health.Alarm, silent []health.Silence) error {
	slices.SortStableFunc(list, func(a, b health.Alarm) int { return strings.Compare(string(a.Severity), string(b.Severity)) }) // "critical" before "warning"
	t := newTable(w, "ALARM", "SEVERITY", "SINCE", "INDEX", "LEFT", "NODE", "REASON")
	for _, m := range list {
		index, left, node := "-", "-", orDash(strings.Join(m.Result().On, ","))
		if m.IndexWanted > 0 {
			index = fmt.Sprintf("%d/%d", m.IndexNow, m.IndexWanted)
		}
		if m.Estimate > 0 {
			left = m.Estimate.String()
		}
		if !m.LastHeard.IsZero() {
			m.Reason = "last reported at " + clock(m.LastHeard) + ": " + m.Reason
		}
		t.row(m.Name, string(m.Severity), clock(m.Since), index, left, node, m.Reason)
	}
	if len(list) > 0 {
		if err := t.flush(); err != nil {
			return err
		}
	}

	for _, m := range health.Distinct(list) {
		if m.Action != nil {
			fmt.Fprintf(w, "For %s, run: %s\n", m.Name, remedyCommand(m.Action, self))
		}
	}
	for _, s := range silent {
		since := ""
		if !s.LastHeard.IsZero() {
			since = " since " + clock(s.LastHeard)
		}
		fmt.Fprintf(w, "%s has not answered%s, so its current alarms are unknown\n", s.Node, since)
	}
	return nil
}

// remedyCommand returns the command line of an action, and says where to run it if that is not on self.
func remedyCommand(a *health.Action, self string) string {
	if a == nil {
		return ""
	}

	group, verb := commandWords(a.Operation)
	words := []string{"muster", group, verb}
	if (verb == "test" || verb == "status") && !slices.Contains(procedures, group) {
		words = []string{"muster", verb, group}
	}

	flags := maps.Clone(a.Input)
	for _, f := range positionalFields(a.Operation) {
		if value, given := flags[f.Name]; given {
			words = append(words, value)
		} else if !f.Optional {
			words = append(words, strings.ToUpper(f.Name))
		}
		delete(flags, f.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		words = append(words, "--"+name)
		if flags[name] != "true" { // a switch takes no value
			words = append(words, flags[name])
		}
	}

	if a.Node != "" && a.Node != self {
		words = append(words, "(on "+a.Node+")")
	}
	return strings.Join(words, " ")
}

// positionalFields returns the arguments of an operation's command.
func positionalFields(name string) []operation.Field {
	for _, o := range slices.Concat(new(operate.Operator).Operations(), modules.DeclaredOperations()) {
		if o.Name == name {
			return slices.DeleteFunc(slices.Clone(o.Fields()), func(f operation.Field) bool { return !f.Positional })
		}
	}
	return nil
}
