package router

import (
	"cmp"
	"maps"
	"slices"

	"muster/fsm"
	"muster/fsm/cluster"
)

// Homes are computed from the latest state. A node that applies a failover and its fallback together therefore never
// sees its service actors move, although another node has run them meanwhile. Their state in memory is then outdated.

// restartMovedServices restarts the service actors that one control log record placed on another node.
func (r *Router) restartMovedServices(changes []fsm.Change) {
	var index uint64
	for _, c := range changes {
		id, _, after, ok := cluster.DecodeNode(c)
		if !ok {
			continue
		}

		index = c.Index
		if after == nil {
			delete(r.feedNodes, id)
		} else {
			r.feedNodes[id] = *after
		}
	}

	byID := func(a, b cluster.Node) int { return cmp.Compare(a.ID, b.ID) }
	placement := cluster.PlacementOf(slices.SortedFunc(maps.Values(r.feedNodes), byID))
	for _, a := range r.gatheringActors() {
		if home, _ := placement.Home(a.user.String()); home.Node != r.node {
			a.post(event{call: func(a *Actor) { a.restartIfOlder(index) }})
		}
	}
}

// restartServicesAfterSnapshot restarts the service actors that may have moved in the records that a snapshot replaced.
func (r *Router) restartServicesAfterSnapshot() {
	r.feedNodes = maps.Clone(r.homes.Nodes())
	for _, a := range r.gatheringActors() {
		home, _ := r.locate(a.user)
		a.post(event{call: func(a *Actor) { a.restartIfOlder(home.Epoch) }})
	}
}

// gatheringActors returns the service actors that take over state when they begin.
func (r *Router) gatheringActors() []*Actor {
	return slices.DeleteFunc(r.actors.all(), func(a *Actor) bool { return a.service == nil || a.service.Begin == nil })
}

// restartIfOlder replaces an actor that began before an epoch.
func (a *Actor) restartIfOlder(epoch uint64) {
	if a.moved || !a.begun || a.epoch >= epoch {
		return
	}

	a.leave()
	if home, where := a.r.locate(a.user); where == here {
		a.r.actors.need(a.r, a.user, home.Epoch).post(event{epoch: home.Epoch, call: (*Actor).recheckHome})
	}
}
