package configfile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	wallfeature "muster/feature/compliance/walls"
	"muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
)

var wallGroups = section[[]string]{
	name: "wall_groups",
	read: func(_ context.Context, s *session) (map[string][]string, error) {
		items := map[string][]string{}
		for _, g := range groups.All(s.State) {
			if g.IsWallGroup() {
				items[g.Name] = groups.JIDs(s.State, g.ID)
			}
		}
		return items, nil
	},
	canonical: func(s *session, name *string, members *[]string) error {
		for i := range *members {
			if err := s.canonicalUser(&(*members)[i]); err != nil {
				return err
			}
		}
		*name, *members = strings.TrimSpace(*name), sortedSet(*members)
		return nil
	},
	differ:   differMembers,
	grantees: addedMembers,
	put: func(ctx context.Context, s *session, name string, old, members []string) error {
		if len(old)+len(members) == 0 {
			return errors.New("a new wall group needs at least one member")
		}
		if err := changeWallGroup(ctx, s, "wall.add-members", name, without(members, old)); err != nil {
			return err
		}
		return changeWallGroup(ctx, s, "wall.remove-members", name, without(old, members))
	},
	remove: func(ctx context.Context, s *session, name string, _ []string) error {
		return s.Executor.Call(ctx, "wall.delete-group", wallfeature.GroupName{Group: name}, nil)
	},
}

func changeWallGroup(ctx context.Context, s *session, operation, group string, users []string) error {
	for part := range slices.Chunk(users, state.MaxGroupChange) {
		if err := s.Executor.Call(ctx, operation, wallfeature.Membership{Group: group, Users: part}, nil); err != nil {
			return err
		}
	}
	return nil
}

// differMembers is section.differ for sorted sets.
func differMembers(old, wanted []string) string {
	var parts []string
	for _, member := range without(old, wanted) {
		parts = append(parts, "-"+member)
	}
	for _, member := range without(wanted, old) {
		parts = append(parts, "+"+member)
	}
	return strings.Join(parts, " ")
}

type wall struct {
	SideA  []string `yaml:"side_a"`
	SideB  []string `yaml:"side_b"`
	Reason string   `yaml:"reason,omitempty"`

	present func(side int, parties []string) []string // of an existing wall: see wallfeature.PresentNames
}

func (w wall) describe() string {
	if len(w.SideA)+len(w.SideB) == 0 {
		return ""
	}
	return fmt.Sprintf("%q | %q reason=%q", canonicalSide(w.SideA), canonicalSide(w.SideB), w.Reason)
}

func canonicalSide(parties []string) (side []string) {
	for _, party := range parties {
		side = append(side, wallfeature.CanonicalParty(party))
	}
	return sortedSet(side)
}

var walls = section[wall]{
	name: "walls",
	read: func(ctx context.Context, s *session) (map[string]wall, error) {
		var list wallfeature.WallList
		err := s.Executor.Call(ctx, "wall.list", struct{}{}, &list)
		items := map[string]wall{}
		for _, w := range list.Walls {
			present := func(side int, parties []string) []string {
				return wallfeature.PresentNames(s.State, w.Name, side, parties)
			}
			items[w.Name] = wall{sortedSet(w.SideA), sortedSet(w.SideB), w.Reason, present}
		}
		return items, err
	},
	canonical: func(_ *session, name *string, _ *wall) error {
		*name = strings.TrimSpace(*name)
		return nil
	},
	differ: func(old, wanted wall) string {
		if old.present != nil {
			wanted.SideA, wanted.SideB = old.present(0, wanted.SideA), old.present(1, wanted.SideB)
		}
		return transition(old.describe(), wanted.describe())
	},
	put: func(ctx context.Context, s *session, name string, _, w wall) error {
		return s.Executor.Call(wallfeature.KeepRenamed(ctx), "wall.set", wallfeature.WallInput{Name: name, SideA: w.SideA, SideB: w.SideB, Reason: w.Reason}, nil)
	},
	remove: func(ctx context.Context, s *session, name string, _ wall) error {
		return s.Executor.Call(ctx, "wall.delete", wallfeature.WallName{Name: name}, nil)
	},
}
