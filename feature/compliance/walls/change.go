package walls

import (
	"cmp"
	"slices"

	"muster/internal/jid"
	"muster/router"
)

// wallID identifies a wall in all snapshots, unlike its index.
type wallID struct{ peerID, name string }

func (w *walls) id(s side) wallID { return wallID{w.all[s.wall].peerID, w.all[s.wall].Name} }

// difference is what two snapshots do not have in common.
type difference struct {
	moved    map[jid.JID]bool // users whose own positions differ
	walls    map[wallID]bool  // at which any position differs
	byDomain map[wallID]bool  // at which the position of a domain differs
}

// changeBetween compares two snapshots, either of which may be nil. It leaves WallChange.Before to the router.
func changeBetween(before, now *walls) router.WallChange {
	before, now = cmp.Or(before, &walls{}), cmp.Or(now, &walls{})
	d := difference{moved: map[jid.JID]bool{}, walls: map[wallID]bool{}, byDomain: map[wallID]bool{}}
	d.add(before, now)
	d.add(now, before)

	change := router.WallChange{Moved: d.moved, Members: map[jid.JID]bool{}, Domains: map[string]bool{}}
	if len(d.walls) > 0 {
		d.addParties(&change, before, now)
	}
	return change
}

// add notes the positions that one snapshot has and the other lacks.
func (d *difference) add(one, other *walls) {
	lacks := func(sides []side, s side) bool {
		return !slices.ContainsFunc(sides, func(have side) bool {
			return have.which == s.which && have.presumed == s.presumed && other.id(have) == one.id(s)
		})
	}

	for who, sides := range one.users {
		for _, s := range sides {
			if lacks(other.users[who], s) {
				d.moved[who] = true
				d.walls[one.id(s)] = true
			}
		}
	}

	for domain, sides := range one.domains {
		for _, s := range sides {
			if lacks(other.domains[domain], s) {
				d.byDomain[one.id(s)] = true
				d.walls[one.id(s)] = true
			}
		}
	}
}

// addParties lists who is at the walls that differ. A domain's users cannot be listed, so where a domain has moved, the
// wall's members count as moved instead. That misses no pair unless there are domains on both sides.
func (d *difference) addParties(change *router.WallChange, snapshots ...*walls) {
	domainSides := map[wallID]uint8{}
	for _, w := range snapshots {
		for who, sides := range w.users {
			for _, s := range sides {
				if d.walls[w.id(s)] {
					change.Members[who] = true
				}
				if d.byDomain[w.id(s)] {
					change.Moved[who] = true
				}
			}
		}

		for domain, sides := range w.domains {
			for _, s := range sides {
				domainSides[w.id(s)] |= s.which
				if d.walls[w.id(s)] {
					change.Domains[domain] = true
				}
			}
		}
	}

	for id := range d.byDomain {
		if domainSides[id] == bothSides {
			change.BetweenDomains = true
		}
	}
}
