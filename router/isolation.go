package router

import (
	"time"

	"muster/fsm/cluster"
)

// selfChanged follows what the log says of this node. A start that it asked for
// may be down by the time that its log says so: then it has to start once more.
func (r *Router) selfChanged(n cluster.Node) {
	mine := r.incarnation.Load()
	switch {
	case n.Incarnation >= mine && !n.Up:
		if r.fenced.Swap(n.Incarnation) != n.Incarnation {
			r.logger.Warn("node_fenced", "incarnation", n.Incarnation)
			r.judge()
			if r.onFenced != nil {
				go r.onFenced()
			}
		}
	case n.Incarnation > mine && n.Up:
		r.logger.Info("node_renewed", "incarnation", n.Incarnation)
		r.incarnation.Store(n.Incarnation)
		r.hot.Begin(n.Incarnation)
		r.soft.Clear() // others have taken it over
		r.soft.Begin(n.Incarnation)
		for id := range r.homes.Nodes() {
			if id != r.node {
				r.links.Reset(id)
				r.links.Expect(id) // they refused this node's links while it was down
			}
		}
		r.fenced.Store(0)
		r.leaderless.Store(false) // who else committed this? From now on the others send here: do not turn them away until the next report
		r.judge()
	}
}

// LeaderContact reports how long ago the control log's leader was heard. Call
// it at least twice a second. More than IsolationAfter isolates this node.
func (r *Router) LeaderContact(d time.Duration) {
	lost := d > IsolationAfter
	if r.leaderless.Swap(lost) != lost {
		r.feed.put(feedItem{call: r.judge})
	}
}

// judge decides whether this node is isolated: it hears no leader, or the
// others have declared it down. It runs on the dispatching goroutine.
func (r *Router) judge() {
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
	r.followJobs()
	for _, a := range r.actors.all() {
		a.post(event{call: (*Actor).recheck})
	}
	for _, s := range r.sessions.All() {
		s.Follow()
	}
}

// graceOver closes the sessions that were here before the isolation, so that
// their clients try the other nodes. Those that come back reach no other: they stay.
func (r *Router) graceOver() {
	if r.isolated.Load() {
		r.sessions.EndIsolated()
	}
}

// Isolated reports whether this node acts as nobody's home, and since when.
func (r *Router) Isolated() (bool, time.Time) {
	r.graceMu.Lock()
	defer r.graceMu.Unlock()
	return r.isolated.Load(), r.isolatedSince
}

// forget detaches a session of this node that goes on elsewhere. The features are not told, since it has not ended.
func (r *Router) forget(s *Session) {
	if at := r.attached.get(s.ID()); at != nil {
		at.actor.post(event{call: func(a *Actor) {
			if at.session == s && !at.gone {
				a.displace(at)
				r.attached.remove(at)
			}
		}})
	}
}
