package state

import (
	"slices"

	"muster/fsm"
	"muster/internal/jid"
)

// Change is what an entry did to the roster view of a group.
type Change struct {
	Before, After Roster // without members: there was, or is, no such group
}

// DecodeChange reads a change of a group. ok is false for one of another table.
func DecodeChange(c fsm.Change) (ch Change, ok bool) {
	if c.Table != Rosters {
		return ch, false
	}
	if row, ok := Rosters.Before(c); ok {
		ch.Before = decode(Rosters.KeyOf(c), row)
	}
	if row, ok := Rosters.After(c); ok {
		ch.After = decode(Rosters.KeyOf(c), row)
	}
	return ch, true
}

// Each calls fn for everybody whose contacts are not what they were, with those that came, went or are in a group with another
// name. The person's own address may be among them.
func (ch *Change) Each(fn func(person jid.JID, contacts []jid.JID)) {
	var moved, all []jid.JID
	for _, g := range []*Roster{&ch.Before, &ch.After} {
		other := &ch.After
		if g == other {
			other = &ch.Before
		}
		for _, who := range g.Members {
			j := jid.MustParse(who)
			if !other.Has(who) {
				moved = append(moved, j)
			} else if g == &ch.Before {
				continue // once is enough
			}
			all = append(all, j)
		}
	}
	renamed := len(ch.Before.Members) > 0 && len(ch.After.Members) > 0 && ch.Before.Name != ch.After.Name
	for _, person := range all {
		if renamed || slices.Contains(moved, person) {
			fn(person, all)
		} else if len(moved) > 0 {
			fn(person, moved)
		}
	}
}

// Together tells whether two people were in the group, and whether they are.
func (ch *Change) Together(a, b jid.JID) (were, are bool) {
	first, second := a.String(), b.String()
	return ch.Before.Has(first) && ch.Before.Has(second), ch.After.Has(first) && ch.After.Has(second)
}
