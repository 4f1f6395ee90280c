package main

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"muster/edges/http/adminapi"
	"muster/monitor"
)

type servicesCmd struct {
	List  servicesListCmd `cmd:"" default:"withargs" help:"List this node's services with their states and what they are waiting for."`
	Start serviceStartCmd `cmd:"" help:"Start a stopped service."`
	Stop  serviceStopCmd  `cmd:"" help:"Stop a service. It stays stopped across restarts."`
}

type servicesListCmd struct {
	JSON bool `help:"Print JSON."`
}

// Run lists the services.
func (c *servicesListCmd) Run(a *app) error {
	var s adminapi.Services
	if err := a.node.Call(a.ctx, http.MethodGet, "/services", nil, &s); err != nil {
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
	return printAlarms(a, s.Alarms)
}

type serviceStartCmd struct {
	Name string `arg:"" help:"Name of the service."`
	Node string `help:"Name of the node (default: this node)."`
}

// Run lets a service run.
func (c *serviceStartCmd) Run(a *app) error { return a.setService(c.Name, c.Node, "start") }

type serviceStopCmd struct {
	Name string `arg:"" help:"Name of the service."`
	Node string `help:"Name of the node (default: this node)."`
}

// Run stops a service.
func (c *serviceStopCmd) Run(a *app) error { return a.setService(c.Name, c.Node, "stop") }

func (a *app) setService(name, node, verb string) error {
	return a.change(http.MethodPost, "/services/"+url.PathEscape(name)+"/"+verb+"?node="+url.QueryEscape(node), nil, name+": "+verb+" requested")
}

type overrideCmd struct {
	For    time.Duration `default:"15m" help:"How long the services may run without waiting for replication."`
	Reason string        `help:"Reason, for the audit log."`
	Node   string        `help:"Name of the node (default: this node)."`
	End    bool          `help:"End the forced start now, so that services wait for replication again."`
}

// Run opens the gates.
func (c *overrideCmd) Run(a *app) error {
	q := url.Values{"node": {c.Node}, "reason": {c.Reason}, "for": {c.For.String()}}
	if c.End {
		return a.change(http.MethodDelete, "/override?"+q.Encode(), nil, "the override has ended")
	}
	return a.change(http.MethodPost, "/override?"+q.Encode(), nil, "startup gates are overridden for "+c.For.String())
}

type alarmCmd struct {
	List alarmsCmd `cmd:"" default:"withargs" help:"Show this node's alarms."`
	kong.Plugins
}

type alarmsCmd struct {
	History bool `help:"Include the alarm history, oldest first."`
	JSON    bool `help:"Print JSON."`
}

// Run shows alarms.
func (c *alarmsCmd) Run(a *app) error {
	var got adminapi.Alarms
	if err := a.node.Call(a.ctx, http.MethodGet, "/alarms", nil, &got); err != nil {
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
	if len(got.Active) == 0 {
		fmt.Fprintf(a.out, "no alarm on %s\n", got.Node)
		return nil
	}
	return printAlarms(a, got.Active)
}

// printAlarms shows what is critical first.
func printAlarms(a *app, list []monitor.Alarm) error {
	slices.SortStableFunc(list, func(a, b monitor.Alarm) int { return strings.Compare(string(a.Severity), string(b.Severity)) }) // "critical" before "warning"
	t := newTable(a.out, "ALARM", "SEVERITY", "SINCE", "INDEX", "LEFT", "REASON")
	for _, m := range list {
		index, left := "-", "-"
		if m.IndexWanted > 0 {
			index = fmt.Sprintf("%d/%d", m.IndexNow, m.IndexWanted)
		}
		if m.Estimate > 0 {
			left = m.Estimate.String()
		}
		t.row(m.Name, string(m.Severity), clock(m.Since), index, left, m.Reason)
	}
	return t.flush()
}

type sessionsCmd struct {
	List sessionsListCmd `cmd:"" default:"withargs" help:"List the online client sessions on all nodes."`
	End  sessionsEndCmd  `cmd:"" help:"End a user's sessions, or one of them."`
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
	var got adminapi.Sessions
	if err := a.node.Call(a.ctx, http.MethodGet, fmt.Sprintf("/sessions?limit=%d&user=%s", c.Limit, url.QueryEscape(user)), nil, &got); err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, got)
	}
	t := newTable(a.out, "SESSION", "NODE", "PRESENCE SINCE", "PRIORITY")
	for _, s := range got.Sessions {
		t.row(s.JID, s.Node, clock(s.Since), fmt.Sprint(s.Priority))
	}
	if got.More {
		t.row("… and more: use --limit", "", "", "")
	}
	return t.flush()
}

type sessionsEndCmd struct {
	Address string `arg:"" help:"Bare JID for all of a user's sessions, or full JID for one."`
}

// Run ends sessions.
func (c *sessionsEndCmd) Run(a *app) error {
	return a.change(http.MethodDelete, "/sessions?address="+url.QueryEscape(c.Address), nil, "sessions of "+c.Address+" are being ended")
}
