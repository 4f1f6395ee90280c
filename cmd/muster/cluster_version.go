package main

import (
	"fmt"

	"muster/edges/http/adminapi"
	"muster/internal/operation"
)

type clusterVersionCmd struct {
	Show  versionShowCmd  `cmd:"" default:"withargs" help:"Show the cluster version, what each node supports and what a newer version enables (default command)."`
	Raise versionRaiseCmd `cmd:"" help:"Raise the cluster version to the highest that all nodes support. This is irreversible: older releases can no longer start or join."`
}

type versionShowCmd struct {
	JSON bool `help:"Print JSON."`
}

// Run shows the cluster version.
func (c *versionShowCmd) Run(a *app) error {
	v, err := call(a, adminapi.OpClusterVersions, operation.None{})
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, v)
	}
	fmt.Fprintf(a.out, "Cluster version %d is in force", v.Version)
	switch {
	case v.Possible > v.Version:
		fmt.Fprintf(a.out, "; it is raised to %d automatically on %s, or now with muster cluster version raise\n\n", v.Possible, clock(v.RaiseAt))
	case v.Newest > v.Version:
		fmt.Fprintf(a.out, "; %d requires upgrading the nodes that do not support it\n\n", v.Newest)
	default:
		fmt.Fprint(a.out, ", the newest that this release supports\n\n")
	}
	t := newTable(a.out, "NODE", "RELEASE", "UP", "RUNS UP TO")
	for _, n := range v.Nodes {
		t.row(n.Name, orDash(n.Software), yes(n.Up), fmt.Sprint(n.Newest))
	}
	if err := t.flush(); err != nil || len(v.Unlocks) == 0 {
		return err
	}
	fmt.Fprintln(a.out)
	t = newTable(a.out, "VERSION", "UNLOCKS", "")
	for _, u := range v.Unlocks {
		t.row(fmt.Sprint(u.Version), u.What, u.Name)
	}
	return t.flush()
}

type versionRaiseCmd struct{}

// Run raises the cluster version.
func (versionRaiseCmd) Run(a *app) error {
	v, err := call(a, adminapi.OpClusterVersion, operation.None{})
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "cluster version %d is in force\n", v.Version)
	return nil
}
