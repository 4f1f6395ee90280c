package configfile

import (
	"context"
	"errors"
	"slices"

	"muster/feature/identity/groups"
	"muster/feature/identity/groups/state"
)

var rosterGroups = section[[]string]{
	name: "roster_groups",
	read: func(_ context.Context, s *session) (map[string][]string, error) {
		return localGroups(s, func(g state.Group) bool { return g.Rostered && g.Members > 0 }), nil
	},
	canonical: func(s *session, name *string, members *[]string) error {
		if len(*members) == 0 {
			return errors.New("a shared roster group needs at least one member")
		}
		return canonicalGroup(s, name, members)
	},
	check:    checkGroupNames,
	differ:   differMembers,
	grantees: addedMembers,
	put: func(ctx context.Context, s *session, name string, _, members []string) error {
		if err := setRostered(ctx, s, state.LocalID(name), true); err != nil {
			return err
		}
		return s.Executor.Call(ctx, "roster.group-add", groups.NewMembers{Group: name, Users: members, Replace: true}, nil)
	},
	remove: func(ctx context.Context, s *session, name string, _ []string) error {
		if slices.Contains(s.listedGroups, state.LocalID(name)) {
			return nil
		}
		return s.Executor.Call(ctx, "roster.group-delete", groups.GroupName{Group: name}, nil)
	},
}
