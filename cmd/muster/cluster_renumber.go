package main

import (
	"fmt"
	"strings"

	"muster/internal/fault"
	"muster/replication"
)

type clusterRenumberCmd struct {
	Addresses []string `arg:"" name:"node=host:port" help:"Name and new inter-node address of each node (cluster.advertise in its musterd.yaml)."`
}

// Run stores the addresses in this stopped node's data folder.
func (c *clusterRenumberCmd) Run(a *app) error {
	addrs := map[string]string{}
	for _, arg := range c.Addresses {
		name, addr, ok := strings.Cut(arg, "=")
		if _, twice := addrs[name]; !ok || twice {
			return fault.New(fault.BadRequest, "cluster.renumber", arg, fmt.Sprintf("cannot use %q; name each node once, as NODE=HOST:PORT", arg))
		}
		addrs[name] = addr
	}
	nodes, err := replication.Renumber(a.data, addrs)
	if err != nil {
		return err
	}
	t := newTable(a.out, "NODE", "CLUSTER ADDRESS")
	for _, n := range nodes {
		t.row(n.Name, n.ClusterAddr)
	}
	if err := t.flush(); err != nil {
		return err
	}
	fmt.Fprintln(a.out, "next: set cluster.listen and cluster.advertise in each node's configuration file, then start musterd on all nodes")
	return nil
}
