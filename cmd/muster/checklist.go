package main

import (
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/alecthomas/kong"

	"muster/monitor/checklistapi"
	"muster/monitor/health"
)

type checklistCmd struct {
	List checklistListCmd `cmd:"" default:"withargs" help:"Show which steps of the installation are done, open or dismissed (default command)."`

	kong.Plugins
}

type checklistListCmd struct {
	JSON bool `help:"Print JSON."`
}

// Run shows the installation checklist.
func (c *checklistListCmd) Run(a *app) error {
	var list checklistapi.List
	if err := a.node.Call(a.ctx, http.MethodPost, "/operations/checklist.list", struct{}{}, &list); err != nil {
		return err
	}

	if c.JSON {
		return printJSON(a.out, list)
	}

	printChecklist(a.out, list.Items, true)
	return nil
}

// printChecklist prints the pending items, or all. They are indented, so that no script takes one for a health check's result.
func printChecklist(w io.Writer, items []health.Item, all bool) {
	if slices.ContainsFunc(items, health.Item.Open) {
		fmt.Fprintln(w, "The installation is not finished. To skip an item, run muster checklist dismiss ITEM.")
	} else if slices.ContainsFunc(items, health.Item.Pending) {
		fmt.Fprintln(w, "Some items of the installation checklist cannot be checked now.")
	} else if all && len(items) > 0 {
		fmt.Fprintln(w, "The installation is finished.")
	}
	for _, item := range items {
		if all || item.Pending() {
			fmt.Fprintf(w, "  %s (%s): %s\n", item.Name, item.State, item.Title)
		}
		if item.Problem != "" {
			fmt.Fprintln(w, "   ", oneLine(item.Problem))
		}
	}
}
