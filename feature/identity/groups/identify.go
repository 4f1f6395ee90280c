package groups

import (
	"cmp"
	"slices"
	"strings"

	"muster/feature/identity/groups/state"
	"muster/internal/model/person"
)

// identify returns the reported groups under the IDs that they are stored with. An LDAP group has its DN as ID while the
// permanent one is unreadable, so a change of access rights would otherwise leave walls on an outdated copy.
func (c *comparison) identify(stored map[string]state.Group, reported []person.Group) (all []person.Group) {
	listed := map[string]bool{}
	byDN := map[string]person.Group{}
	withoutID := map[string][]person.Group{} // by name
	for _, g := range reported {
		listed[g.ID] = true
		byDN[g.DN] = g
		if g.ID == g.DN {
			withoutID[g.Name] = append(withoutID[g.Name], g)
		}
	}

	matched := map[string]bool{}
	for id, old := range stored { // order: sorted below
		if listed[id] || len(c.uses[id]) == 0 {
			continue
		}

		if g, ok := byDN[id]; ok {
			matched[g.ID] = true
			g.ID = id
			all = append(all, g)
		} else if namesakes := withoutID[old.Name]; len(namesakes) > 0 && !strings.Contains(id, "=") { // id is no DN
			for _, g := range namesakes {
				matched[g.ID] = true
			}
			c.byName[id] = true
			all = append(all, merge(old, namesakes))
		}
	}
	slices.SortFunc(all, func(a, b person.Group) int { return cmp.Compare(a.ID, b.ID) })

	for _, g := range reported {
		if _, exists := stored[g.ID]; exists || !matched[g.ID] {
			all = append(all, g)
		}
	}
	return all
}

// merge returns a group with the members of all groups that may be the stored one.
func merge(old state.Group, namesakes []person.Group) person.Group {
	out := person.Group{ID: old.ID, Name: old.Name, Rostered: old.Rostered, Problem: textUnidentified.Text(namesakes[0].DN)}
	out.Partial = true // it may have been renamed, and be none of them
	for _, g := range namesakes {
		out.Members = append(out.Members, g.Members...)
		out.Others = append(out.Others, g.Others...)
		out.Empty = append(out.Empty, g.Empty...)
		out.Unread = out.Unread || g.Unread
	}
	return out
}
