package router

import (
	"time"

	"muster/internal/process/pause"
	"muster/router/frame"
	"muster/router/presencestore"
)

// softLinger is how long a failed node's temporary in-memory data (Router.Soft) is kept, so that another node can take
// it over.
const softLinger = 30 * time.Second

// softExpiryInterval is how often expired entries are removed from the temporary in-memory data (Router.Soft).
const softExpiryInterval = time.Second

// Soft returns the store for the cluster's soft state: temporary data that is not written to a Raft log, such as
// presence published by phones. Each entry is owned by one node, and every node holds all entries in memory. If the
// owner fails, the user's home node takes over the entries that are marked to survive (Row.Lingers).
//
// Register the store's OnChange handlers before calling Router.Start.
func (r *Router) Soft() *presencestore.Store { return r.soft }

// shareSoft streams this node's soft state (temporary in-memory data, see Router.Soft) to another node.
func (r *Router) shareSoft(peer uint32) {
	if stream := r.links.Stream(peer, frame.KindSoft); stream != nil {
		r.soft.Subscribe(peer, presencestore.Position{}, stream)
	}
}

// takeOverSoft takes over temporary in-memory data from failed nodes, such as presence published by phones. Only
// entries that are marked to outlive their node (Row.Lingers) are taken over.
//
// Normally each entry goes to its user's home node. If the home node has restarted, it no longer has the entry. One
// other node then becomes the owner and sends the home node a copy.
func (r *Router) takeOverSoft() {
	if r.isolated.Load() {
		return
	}
	for id, n := range r.homes.Nodes() {
		if id == r.node {
			continue
		}
		r.soft.Each(id, func(row presencestore.Row) bool {
			if !row.Lingers || n.Up && n.Incarnation == row.Incarnation || !r.inherits(row) {
				return true
			}
			if now, ok := r.soft.Row(row.User, row.Resource); ok && now.Node == row.Node && now.Session == row.Session {
				_, _ = r.soft.Put(now) // cannot fail: the row has passed the size check before
			}
			return true
		})
	}
}

// inherits reports whether this node should become the owner of an in-memory entry (Router.Soft) whose node has failed.
func (r *Router) inherits(row presencestore.Row) bool {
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

// expireSoft periodically removes this node's expired entries from the temporary in-memory data (Router.Soft).
func (r *Router) expireSoft() {
	for {
		select {
		case now := <-pause.Tick(softExpiryInterval):
			var over []presencestore.Row
			r.soft.Each(r.node, func(row presencestore.Row) bool {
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
