package operate

import (
	"context"
	"fmt"
	"strings"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/log"
)

func (o *Operator) version(ctx context.Context) (adminapi.ClusterVersion, error) {
	o.current(ctx)
	info, ok := cluster.Get(o.p.State)
	if !ok {
		return adminapi.ClusterVersion{}, fault.New(fault.Unavailable, "admin.version", "", "this node has not caught up with the cluster yet; try again in a moment")
	}
	out := adminapi.ClusterVersion{Version: uint32(info.Version), Messages: uint32(o.p.MessageVersion()),
		Possible: uint32(log.NewestVersion), Newest: uint32(log.NewestVersion), Unlocks: unlocked(info.Version)}
	for _, n := range cluster.Nodes(o.p.State) {
		out.Nodes = append(out.Nodes, adminapi.NodeVersion{Name: n.Name, Software: n.Software, Newest: uint32(n.NewestVersion), Up: n.Up})
		out.Possible = min(out.Possible, uint32(n.NewestVersion))
	}
	out.RaiseAt = o.pendingRaise(out)
	return out, nil
}

// unlocked lists what this release knows of that needs a higher version than the one in force.
func unlocked(v log.ClusterVersion) []adminapi.Unlocked {
	out := []adminapi.Unlocked{}
	add := func(since log.ClusterVersion, what, name string) {
		if since > v {
			out = append(out, adminapi.Unlocked{Version: uint32(since), What: what, Name: name})
		}
	}
	for _, c := range log.Changes() {
		add(c.Since, "change", c.Text)
	}
	for _, k := range log.Kinds() {
		add(k.Since, "entry", k.Name)
	}
	for _, d := range config.All() {
		add(d.Since, "setting", d.Name)
	}
	return out
}

// raiseVersion raises the cluster version to the highest that every node supports.
func (o *Operator) raiseVersion(ctx context.Context) (adminapi.ClusterVersion, error) {
	now, err := o.version(ctx)
	if err != nil {
		return now, err
	}
	var old []string
	for _, n := range now.Nodes {
		if n.Newest < now.Newest {
			old = append(old, fmt.Sprintf("%s (release %s) supports version %d at most", n.Name, orElse(n.Software, "unknown"), n.Newest))
		}
	}
	switch {
	case now.Possible > now.Version:
	case len(old) > 0:
		return now, fault.New(fault.NotAcceptable, "admin.version", "", fmt.Sprintf("the cluster stays at version %d: %s; upgrade and start that node, or remove it",
			now.Version, strings.Join(old, ", ")))
	default:
		return now, fault.New(fault.Conflict, "admin.version", "", fmt.Sprintf("the cluster is at version %d, the newest that this release supports", now.Version))
	}
	if _, err := o.change(ctx, cluster.VersionEntry(log.ClusterVersion(now.Possible))); err != nil {
		return now, err
	}
	return o.version(ctx)
}
