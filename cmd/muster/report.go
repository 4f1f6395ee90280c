package main

import (
	"fmt"
	"strings"

	"github.com/alecthomas/kong"

	"muster/internal/admin/reportsapi"
	"muster/internal/format/report"
)

type reportCmd struct {
	Make    reportMakeCmd    `cmd:"" help:"Generate a report: overview, nodes, tables, settings, usage, limits, users, sessions or files."`
	Get     reportGetCmd     `cmd:"" help:"Show a saved report."`
	Compare reportCompareCmd `cmd:"" help:"Compare a saved report with another one or with the current state."`

	kong.Plugins // of declared operations
}

// reportForm is how a report is written.
type reportForm struct {
	CSV  bool `name:"csv" xor:"form" help:"Print CSV, for spreadsheets."`
	JSON bool `name:"json" xor:"form" help:"Print JSON."`
}

func (f reportForm) print(a *app, r report.Report) error {
	switch {
	case f.CSV:
		return r.WriteCSV(a.out)
	case f.JSON:
		return r.WriteJSON(a.out)
	}
	head := make([]string, len(r.Columns))
	for i, c := range r.Columns {
		head[i] = strings.ToUpper(strings.ReplaceAll(c, "_", " "))
	}
	t := newTable(a.out, head...)
	for _, row := range r.Rows {
		cells := make([]string, len(row))
		for i, c := range row {
			cells[i] = orDash(oneLine(c))
		}
		t.row(cells...)
	}
	if err := t.flush(); err != nil {
		return err
	}
	if r.ID != "" {
		fmt.Fprintln(a.errs, "saved as "+r.ID)
	}
	return nil
}

type reportMakeCmd struct {
	Kind string `arg:"" enum:"overview,nodes,tables,settings,usage,limits,users,sessions,files" help:"Report type: ${enum}."`
	Keep bool   `help:"Save the report in the cluster for later viewing and comparison."`
	reportForm
}

// Run makes a report.
func (c *reportMakeCmd) Run(a *app) error {
	r, err := call(a, reportsapi.OpMake, reportsapi.Wanted{Kind: c.Kind, Keep: c.Keep})
	if err != nil {
		return err
	}
	return c.print(a, r)
}

type reportGetCmd struct {
	ID string `arg:"" help:"Name of the report, as shown by muster report saved."`
	reportForm
}

// Run shows a stored report.
func (c *reportGetCmd) Run(a *app) error {
	r, err := call(a, reportsapi.OpGet, reportsapi.Named{ID: c.ID})
	if err != nil {
		return err
	}
	r.ID = "" // it was named just now
	return c.print(a, r)
}

type reportCompareCmd struct {
	Before string `arg:"" help:"Name of a stored report."`
	After  string `arg:"" optional:"" help:"Name of a second saved report of the same type (default: the current state)."`
	JSON   bool   `name:"json" help:"Print JSON."`
}

// Run compares two reports.
func (c *reportCompareCmd) Run(a *app) error {
	d, err := call(a, reportsapi.OpCompare, reportsapi.Pair{Before: c.Before, After: c.After})
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, d)
	}
	if len(d.Changes) == 0 {
		fmt.Fprintln(a.out, "nothing changed")
		return nil
	}
	t := newTable(a.out, "WHAT", "", "COLUMN", strings.ToUpper(d.Before), strings.ToUpper(d.After))
	for _, one := range d.Changes {
		if len(one.Values) == 0 {
			t.row(oneLine(one.Row), one.What, "-", "-", "-")
		}
		for _, v := range one.Values {
			t.row(oneLine(one.Row), one.What, v.Column, orDash(oneLine(v.Before)), orDash(oneLine(v.After)))
		}
	}
	return t.flush()
}
