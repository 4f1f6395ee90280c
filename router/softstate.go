package router

import (
	"time"

	"muster/router/frame"
	"muster/router/hot"
)

// softLinger is how long soft state of a node that died is kept for the node that takes it over.
const softLinger = 30 * time.Second

// softAge is how often this node looks for soft state whose time is over.
const softAge = time.Second

// Soft returns the cluster's soft state: rows that features and edges write for
// a while and that no log keeps, such as what phones publish. Each node has all
// of them in memory. A row with Lingers outlives its node: the home of its user
// takes it over as its own. Register with OnChange before Start.
func (r *Router) Soft() *hot.Store { return r.soft }

// shareSoft streams this node's soft state to a peer. One of the first release has no use for it.
func (r *Router) shareSoft(peer uint32) {
	if n, ok := r.homes.Node(peer); ok && n.NewestVersion < sinceAsk {
		return
	}
	if stream := r.links.Stream(peer, frame.KindSoft); stream != nil {
		r.soft.Subscribe(peer, hot.Position{}, stream)
	}
}

// takeOverSoft makes rows of nodes that are over this node's own: those whose
// home it is, and where the home itself has started anew and lost them, those that it is to give back.
func (r *Router) takeOverSoft() {
	if r.isolated.Load() {
		return
	}
	for id, n := range r.homes.Nodes() {
		if id == r.node {
			continue
		}
		r.soft.Each(id, func(row hot.Row) bool {
			if !row.Lingers || n.Up && n.Incarnation == row.Incarnation || !r.inherits(row) {
				return true
			}
			if now, ok := r.soft.Row(row.User, row.Resource); ok && now.Node == row.Node && now.Session == row.Session {
				_, _ = r.soft.Put(now) // it was small enough before
			}
			return true
		})
	}
}

// inherits reports whether this node takes over a row whose node is over.
func (r *Router) inherits(row hot.Row) bool {
	home, where := r.locate(row.User)
	if where != elsewhere {
		return where == here
	}
	if home.Node != row.Node {
		return false
	}
	for id, n := range r.homes.Nodes() {
		if n.Up && !n.Witness && id != home.Node && id < r.node {
			return false
		}
	}
	return true
}

// ageSoft removes this node's rows whose time is over.
func (r *Router) ageSoft() {
	tick := time.NewTicker(softAge)
	defer tick.Stop()
	for {
		select {
		case now := <-tick.C:
			var over []hot.Row
			r.soft.Each(r.node, func(row hot.Row) bool {
				if row.Since.Unix() > 0 && now.After(row.Since) {
					over = append(over, row)
				}
				return true
			})
			for _, row := range over {
				if have, ok := r.soft.Row(row.User, row.Resource); ok && have.Version == row.Version {
					r.soft.Delete(row.User, row.Resource, row.Session, nil, "")
				}
			}
		case <-r.ctx.Done():
			return
		}
	}
}
