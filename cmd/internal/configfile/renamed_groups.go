package configfile

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"muster/feature/identity/groups/state"
)

// keepRenamedHolders replaces each key of group_rights that is the former name of a group with rights by that group's
// ID, because another group may have taken the name.
func keepRenamedHolders(s *session, node *yaml.Node, found *problems) *yaml.Node {
	if node.Kind != yaml.MappingNode {
		return node
	}

	holders := holdersByName(s)
	listed := map[string]bool{}
	for item := range slices.Chunk(node.Content, 2) {
		listed[groupKey(item[0].Value)] = true
	}
	isListed := func(g state.Group) bool { return listed[groupKey(g.ID)] || listed[groupKey(g.Name)] }

	out := *node
	out.Content = nil
	for item := range slices.Chunk(node.Content, 2) {
		key := *item[0]
		renamed := func(g state.Group) bool { return groupKey(g.Name) != groupKey(key.Value) }
		meant := slices.DeleteFunc(slices.Clone(holders[groupKey(key.Value)]), func(g state.Group) bool {
			unmistakable := listed[groupKey(g.ID)] || len(holders[groupKey(g.Name)]) == 1
			return renamed(g) && isListed(g) && unmistakable // it has an item of its own, so its former name is free
		})

		if slices.ContainsFunc(meant, renamed) {
			g, err := state.One(key.Value, meant)
			if err != nil {
				found.add(key.Line, "group_rights "+key.Value, err)
				continue
			}
			key.SetString(g.ID)
		}
		out.Content = append(out.Content, &key, item[1])
	}
	return &out
}

func groupKey(name string) string { return strings.ToLower(strings.TrimSpace(name)) }

// holdersByName returns the groups with rights, by the groupKey of each name under which they have had them.
func holdersByName(s *session) map[string][]state.Group {
	if s.holders != nil {
		return s.holders
	}

	s.holders = map[string][]state.Group{}
	for _, g := range state.All(s.State) {
		if rightsOf(g) == (rights{}) {
			continue
		}
		for _, name := range append(state.GrantedAs(s.State, g.ID), g.Name) {
			if key := groupKey(name); !slices.Contains(s.holders[key], g) {
				s.holders[key] = append(s.holders[key], g)
			}
		}
	}
	return s.holders
}

// hasRenamedNamesake reports whether another group with rights has had them under a group's name.
func hasRenamedNamesake(s *session, g state.Group) bool {
	return slices.ContainsFunc(holdersByName(s)[groupKey(g.Name)], func(other state.Group) bool {
		return groupKey(other.Name) != groupKey(g.Name)
	})
}
