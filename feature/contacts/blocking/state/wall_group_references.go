package state

import (
	"slices"

	"muster/fsm"
)

// EachWallGroup calls fn for each user group that a wall of this cluster or of a peer names. The name of a peer's wall
// includes that of the peer.
func EachWallGroup(r fsm.Reader, fn func(id, wall string)) {
	for _, cluster := range append([]PeerCopy{{Walls: AllWalls(r)}}, PeerCopies(r)...) {
		for _, wall := range cluster.Walls {
			if cluster.ID != "" {
				wall.Name += " (" + cluster.Name + ")"
			}
			for _, p := range slices.Concat(wall.Sides[0], wall.Sides[1]) {
				if p.Kind == LDAPGroup || p.Kind == LocalGroup && cluster.ID == "" {
					fn(p.GroupID(), wall.Name)
				}
			}
		}
	}
}
