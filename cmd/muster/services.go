package main

import (
	"fmt"
	"time"

	"github.com/alecthomas/kong"

	"muster/edges/http/adminapi"
	"muster/internal/operation"
)

type servicesCmd struct {
	List         servicesListCmd `cmd:"" default:"withargs" help:"List this node's services with their states and what they are waiting for."`
	kong.Plugins                 // generated commands
}

type servicesListCmd struct {
	JSON bool `help:"Print JSON."`
}

// Run lists the services.
func (c *servicesListCmd) Run(a *app) error {
	s, err := call(a, adminapi.OpServicesList, operation.None{})
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, s)
	}
	t := newTable(a.out, "SERVICE", "STATE", "SINCE", "REASON")
	for _, v := range s.Services {
		t.row(v.Name, "["+v.State+"]", clock(v.Since), orDash(v.Reason))
	}
	if err := t.flush(); err != nil || len(s.Alarms) == 0 {
		return err
	}
	fmt.Fprintln(a.out)
	return printAlarms(a.out, s.Node, s.Alarms, nil)
}

type overrideCmd struct {
	For    time.Duration `default:"15m" help:"How long the services may run without waiting for replication."`
	Reason string        `help:"Reason, for the audit log."`
	Node   string        `help:"Name of the node (default: this node)."`
	End    bool          `help:"End the forced start now, so that services wait for replication again."`
}

// Run opens the gates.
func (c *overrideCmd) Run(a *app) error {
	if c.End {
		return change(a, adminapi.OpOverrideEnd, adminapi.OnNode{Node: c.Node}, "the override has ended")
	}
	return change(a, adminapi.OpOverrideSet, adminapi.Override{Node: c.Node, For: c.For, Reason: c.Reason}, "startup gates are overridden for "+c.For.String())
}

type sessionsCmd struct {
	List         sessionsListCmd `cmd:"" default:"withargs" help:"List the online client sessions on all nodes."`
	kong.Plugins                 // generated commands
}

type sessionsListCmd struct {
	User  string `arg:"" optional:"" help:"Only sessions of this user."`
	Limit int    `default:"1000" help:"Maximum number of sessions."`
	JSON  bool   `help:"Print JSON."`
}

// Run lists sessions.
func (c *sessionsListCmd) Run(a *app) error {
	user := c.User
	if user != "" {
		var err error
		if user, err = a.address(user); err != nil {
			return err
		}
	}
	got, err := call(a, adminapi.OpSessionsList, adminapi.ListSessions{User: user, Limit: c.Limit, Clients: true})
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, got)
	}
	t := newTable(a.out, "SESSION", "NODE", "PRESENCE SINCE", "PRIORITY", "CLIENT")
	for _, s := range got.Sessions {
		t.row(s.JID, s.Node, clock(s.Since), fmt.Sprint(s.Priority), orDash(oneLine(s.Client)))
	}
	if got.More {
		t.row("… and more: use --limit", "", "", "", "")
	}
	return t.flush()
}
