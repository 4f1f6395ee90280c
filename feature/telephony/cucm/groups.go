package cucm

import (
	"context"
	"regexp"
	"slices"
	"strconv"

	"muster/feature/identity/cucm/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/log"
)

var setUseGroups = config.Bool("cucm.use_groups", true, config.Cluster,
	"Apply CUCM's presence redundancy groups to nodes that are not in a locally configured group. CUCM's high availability flag is ignored.")

var (
	automaticGroup = regexp.MustCompile(`^group-[0-9]+$`) // made when a node joins
	notInGroupName = regexp.MustCompile(`[^A-Za-z0-9_-]+`)
)

func groupName(g *state.Group) string {
	return short(notInGroupName.ReplaceAllString(g.Name, "-"), 128)
}

// replaceable reports whether a group is automatic or one of CUCM's, as opposed to configured locally.
func replaceable(g cluster.Group, ofCUCM []*state.Group) bool {
	return automaticGroup.MatchString(g.Name) && g.HA || slices.ContainsFunc(ofCUCM, func(c *state.Group) bool { return groupName(c) == g.Name })
}

// localGroup returns the redundancy group that a CUCM group maps to, or why it does not apply. ofCUCM are its present and previous groups.
func localGroup(r fsm.Reader, g *state.Group, ofCUCM []*state.Group) (want cluster.Group, whyNot string) {
	switch {
	case !setUseGroups.Get(r, 0):
		return want, "cucm.use_groups is off"
	case len(g.Servers) == 0:
		return want, "it has no servers"
	}

	// CUCM's high availability flag is about its own servers, and is turned off to upgrade or retire them.
	local, applied := cluster.GroupByName(r, groupName(g))
	want = cluster.Group{Name: groupName(g), HA: local.HA || !applied}
	for _, server := range g.Servers {
		id, ok := nodeNamed(cluster.Nodes(r), server)
		if !ok {
			return want, server + " is not a node of this cluster"
		}
		n, _ := cluster.NodeByID(r, id)
		if present, ok := cluster.GroupByName(r, n.Group); ok && !replaceable(present, ofCUCM) {
			return want, n.Name + " is in the locally configured group " + present.Name
		}
		want.Nodes = append(want.Nodes, id)
	}
	return want, ""
}

// groupEntries returns the entries that establish a group. A node that leaves it gets an automatic group of its own.
func groupEntries(r fsm.Reader, want cluster.Group) (entries []*log.Entry) {
	present, _ := cluster.GroupByName(r, want.Name)
	if slices.Equal(present.Nodes, want.Nodes) && present.HA == want.HA {
		return nil
	}
	number := 0
	for _, id := range present.Nodes {
		if slices.Contains(want.Nodes, id) {
			continue
		}
		for taken := true; taken; {
			number++
			_, taken = cluster.GroupByName(r, "group-"+strconv.Itoa(number))
		}
		entries = append(entries, cluster.GroupEntry(cluster.Group{Name: "group-" + strconv.Itoa(number), Nodes: []uint32{id}, HA: true}))
	}
	entries = append(entries, cluster.GroupEntry(want))
	for _, g := range cluster.Groups(r) {
		stays := slices.ContainsFunc(g.Nodes, func(id uint32) bool { return !slices.Contains(want.Nodes, id) })
		if g.Name != want.Name && len(g.Nodes) > 0 && !stays {
			entries = append(entries, cluster.GroupRemoveEntry(g.Name))
		}
	}
	return entries
}

// applyGroups makes the redundancy groups follow CUCM's, and returns what an administrator should know.
func (f *follower) applyGroups(ctx context.Context, stored, now []*state.Group) (problems []string) {
	for _, g := range now {
		want, whyNot := localGroup(f.r.State(), g, slices.Concat(stored, now))
		if whyNot != "" {
			continue
		}
		if entries := groupEntries(f.r.State(), want); len(entries) > 0 {
			audited, done := f.r.Executor().Attach(ctx, "group.put", want.Name)
			if err := f.propose(audited, entries...); err != nil {
				problems = append(problems, "the presence redundancy group "+g.Name+" cannot be applied: "+fault.Public(err))
				continue
			}
			done(nil)
		}
		if !want.HA {
			problems = append(problems, "high availability is off for the presence redundancy group "+g.Name+", so its users do not fail over; turn it on with muster group put")
		}
	}
	return problems
}
