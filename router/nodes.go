package router

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
)

// takeChanges follows what the log says of nodes, homes and domains.
func (r *Router) takeChanges(changes []fsm.Change) {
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
			if j, err := jid.Parse(string(c.Key)); err == nil {
				r.homes.Forget(j)
				users = append(users, j)
			}
		case cluster.InfoTable, config.SettingTable:
			domains = domains || bytes.Equal(c.Key, config.SettingKey(user.Intradomain.Name(), 0))
			nodes = nodes || cluster.CrossGroup(r.state) != r.homes.Seats().CrossGroup()
		case cluster.AssignmentTable:
			if user, _, _, ok := cluster.DecodeAssignment(c); ok {
				if j, err := jid.Parse(user); err == nil {
					r.homes.Forget(j)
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
		return // looks after all users
	}
	for _, u := range users {
		if a := r.actors.get(u); a != nil {
			a.post(event{call: (*Actor).recheck})
		}
		for _, s := range r.sessions.Of(u) {
			s.Follow()
		}
	}
}

// nodesChanged follows the nodes' starts and ends.
func (r *Router) nodesChanged(before map[uint32]cluster.Node) {
	defer r.pauseBackground()() // live traffic of the moved users waits for this function
	now := r.homes.Nodes()
	peers := make([]uint32, 0, len(now))
	for id, n := range now {
		old := before[id]
		switch {
		case id == r.node:
			r.noteShift(old, n)
			r.selfChanged(n)
			continue
		case old.Incarnation != 0 && n.Incarnation != old.Incarnation:
			r.births.started(id)
			r.nodeOver(id, lastOver(n))
		case old.Up && !n.Up:
			r.lastFailover.Store(new(time.Now()))
			r.nodeOver(id, n.Incarnation)
		}
		if n.Up && (!old.Up || n.Incarnation != old.Incarnation) {
			r.links.Expect(id)
		}
		r.noteShift(old, n)
		peers = append(peers, id)
	}
	for id := range before {
		if _, still := now[id]; !still && id != r.node {
			r.nodeOver(id, ^uint64(0))
		}
	}
	r.links.SetPeers(peers)
	r.rehome()
}

// lastOver is the last incarnation of a node that is over: this node need not have seen each of them begin.
func lastOver(n cluster.Node) uint64 {
	if n.Up {
		return n.Incarnation - 1
	}
	return n.Incarnation
}

// noteShift tells that a failover or a step of a fallback moved users of a node that is up.
func (r *Router) noteShift(old, now cluster.Node) {
	if away(old) != away(now) && old.Up && now.Up {
		r.logger.Info("homes_shifted", "home", now.ID, "away", away(now), "of", cluster.Slots)
	}
}

// away is how many slots of a node's users are with their backups.
func away(n cluster.Node) int {
	if n.Failover == nil {
		return 0
	}
	return n.Failover.Away
}

// nodeOver follows "that node is down up to that incarnation": its rows and sessions are gone, its users have another home.
func (r *Router) nodeOver(node uint32, incarnation uint64) {
	r.logger.Info("node_over", "node", node, "incarnation", incarnation)
	for _, at := range r.attached.of(node) {
		at.actor.post(event{background: true, call: func(a *Actor) { a.nodeOver(at, incarnation) }})
	}
	r.hot.DropNode(node, incarnation, r.live.Duration(settingLinger))
	r.soft.DropNode(node, incarnation, softLinger)
	r.order.RowsArrived(node)
	r.links.Reset(node)
}

// nodeOver ends a session whose node is down.
func (a *Actor) nodeOver(at *Attached, incarnation uint64) {
	a.attachedOrGone(at.ID)
	if a.moved || at.incarnation > incarnation {
		return
	}
	at.over = true
	a.recent.doubtAll()
	if !at.gone {
		a.part(at, false)
	}
	for _, p := range slices.Concat(at.missed, at.aside) {
		a.undelivered(p)
	}
	a.r.attached.remove(at)
}

// rehome makes every actor and session of this node look for its home. A
// fallback comes in many steps, each of which moves few: an actor whose home is
// still here is not woken.
func (r *Router) rehome() {
	r.followJobs()
	r.takeOverSoft()
	r.tellRehome()
	for _, a := range r.actors.all() {
		if _, where := r.locate(a.user); where != here || r.isolated.Load() {
			a.post(event{call: (*Actor).recheck})
		}
	}
	for _, s := range r.sessions.All() {
		s.Follow()
	}
}

// Silent returns the nodes that the log says are up and that were not heard over their link for SilentAfter.
func (r *Router) Silent() []uint32 {
	var out []uint32
	for _, p := range r.links.Peers() {
		if r.alive(p.Node) && time.Since(p.Heard) > SilentAfter && r.births.age(p.Node) > SilentAfter {
			out = append(out, p.Node)
		}
	}
	return out
}

// births are when this node learned of the others' starts. A node that is just
// back has not been heard for long, and knows nothing of what went before.
type births struct {
	mu sync.Mutex
	at map[uint32]time.Time
}

func (b *births) started(node uint32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.at == nil {
		b.at = map[uint32]time.Time{}
	}
	b.at[node] = time.Now()
}

// age returns for how long a node has been running at least; long, for one that ran before this node did.
func (b *births) age(node uint32) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Since(b.at[node])
}
