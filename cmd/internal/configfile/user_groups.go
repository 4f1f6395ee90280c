package configfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"muster/feature/identity/groups"
	"muster/feature/identity/groups/state"
	"muster/internal/operation"
)

// userGroups are the local groups that are neither rostered nor wall groups.
var userGroups = section[[]string]{
	name: "user_groups",
	read: func(_ context.Context, s *session) (map[string][]string, error) {
		return localGroups(s, func(g state.Group) bool { return !g.Rostered }), nil
	},
	canonical: canonicalGroup,
	check:     checkGroupNames,
	differ:    differMembers,
	grantees:  addedMembers,
	put: func(ctx context.Context, s *session, name string, _, members []string) error {
		g, exists := state.Get(s.State, state.LocalID(name))
		old := state.JIDs(s.State, g.ID)
		if exists {
			name = g.ID
		} else if len(state.Named(s.State, name)) > 0 {
			return errors.New("a wall group or a synchronized group is named " + name + ": choose another name")
		}
		if err := setRostered(ctx, s, g.ID, false); err != nil {
			return err
		}
		err := s.Executor.Call(ctx, "usergroup.add", groups.Users{Group: name, Users: without(members, old)}, nil)
		if left := without(old, members); err == nil && len(left) > 0 {
			err = s.Executor.Call(ctx, "usergroup.remove", groups.Users{Group: name, Users: left}, nil)
		}
		return err
	},
	remove: func(ctx context.Context, s *session, name string, _ []string) error {
		if slices.Contains(s.listedGroups, state.LocalID(name)) {
			return nil
		}
		return s.Executor.Call(ctx, "usergroup.delete", groups.Name{Group: state.LocalID(name)}, nil)
	},
}

// setRostered changes whether an existing group appears in rosters.
func setRostered(ctx context.Context, s *session, id string, rostered bool) error {
	if g, exists := state.Get(s.State, id); !exists || g.Rostered == rostered {
		return nil
	}
	return s.Executor.Call(ctx, "usergroup.set", groups.Properties{Group: id, Rosters: operation.SwitchOf(rostered)}, nil)
}

func localGroups(s *session, wanted func(state.Group) bool) map[string][]string {
	items := map[string][]string{}
	for _, g := range state.All(s.State) {
		if g.Source() == state.Local && !g.IsWallGroup() && wanted(g) {
			items[g.Name] = state.JIDs(s.State, g.ID)
		}
	}
	return items
}

func canonicalGroup(s *session, name *string, members *[]string) error {
	s.listedGroups = append(s.listedGroups, state.LocalID(*name))
	if g, ok := state.Get(s.State, state.LocalID(*name)); ok {
		*name = g.Name
	}
	return wallGroups.canonical(s, name, members)
}

func checkGroupNames(items map[string][]string) error {
	seen := map[string]bool{}
	for name := range items {
		if seen[state.LocalID(name)] {
			return errors.New("the group " + name + " is listed twice; names ignore letter case")
		}
		seen[state.LocalID(name)] = true
	}
	return nil
}

type rights struct {
	Role        string `yaml:"role,omitempty"`
	CreateRooms bool   `yaml:"create_rooms,omitempty"`
}

func rightsOf(g state.Group) rights { return rights{canonicalRole(string(g.Role)), g.CreatesRooms} }

func (r rights) describe() string {
	if r == (rights{}) {
		return ""
	}
	return fmt.Sprintf("role=%s create_rooms=%t", cmp.Or(r.Role, "none"), r.CreateRooms)
}

var groupRights = section[rights]{
	name: "group_rights",
	read: func(_ context.Context, s *session) (map[string]rights, error) {
		items := map[string]rights{}
		for _, g := range state.All(s.State) {
			if g.Role != "" || g.CreatesRooms {
				items[uniqueName(s, g)] = rightsOf(g)
			}
		}
		return items, nil
	},
	flatten: keepRenamedHolders,
	canonical: func(s *session, name *string, r *rights) error {
		r.Role = canonicalRole(r.Role)
		if *r == (rights{}) || r.Role != "" && !slices.Contains(roleNames[1:], r.Role) {
			return errors.New("a group needs create_rooms: true, or one of the roles " + strings.Join(roleNames[1:], ", "))
		}
		if found := state.Named(s.State, *name); len(found) == 1 {
			*name = uniqueName(s, found[0])
		}
		return nil
	},
	differ: func(old, wanted rights) string { return transition(old.describe(), wanted.describe()) },
	put:    setRights,
	remove: func(ctx context.Context, s *session, name string, old rights) error {
		if len(state.Named(operation.Pending(ctx, s.State), name)) == 0 { // the file also removes the group
			return nil
		}
		return setRights(ctx, s, name, old, rights{})
	},
}

// uniqueName returns a group's name, or its ID if the name could mean another group.
func uniqueName(s *session, g state.Group) string {
	if len(state.Named(s.State, g.Name)) > 1 || g.Gone || hasRenamedNamesake(s, g) {
		return g.ID
	}
	return g.Name
}

func setRights(ctx context.Context, s *session, name string, _, r rights) error {
	in := groups.Properties{Group: name, Role: cmp.Or(r.Role, "none"), CreateRooms: operation.SwitchOf(r.CreateRooms)}
	return s.Executor.Call(ctx, "usergroup.set", in, nil)
}
