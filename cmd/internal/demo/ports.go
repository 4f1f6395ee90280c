package demo

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/localcluster"
	"muster/cmd/internal/modules"
	"muster/edges"
	"muster/internal/fault"
)

const (
	step = 10 // between the ports of two nodes

	// Where to look for free ports when those of the plan are taken.
	portStep  = 100
	portTries = 200
)

// listeners returns the addresses of a node, and the sections of its configuration file for the other edges.
func (p Plan) listeners(node int, list []edges.Edge) (localcluster.Addresses, string) {
	address := func(standardPort int) string { return "127.0.0.1:" + strconv.Itoa(standardPort+p.Ports+node*step) }
	all := localcluster.NewAddresses(address)
	all.Edges = map[string]string{"turn": address(turnPort)}

	var sections strings.Builder
	for _, e := range list {
		if len(e.Listeners) == 0 {
			continue
		}
		fmt.Fprintf(&sections, "%s:\n", e.Name)
		for _, l := range e.Listeners {
			if l.Demo != 0 {
				all.Edges[l.Name] = address(l.Demo)
			}
			fmt.Fprintf(&sections, "  %s: %s\n", l.Key, cmp.Or(all.Edges[l.Name], bootstrap.Off))
		}
	}
	return all, sections.String()
}

// freePorts returns the plan's offset, or the next one at which nobody listens on any of the ports.
func (p Plan) freePorts() (int, error) {
	list := modules.Edges()
	for range portTries {
		if p.allFree(list) {
			return p.Ports, nil
		}
		p.Ports += portStep
	}
	return 0, fault.New(fault.Unavailable, "demo.run", "", "cannot start the demo because the ports it needs are unavailable; choose other ports with --ports N, which adds N to every port number")
}

func (p Plan) allFree(list []edges.Edge) bool {
	for node := range p.Nodes {
		if addresses, _ := p.listeners(node, list); addresses.CheckFree() != nil {
			return false
		}
	}
	return true
}
