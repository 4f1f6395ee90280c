package router

import (
	"slices"
	"sync"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
)

// applyTopologyChanges reacts to control log changes of nodes, user assignments and domains.
func (r *Router) applyTopologyChanges(changes []fsm.Change) {
	nodes, domains := false, false
	var users []jid.JID
	for _, c := range changes {
		switch c.Table {
		case cluster.NodeTable:
			nodes = true
		case config.DomainTable:
			domains = true
		case user.RemoteTable:
			domains = true
			if j, err := jid.Parse(user.RemoteTable.KeyOf(c)); err == nil {
				r.homes.Invalidate(j)
				users = append(users, j)
			}
		case cluster.InfoTable, config.SettingTable:
			intradomain := c.Table == config.SettingTable && config.SettingTable.KeyOf(c) == config.SettingKey(user.Intradomain.Name(), 0)
			domains = domains || intradomain
			nodes = nodes || cluster.CrossGroup(r.state) != r.homes.Placement().CrossGroup()
		case cluster.AssignmentTable:
			if user, _, _, ok := cluster.DecodeAssignment(c); ok {
				if j, err := jid.Parse(user); err == nil {
					r.homes.Invalidate(j)
					users = append(users, j)
				}
			}
		}
	}
	if domains {
		r.homes.ReloadDomains()
	}
	if nodes {
		before := r.homes.Nodes()
		r.homes.ReloadNodes()
		r.nodesChanged(before)
		r.restartMovedServices(changes)
		return // nodesChanged has already checked every user's home node, so the loop below is not needed
	}
	for _, u := range users {
		if a := r.actors.get(u); a != nil {
			a.post(event{call: (*Actor).recheckHome})
		}
		for _, s := range r.sessions.Of(u) {
			s.Follow()
		}
	}
}

// nodesChanged reacts to nodes that have started, gone down or been removed.
func (r *Router) nodesChanged(before map[uint32]cluster.Node) {
	defer r.pauseBackground()() // pause low-priority work to finish sooner: users who are changing home node get no stanzas until this function returns
	now := r.homes.Nodes()
	peers := make([]uint32, 0, len(now))
	for id, n := range now {
		old := before[id]
		switch {
		case id == r.node:
			r.logHomeShift(old, n)
			r.selfChanged(n)
			continue
		case old.Incarnation != 0 && n.Incarnation != old.Incarnation:
			r.nodeStarts.started(id)
			r.nodeDown(id, lastDeadIncarnation(n))
		case old.Up && !n.Up:
			r.lastFailover.Store(new(time.Now()))
			r.nodeDown(id, n.Incarnation)
		}
		if n.Up && (!old.Up || n.Incarnation != old.Incarnation) {
			r.links.Expect(id)
		}
		r.logHomeShift(old, n)
		peers = append(peers, id)
	}
	for id := range before {
		if _, still := now[id]; !still && id != r.node {
			r.nodeDown(id, ^uint64(0))
		}
	}
	r.links.SetPeers(peers)
	select {
	case r.membersChanged <- struct{}{}:
	default:
	}
	r.rehome()
}

// lastDeadIncarnation returns the node's highest incarnation that has ended. An incarnation is a number that increases
// each time the node starts or rejoins. The local node may never have seen the returned incarnation running.
func lastDeadIncarnation(n cluster.Node) uint64 {
	if n.Up {
		return n.Incarnation - 1
	}
	return n.Incarnation
}

// logHomeShift logs when users are moved away from a running node (failover) or back to it (fallback).
func (r *Router) logHomeShift(old, now cluster.Node) {
	if failedOverSlots(old) != failedOverSlots(now) && old.Up && now.Up {
		r.logger.Info("homes_shifted", "home", now.ID, "away", failedOverSlots(now), "of", cluster.Slots)
	}
}

// failedOverSlots returns how much of a node's load is currently served by backup nodes. The unit is a slot: each
// node's users are divided into a fixed number of groups (cluster.Slots).
func failedOverSlots(n cluster.Node) int {
	if n.Failover == nil {
		return 0
	}
	return n.Failover.Away
}

// nodeDown cleans up after another node has failed or restarted, and its users have moved to other home nodes. It drops
// that node's presence and sessions, and resets the link to it.
//
// The incarnation number identifies the server process that ended. Presence and sessions of a newer process are kept.
func (r *Router) nodeDown(node uint32, incarnation uint64) {
	r.logger.Info("node_over", "node", node, "incarnation", incarnation)
	for _, at := range r.attached.of(node) {
		at.actor.post(event{background: true, call: func(a *Actor) { a.nodeDown(at, incarnation) }})
	}
	r.presenceStore.DropNode(node, incarnation, r.live.Duration(settingLinger))
	r.soft.DropNode(node, incarnation, softLinger)
	r.order.RowsArrived(node)
	r.links.Reset(node)
}

// nodeDown ends a session whose node is down.
func (a *Actor) nodeDown(at *Attached, incarnation uint64) {
	a.attachedOrGone(at.ID)
	if a.moved || at.incarnation > incarnation {
		return
	}
	at.out.nodeDown = true
	a.retain(at, at.endPause())
	a.recent.resetCopies()
	if !at.Gone() {
		a.removeAndNotify(at, false)
	}
	for _, p := range slices.Concat(at.missed, at.withheld) {
		a.undelivered(p)
	}
	if !a.mayResume(at) {
		a.rerouteAll(at.JID.Resource)
	}
	a.r.attached.remove(at)
}

// rehome moves this node's actors and sessions to their users' current home nodes.
//
// Actors that stay here are not woken. This matters during a fallback: users return to a recovered node in many small
// steps, and each step calls rehome.
func (r *Router) rehome() {
	r.placeJobs()
	r.takeOverSoft()
	r.notifyRehome()
	for _, a := range r.actors.all() {
		if _, where := r.locate(a.user); where != here || r.isolated.Load() {
			a.post(event{call: (*Actor).recheckHome})
		}
	}
	for _, s := range r.sessions.All() {
		s.Follow()
	}
}

// Silent returns the nodes that are up according to the log but have sent nothing over their link for SilentAfter.
func (r *Router) Silent() []uint32 {
	var out []uint32
	for _, p := range r.links.Peers() {
		if r.upInLog(p.Node) && min(time.Since(p.LastReceived), r.nodeStarts.age(p.Node)) > r.links.Patient(SilentAfter) {
			out = append(out, p.Node)
		}
	}
	return out
}

// nodeStartTimes records when this node learned of each other node's restart. Router.Silent uses it so that a node's
// downtime before the restart does not count as being unresponsive.
type nodeStartTimes struct {
	mu sync.Mutex
	at map[uint32]time.Time
}

func (b *nodeStartTimes) started(node uint32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.at == nil {
		b.at = map[uint32]time.Time{}
	}
	b.at[node] = time.Now()
}

// age returns how long ago the local node learned that the given node had restarted. If no restart was seen since the
// local node started, the result is very large.
func (b *nodeStartTimes) age(node uint32) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Since(b.at[node])
}
