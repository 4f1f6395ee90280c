package router

import (
	"time"

	"muster/fsm/cluster"
)

// selfChanged reacts when the control log changes this node's own status.
//
// If the cluster has declared this node down, the node stops acting as a home node. It must rejoin with a higher
// incarnation (the number that identifies each start or rejoin). It resumes service once the log shows the new
// incarnation as up.
//
// The cluster may declare the new incarnation down before this node sees it. The node must then rejoin again.
func (r *Router) selfChanged(n cluster.Node) {
	mine := r.incarnation.Load()
	switch {
	case n.Incarnation >= mine && !n.Up:
		if r.fenced.Swap(n.Incarnation) != n.Incarnation {
			r.logger.Warn("node_fenced", "incarnation", n.Incarnation)
			r.updateIsolation()
			if r.onFenced != nil {
				go r.onFenced()
			}
		}
	case n.Incarnation > mine && n.Up:
		r.logger.Info("node_renewed", "incarnation", n.Incarnation)
		r.incarnation.Store(n.Incarnation)
		r.presenceStore.Begin(n.Incarnation)
		r.soft.Clear() // drop the temporary in-memory data (Router.Soft): other nodes took it over while this node was declared down
		r.soft.Begin(n.Incarnation)
		for id := range r.homes.Nodes() {
			if id != r.node {
				r.links.Reset(id)
				r.links.Expect(id) // the peers refused connections from this node while it was declared down
			}
		}
		r.sessions.Renew()
		probe := r.sessions.Reconcile()
		r.fenced.Store(0)
		r.leaderless.Store(false) // the rejoin was committed, so the cluster has a leader; resume service without waiting for LeaderContact, because other nodes already route here
		r.updateIsolation()
		r.sessions.ReattachLocal() // rooms consider these sessions lost until they attach again
		probe()
	}
}

// LeaderContact tells the router how long ago (d) this node last heard from the control log's leader. If d exceeds
// IsolationTimeout, the node considers itself isolated. Call it at least twice a second.
func (r *Router) LeaderContact(d time.Duration) {
	lost := d > r.IsolationTimeout()
	if r.leaderless.Swap(lost) != lost {
		r.feed.put(feedItem{call: r.updateIsolation})
	}
}

// SetPatience multiplies the timeouts after which the leader and other nodes count as unreachable. The default is 1.
func (r *Router) SetPatience(factor int) { r.links.SetPatience(factor) }

// IsolationTimeout returns IsolationAfter, extended by SetPatience.
func (r *Router) IsolationTimeout() time.Duration { return r.links.Patient(IsolationAfter) }

// SetRecovering says whether a message that cannot be stored now is likely to succeed later, here or at another node
// that will take this node's clients. That is so during an election or an overload, but not in a partition. The router
// then postpones such messages and keeps its clients.
func (r *Router) SetRecovering(is bool) { r.recovering.Store(is) }

// updateIsolation enters or leaves isolation. A node is isolated if it has no contact with a leader or has been
// declared down. It runs on the dispatch goroutine.
func (r *Router) updateIsolation() {
	isolated := r.leaderless.Load() || r.fenced.Load() != 0
	if r.isolated.Swap(isolated) == isolated {
		return
	}
	r.graceMu.Lock()
	defer r.graceMu.Unlock()
	r.isolatedSince = time.Now()
	if isolated {
		r.logger.Warn("isolated", "leaderless", r.leaderless.Load(), "fenced", r.fenced.Load() != 0)
		r.grace = time.AfterFunc(r.live.Duration(settingGrace), r.graceOver)
	} else {
		r.logger.Info("rejoined")
		r.grace.Stop()
		r.sessions.Rejoined()
	}
	r.placeJobs()
	for _, a := range r.actors.all() {
		_, where := r.locate(a.user)
		a.post(event{background: where == here, call: (*Actor).recheckHome}) // a live event would promote all queued attachments
	}
	for _, s := range r.sessions.All() {
		s.Follow()
	}
	if !isolated {
		r.notifyRehome() // nodes may have changed while the features could reach none
	}
}

// graceOver runs when this node has been isolated from the cluster for as long as the setting session.isolation_grace
// allows. It closes the sessions that began before the isolation, so that their clients try other nodes. A client that
// then reconnects here evidently cannot reach another node, so its new session stays open.
func (r *Router) graceOver() {
	if r.isolated.Load() && r.ctx.Err() == nil && !r.extendGrace() {
		r.sessions.EndIsolated()
	}
}

// extendGrace postpones graceOver while the node is recovering, and by SetPatience, because a severe CPU shortage looks
// like a partition. It reports whether it did.
func (r *Router) extendGrace() bool {
	r.graceMu.Lock()
	defer r.graceMu.Unlock()

	grace, elapsed := r.live.Duration(settingGrace), time.Since(r.isolatedSince)
	if !r.recovering.Load() && elapsed >= r.links.Patient(grace) {
		return false
	}
	r.grace.Reset(max(time.Second, grace-elapsed))
	return true
}

// Isolated reports whether this node is isolated, and since when. An isolated node is partitioned or declared down, and
// does not act as a home node.
func (r *Router) Isolated() (bool, time.Time) {
	r.graceMu.Lock()
	defer r.graceMu.Unlock()
	return r.isolated.Load(), r.isolatedSince
}

// detachEvacuated removes a local session from its actor because the session is being handed over to another node. The
// features' OnUnbind handlers do not run, since the session has not ended.
func (r *Router) detachEvacuated(s *Session) {
	if at := r.attached.get(s.ID()); at != nil {
		at.actor.post(event{call: func(a *Actor) {
			if at.session == s && !at.Gone() {
				a.displace(at)
				r.attached.remove(at)
			}
		}})
	}
}
