package configfile

import (
	"context"
	"errors"

	"muster/feature/identity/directory"
	"muster/feature/identity/directory/state"
)

var rosterGroups = section[[]string]{
	name: "roster_groups",
	read: func(_ context.Context, s *session) (map[string][]string, error) {
		items := map[string][]string{}
		for _, g := range state.LocalGroups(s.State) {
			items[g.Name] = g.Members
		}
		return items, nil
	},
	canonical: func(s *session, name *string, members *[]string) error {
		if len(*members) == 0 {
			return errors.New("a shared roster group needs at least one member")
		}
		if g, ok := state.Get(s.State, state.LocalID(*name)); ok {
			*name = g.Name
		}
		return wallGroups.canonical(s, name, members)
	},
	check: func(items map[string][]string) error {
		seen := map[string]bool{}
		for name := range items {
			if seen[state.LocalID(name)] {
				return errors.New("the group " + name + " is listed twice; names ignore letter case")
			}
			seen[state.LocalID(name)] = true
		}
		return nil
	},
	differ:   differMembers,
	grantees: addedMembers,
	put: func(ctx context.Context, s *session, name string, _, members []string) error {
		return s.Executor.Call(ctx, "roster.group-add", directory.NewMembers{Group: name, Users: members, Replace: true}, nil)
	},
	remove: func(ctx context.Context, s *session, name string, _ []string) error {
		return s.Executor.Call(ctx, "roster.group-delete", directory.GroupName{Group: name}, nil)
	},
}
