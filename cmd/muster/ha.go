package main

import (
	"fmt"
	"time"

	"github.com/alecthomas/kong"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/operation"
	"muster/monitor"
)

type haCmd struct {
	Status       haStatusCmd   `cmd:"" default:"withargs" help:"Show the high availability state of each node and redundancy group, with its reason and the failover history."`
	kong.Plugins               // generated commands
	Fallback     haFallbackCmd `cmd:"" help:"Move failed-over users back to their home node, gradually."`
}

type haStatusCmd struct {
	JSON bool `help:"Print JSON."`
}

// Run shows the state and how it came to be.
func (c *haStatusCmd) Run(a *app) error {
	got, err := a.ha()
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, got)
	}
	return printHA(a, got)
}

func (a *app) ha() (adminapi.HA, error) {
	return call(a, adminapi.OpHAStatus, operation.None{})
}

func printHA(a *app, got adminapi.HA) error {
	notReady := got.Reason != "" && got.Reason != monitor.ReasonWitness
	if notReady {
		fmt.Fprintf(a.out, "%s is not ready: %s\n", got.Node, got.Reason)
	}
	if printFaults(a.out, got.Faults); notReady || len(got.Faults) > 0 {
		fmt.Fprintln(a.out)
	}
	if got.Unheard != "" {
		fmt.Fprintf(a.out, "This may be outdated: %s\n\n", got.Unheard)
	}
	if got.OneMore != "" {
		fmt.Fprintf(a.out, "Quorum: %s\n\n", got.OneMore)
	}
	printTolerance(a.out, got.Tolerance)
	t := newTable(a.out, "GROUP", "HA", "STATE", "REASON", "PROTECTED")
	for _, g := range got.Groups {
		protected := yes(g.Protected)
		if g.Text != "" {
			protected += ": " + g.Text
		}
		t.row(g.Group, map[bool]string{true: "on", false: "off"}[g.HA], string(g.State), g.Reason, protected)
	}
	if err := t.flush(); err != nil {
		return err
	}
	fmt.Fprintln(a.out)
	t = newTable(a.out, "NODE", "GROUP", "STATE", "REASON", "SINCE", "BY", "USERS", "AT HOME", "WHAT IS GOING ON", "NEXT")
	for _, n := range got.Nodes {
		t.row(n.Node, orDash(n.Group), string(n.State), n.Reason, clock(n.Since), orDash(n.By), fmt.Sprint(n.Users), fmt.Sprint(n.Home, " %"), orDash(n.Text), orDash(n.Next))
	}
	if err := t.flush(); err != nil {
		return err
	}
	if r := got.Rebalance; r != nil {
		fmt.Fprintf(a.out, "\nRebalancing since %s by %s: %s left to move, at most %d a second, while no node is down or failed over\n", clock(r.Since), orDash(r.By), plural.Count(r.Left, "user", "users"), r.Rate)
	}
	fmt.Fprintln(a.out, "\nLatest transitions:")
	for _, h := range got.History {
		line := fmt.Sprintf("%s  %s %s: %s", clock(h.At), h.Node, h.Event, h.Reason)
		if h.Detail != "" {
			line += " (" + h.Detail + ")"
		}
		fmt.Fprintln(a.out, line+", by "+orDash(h.By))
	}
	if len(got.History) == 0 {
		fmt.Fprintln(a.out, "none")
	}
	return nil
}

type haFallbackCmd struct {
	Node   string `arg:"" help:"Name of the node."`
	NoWait bool   `help:"Return immediately instead of waiting for the fallback to finish."`
}

// progressStep is how often a fallback's progress is looked at.
const progressStep = 500 * time.Millisecond

// Run orders the fallback and shows its progress. Breaking off ends the watching, not the fallback.
func (c *haFallbackCmd) Run(a *app) error {
	d, err := call(a, adminapi.OpHAFallback, adminapi.ByNode{Node: c.Node})
	if err != nil {
		return err
	}
	if c.NoWait {
		fmt.Fprintf(a.out, "%s: its users are coming back; see muster ha status (log index %d)\n", c.Node, d.Index)
		return nil
	}
	for shown := ""; ; {
		n, err := a.availability(c.Node)
		if err != nil {
			return err
		}
		if n.State != monitor.HATakingBack {
			fmt.Fprintf(a.out, "%s: %s (%s)\n", c.Node, n.State, n.Reason)
			return nil
		}
		if line := fmt.Sprintf("%s: %s; %s", c.Node, n.Text, n.Next); line != shown {
			fmt.Fprintln(a.errs, line)
			shown = line
		}
		select {
		case <-time.After(progressStep):
		case <-a.ctx.Done():
			return &outcome{partStatus, "the fallback continues; see muster ha status"}
		}
	}
}

// availability returns one node's state.
func (a *app) availability(node string) (monitor.NodeAvailability, error) {
	got, err := a.ha()
	if err != nil {
		return monitor.NodeAvailability{}, err
	}
	for _, n := range got.Nodes {
		if n.Node == node {
			return n, nil
		}
	}
	return monitor.NodeAvailability{}, fault.New(fault.Gone, "muster.ha", node, node+" was removed from the cluster while this command was running")
}
