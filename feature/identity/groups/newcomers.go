package groups

import (
	"context"
	"maps"
	"slices"

	"muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/model/person"
)

// A new account starts behind the walls of each group that lists it, and of each group that may list it for all that
// is known. The synchronization that reads such a group completely settles the presumed membership.

// maxPresumed is the number of memberships that one batch of new accounts may be presumed to have. Every node holds
// them in memory.
const maxPresumed = 200_000

// InWalls returns the groups of a source that ethical walls use.
func (f *Feature) InWalls(r fsm.Reader, source state.Source) (all []state.Group) {
	for _, id := range slices.Sorted(maps.Keys(f.wallUses(r))) {
		if g, ok := state.Get(r, id); ok && g.Source() == source {
			all = append(all, g)
		}
	}
	return all
}

// Complete has the IDs of the walls' groups whose new members a reading has stored. It is empty if the reading failed.
type Complete map[string]bool

// RestrictListed puts the reported members without an account behind their walls.
func (f *Feature) RestrictListed(ctx context.Context, source state.Source, reported []person.Group) (Complete, error) {
	complete := Complete{}
	for _, g := range f.InWalls(f.r.State(), source) {
		complete[g.ID] = true
	}

	plan := f.Compare(f.r.State(), source, reported, false)
	if source == state.LDAP && plan.losesTooMany() { // only its removals are held
		plan.hiding = append(plan.hiding, plan.shrinking...)
	}
	for _, id := range plan.hiding {
		delete(complete, id)
	}

	part := &Plan{}
	for _, u := range plan.additions {
		if put := slices.DeleteFunc(u.Put, func(m state.Member) bool { return !m.Restricted }); len(put) > 0 {
			part.additions = append(part.additions, state.Update{ID: u.ID, Put: put})
		}
	}
	if err := part.Write(ctx, f.r, "", func(int) {}); err != nil {
		return nil, err
	}
	return complete, nil
}

// Presume puts the JIDs of future accounts behind the walls of a source's other groups. The accounts must not be
// created unless it succeeds.
func (f *Feature) Presume(ctx context.Context, source state.Source, complete Complete, names []string) error {
	r := f.r.State()
	unknown := slices.DeleteFunc(f.InWalls(r, source), func(g state.Group) bool { return complete[g.ID] && !g.Doubt.HidesNewcomers() })
	if len(unknown)*len(names) > maxPresumed {
		return fault.New(fault.Unavailable, "usergroup.sync", "", textUnread.Text()) // without the names, which are confidential
	}

	plan := &Plan{}
	for _, g := range unknown {
		u := state.Update{ID: g.ID}
		for _, name := range names {
			if _, member := state.MemberOf(r, g.ID, name); !member && !user.Exists(r, name) {
				u.Put = append(u.Put, state.Presume(name))
			}
		}
		if len(u.Put) > 0 {
			plan.additions = append(plan.additions, u)
		}
	}
	return plan.Write(ctx, f.r, "", func(int) {})
}

// SpareNewcomers keeps the restricted members whose accounts were created after a log index, at which the reading of
// the source began. Their entries may be newer than that reading.
func (p *Plan) SpareNewcomers(r fsm.Reader, began uint64) {
	for i, u := range p.removals {
		p.removals[i].Remove = slices.DeleteFunc(u.Remove, func(name string) bool {
			m, _ := state.MemberOf(r, u.ID, name)
			return m.Restricted && user.Generation(r, name) > began
		})
	}
}
