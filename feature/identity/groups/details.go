package groups

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"muster/feature/identity/groups/state"
	"muster/internal/admin/groupsapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

func (f *Feature) show(ctx context.Context, in *groupsapi.GroupName) (*groupsapi.GroupDetails, error) {
	r := f.r.State()
	g, err := find(ctx, r, in.Group)
	if err != nil {
		return nil, err
	}

	out := &groupsapi.GroupDetails{
		Group:       g.Name,
		Source:      string(g.Source()),
		Members:     g.Members,
		Role:        roleWord(g.Role),
		CreateRooms: g.CreatesRooms,
		Rosters:     g.Rostered,
		Problem:     state.Problem(r, g),
		ID:          g.ID,
		Uses:        []groupsapi.Use{},
	}
	for _, u := range visibleUses(ctx, f.usesOf(r, nil)[g.ID]) {
		out.Uses = append(out.Uses, groupsapi.Use{Kind: u.kind, Name: u.name})
	}
	return out, nil
}

// visibleUses removes the uses that the caller may not know of.
func visibleUses(ctx context.Context, all []use) []use {
	if operation.CallerOf(ctx).May(operation.Compliance) {
		return all
	}
	return slices.DeleteFunc(all, use.confidential)
}

// roleWord is the inverse of roleOf.
func roleWord(role operation.Role) string {
	return cmp.Or(strings.ReplaceAll(string(role), " ", "-"), "none")
}

func (f *Feature) currentProperties(ctx context.Context, in *Properties) error {
	g, err := find(ctx, f.r.State(), in.Group)
	in.Role, in.CreateRooms, in.Rosters = roleWord(g.Role), operation.SwitchOf(g.CreatesRooms), operation.SwitchOf(g.Rostered)
	return err
}

func (f *Feature) create(ctx context.Context, in *groupsapi.NewGroup) (*groupsapi.GroupDetails, error) {
	r, name := f.r.State(), strings.TrimSpace(in.Name)
	if err := checkName(name); err != nil {
		return nil, operation.AtField("name", err)
	}
	if len(visible(ctx, state.Named(r, name))) > 0 {
		return nil, fault.New(fault.Conflict, "usergroup.create", "name", textExists.Text(name))
	}

	members, err := parseUsers(r, in.Users)
	if err != nil {
		return nil, err
	}

	id := state.LocalID(name)
	if _, err := f.update(ctx, state.Update{ID: id, Name: name, Put: state.Plain(members...)}); err != nil {
		return nil, err
	}
	return f.show(ctx, &groupsapi.GroupName{Group: id})
}

// looksLikeID reports whether a name is meant as the ID of a group, which no new group may take as its name.
func looksLikeID(name string) bool {
	return strings.HasPrefix(strings.TrimSpace(name), state.LocalID(""))
}
