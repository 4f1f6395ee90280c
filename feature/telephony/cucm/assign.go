package cucm

import (
	"context"
	"maps"
	"net"
	"slices"
	"strings"

	"muster/feature/identity/cucm/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/log"
)

var (
	setAssignment = config.Enum("cucm.assignment", "balanced", []string{"balanced", "manual"}, config.Cluster,
		"Home node assignment for CUCM users. balanced: the cluster assigns them. manual: follow the IM and Presence server assigned in CUCM, if any.")
	setWriteAssignment = config.Bool("cucm.write_assignment", false, config.Cluster,
		"Write each user's home node back to CUCM. Requires AXL write access for cucm.user.")
)

// writeSome is how many assignments are written back before changes are looked for again.
const writeSome = 200

// homes is what is known of the assignment at the call manager.
type homes struct {
	at    map[string]string // user id → server; nil: not read yet
	stale map[string]bool   // user ids whose assignment may have changed
	wrote map[string]bool   // user ids whose assignment was written back: the list of changes will tell of it
}

// nodeNamed returns the node that a server of the call manager's list is; it may have its name there, or its address.
func nodeNamed(nodes []cluster.Node, server string) (id uint32, ok bool) {
	first, _, _ := strings.Cut(server, ".")
	for _, n := range nodes {
		names := []string{n.Name, host(n.ClusterAddr)}
		for _, a := range n.Addrs { // order: a set
			names = append(names, host(a))
		}
		if slices.ContainsFunc(names, func(name string) bool { return name != "" && strings.EqualFold(name, server) }) {
			return n.ID, true
		}
	}
	for _, n := range nodes {
		if name, _, _ := strings.Cut(n.Name, "."); net.ParseIP(server) == nil && strings.EqualFold(name, first) {
			return n.ID, true
		}
	}
	return 0, false
}

func host(address string) string {
	h, _, _ := net.SplitHostPort(address)
	return h
}

// moves is what is to be done for people's nodes here and at the call manager to be the same.
type moves struct {
	here    map[uint32][]string // node → users who come to it
	there   [][2]string         // user id, server
	unknown []string            // servers that are no nodes
	missing []string            // nodes that are no servers
}

// compare says what is to be done, of the users who come from one call manager.
func compare(r fsm.Reader, source string, at map[string]string, servers []string, manual, back bool) moves {
	nodes := cluster.Nodes(r)
	serverOf, nodeOf, names := map[uint32]string{}, map[string]uint32{}, map[uint32]string{}
	for _, n := range nodes {
		names[n.ID] = n.Name
	}
	for _, s := range servers {
		if id, ok := nodeNamed(nodes, s); ok {
			serverOf[id], nodeOf[s] = s, id
		}
	}
	out, unknown, missing := moves{here: map[uint32][]string{}}, map[string]bool{}, map[string]bool{}
	pins := cluster.AtLeast(r, log.JoinRebalancing) // a user who is on the right node by chance must stay there too
	state.Each(r, func(address string, p state.Person) {
		if p.Source != source || p.Gone != "" {
			return
		}
		home, _ := cluster.AssignmentOf(r, address)
		server := at[p.UserID]
		node, known := nodeOf[server]
		switch {
		case manual && known:
			if node != home.Home || pins && !home.Pinned {
				out.here[node] = append(out.here[node], address)
			}
		case manual && server != "":
			unknown[server] = true
		case !back || home.Home == 0:
		case serverOf[home.Home] == "":
			missing[names[home.Home]] = true
		case serverOf[home.Home] != server:
			out.there = append(out.there, [2]string{p.UserID, serverOf[home.Home]})
		}
	})
	out.unknown, out.missing = slices.Sorted(maps.Keys(unknown)), slices.Sorted(maps.Keys(missing))
	return out
}

// assign brings the nodes of people here and at the call manager together, as the settings say. It reports whether there is more to write.
func (f *follower) assign(ctx context.Context, src Source, h *homes) (more bool, err error) {
	manual, back := f.r.Live().String(setAssignment) == "manual", f.r.Live().Bool(setWriteAssignment) && !restore.Pending(f.r.State())
	if !manual && !back {
		h.at = nil
		f.update(func(p *progress) { p.Homes = "" })
		return false, nil
	}
	servers, err := src.Servers(ctx)
	if err != nil {
		return false, err
	}
	if h.at == nil {
		f.begins("reading assignments", 0)
		h.at = map[string]string{}
		if err := src.Assigned(ctx, "", func(userid, server string) { h.at[userid] = server }); err != nil {
			h.at = nil
			return false, err
		}
	}
	for id := range h.stale { // order: each by itself
		delete(h.at, id)
		if err := src.Assigned(ctx, id, func(userid, server string) { h.at[userid] = server }); err != nil {
			return false, err
		}
	}
	h.stale = nil
	m := compare(f.r.State(), f.name, h.at, servers, manual, back)
	var wrong []string
	if len(m.unknown) > 0 {
		wrong = append(wrong, "CUCM assigns users to "+strings.Join(m.unknown, ", ")+", which is not a node of this cluster: their home nodes are unchanged")
	}
	if len(m.missing) > 0 {
		wrong = append(wrong, "CUCM has no IM and Presence server matching "+strings.Join(m.missing, ", ")+": add it in CUCM under System > Server")
	}
	f.update(func(p *progress) { p.Homes = strings.Join(wrong, "; ") })
	for node, users := range m.here { // order: each by itself
		f.begins("moving users to their nodes", len(users))
		for done := 0; done < len(users); {
			part := users[done:min(done+inOneRecord, len(users))]
			if err := f.propose(ctx, cluster.AssignEntry(part, node)); err != nil {
				return false, err
			}
			done += len(part)
			f.step(done)
		}
	}
	f.begins("writing assignments to CUCM", len(m.there))
	for i, w := range m.there[:min(len(m.there), writeSome)] {
		if err := src.Assign(ctx, w[0], w[1]); err != nil {
			f.update(func(p *progress) {
				p.Homes = "CUCM rejected the assignment of " + w[0] + ": " + fault.Public(err)
			})
			return false, ctx.Err() // people are followed all the same
		}
		h.at[w[0]], h.wrote[w[0]] = w[1], true
		f.step(i + 1)
	}
	return len(m.there) > writeSome, nil
}
