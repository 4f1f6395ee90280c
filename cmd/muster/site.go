package main

import (
	"fmt"
	"io"
	"strings"

	"muster/cmd/internal/bootstrap"
	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/monitor"
)

// placement holds the flags of a node that joins a cluster.
type placement struct {
	Site    string `help:"Site (data center) of this node."`
	Witness bool   `help:"Join as a witness: the node votes and stores the Raft logs, but serves no clients."`
}

// member returns the node as it introduces itself, with its site and role.
func (p placement) member(c bootstrap.Config) cluster.Member {
	m := member(c)
	m.Site, m.Witness = p.Site, p.Witness
	return m
}

type nodeSiteCmd struct {
	Node  string `arg:"" help:"Name of the node."`
	Site  string `arg:"" optional:"" help:"Name of the site, such as a data center."`
	Clear bool   `help:"Remove the node's site."`
}

// Run sets or removes the site.
func (c *nodeSiteCmd) Run(a *app) error {
	site := strings.TrimSpace(c.Site)
	if (site == "") != c.Clear {
		return fault.New(fault.BadRequest, "node.site", c.Node, "give either a site name or --clear")
	}
	done := c.Node + " is in site " + strings.ToLower(site)
	if c.Clear {
		done = c.Node + " has no site"
	}
	return change(a, adminapi.OpNodeSite, adminapi.SetSite{Name: c.Node, Body: adminapi.NodeSite{Site: &site}}, done+"; muster ha status shows the redundancy groups and the fault tolerance")
}

// printTolerance shows which failures the cluster survives.
func printTolerance(w io.Writer, t monitor.Tolerance) {
	fmt.Fprintln(w, "Fault tolerance:", t.Summary())
	for _, o := range t.Outages {
		fmt.Fprintln(w, "  "+o.String())
	}
	for _, s := range t.Sites {
		fmt.Fprintln(w, "  "+s.String())
	}
	if t.Warning != "" {
		fmt.Fprintln(w, "  Warning:", t.Warning)
	}
	fmt.Fprintln(w)
}
