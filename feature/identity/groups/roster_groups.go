package groups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/operation"
)

// The roster.* operations manage the local groups that are rostered.

// GroupQuery is the input of roster.groups.
type GroupQuery struct {
	Group string `json:"group" label:"Group" arg:"" optional:"" help:"Name of a group whose members to list."`
}

// SharedGroups is the output of roster.groups.
type SharedGroups struct {
	Groups []SharedGroup `json:"groups"`
}

// SharedGroup is a group whose members are in each other's rosters.
type SharedGroup struct {
	Group   string   `json:"group"`
	Source  string   `json:"source"` // "local" or "LDAP"
	Members int      `json:"members"`
	Users   []string `json:"users,omitempty"`
}

// GroupName is the input of roster.group-delete.
type GroupName struct {
	Group string `json:"group" label:"Group" arg:"" help:"Name of the shared roster group."`
}

// NewMembers is the input of roster.group-add.
type NewMembers struct {
	Group   string   `json:"group" label:"Group" arg:"" audited:"" help:"Name of the shared roster group."`
	Users   []string `json:"users" label:"Users" arg:"" account:"" also:"unknown" help:"JIDs of the users."`
	Replace bool     `json:"replace" label:"Remove all other members" help:"Replace the group's members with the listed users."`
}

// GroupMembers is the input of roster.group-remove.
type GroupMembers struct {
	Group string   `json:"group" label:"Group" arg:"" audited:"" help:"Name of the shared roster group."`
	Users []string `json:"users" label:"Users" arg:"" account:"" also:"unknown" help:"JIDs of the users."`
}

func (f *Feature) sharedGroups(_ context.Context, in *GroupQuery) (*SharedGroups, error) {
	out := &SharedGroups{Groups: []SharedGroup{}}
	state.EachRoster(f.r.State(), func(g state.Roster) bool {
		one := SharedGroup{Group: g.Name, Source: string(state.Group{ID: g.ID}.Source()), Members: len(g.Members)}
		if in.Group != "" {
			one.Users = g.Members
		}
		if in.Group == "" || strings.EqualFold(g.Name, strings.TrimSpace(in.Group)) {
			out.Groups = append(out.Groups, one)
		}
		return true
	})
	if in.Group != "" && len(out.Groups) == 0 {
		return nil, errNoRoster(in.Group)
	}
	slices.SortStableFunc(out.Groups, func(a, b SharedGroup) int { return cmp.Compare(a.Group, b.Group) })
	return out, nil
}

func errNoRoster(name string) error {
	return fault.New(fault.NotFound, "roster.group", name, textRosterUnknown.Text(name))
}

func (f *Feature) addToRoster(ctx context.Context, in *NewMembers) (*Done, error) {
	r := operation.Pending(ctx, f.r.State())
	users, err := parseUsers(r, in.Users)
	if err != nil {
		return nil, err
	}
	g, exists := state.Get(r, state.LocalID(in.Group))
	g.ID, g.Name = state.LocalID(in.Group), cmp.Or(g.Name, strings.TrimSpace(in.Group))
	users = slices.Compact(slices.Sorted(slices.Values(users)))
	members := state.JIDs(r, g.ID)
	var left []string
	if in.Replace {
		left = without(members, users)
	}
	if err := checkRoster(r, g, exists, without(users, members), len(members)-len(left)); err != nil {
		return nil, err
	}
	if in.Replace { // a list of all members does not confirm the restricted ones
		users = without(users, members)
	}
	return f.changeRoster(ctx, g, slices.DeleteFunc(users, func(name string) bool { return state.Grants(r, g.ID, name) }), left)
}

// checkRoster validates the users who join a group in which so many others stay.
func checkRoster(r fsm.Reader, g state.Group, exists bool, joined []string, staying int) error {
	refuse := func(code fault.Code, format string, args ...any) error {
		return fault.New(code, "roster.group", g.Name, fmt.Sprintf(format, args...))
	}
	switch {
	case len(joined)+staying > state.MaxRosterMembers:
		return refuse(fault.TooLarge, "a shared roster group is limited to %d members: split the group", state.MaxRosterMembers)
	case !exists && slices.ContainsFunc(state.Named(r, g.Name), func(other state.Group) bool { return other.Rostered }):
		return refuse(fault.Conflict, "%s is an LDAP group: change it in LDAP, or choose another name", g.Name)
	case exists && !g.Rostered:
		return refuse(fault.Conflict, "%s is a user group that rosters do not show: use muster usergroup add, or muster usergroup set --rosters true", g.Name)
	}
	if i := slices.IndexFunc(joined, func(name string) bool { return state.InMaxRosters(r, name) }); i >= 0 {
		return refuse(fault.TooLarge, "%s has reached the limit of %d shared roster groups", joined[i], state.MaxRosterGroups)
	}
	return cmp.Or(checkName(g.Name), checkAccounts(r, joined))
}

func (f *Feature) removeFromRoster(ctx context.Context, in *GroupMembers) (*Done, error) {
	r := operation.Pending(ctx, f.r.State())
	users, err := parseUsers(r, in.Users)
	if err != nil {
		return nil, err
	}
	g, _ := state.Get(r, state.LocalID(in.Group))
	if !g.Rostered {
		return nil, errNoRoster(in.Group)
	}
	if strangers := without(users, state.JIDs(r, g.ID)); len(strangers) > 0 {
		return nil, fault.New(fault.NotFound, "roster.group", strangers[0], textRosterNoMember.Text(strangers[0], g.Name))
	}
	return f.changeRoster(ctx, g, nil, users)
}

func (f *Feature) deleteRoster(ctx context.Context, in *GroupName) (*Done, error) {
	r := operation.Pending(ctx, f.r.State())
	g, _ := state.Get(r, state.LocalID(in.Group))
	if !g.Rostered {
		return nil, errNoRoster(in.Group)
	}
	return f.changeRoster(ctx, g, nil, state.JIDs(r, g.ID))
}

// changeRoster deletes a group with its last member.
func (f *Feature) changeRoster(ctx context.Context, g state.Group, joined, left []string) (*Done, error) {
	r := operation.Pending(ctx, f.r.State())
	emptied := len(joined)+len(without(state.JIDs(r, g.ID), left)) == 0
	if emptied {
		if err := f.checkRosterUnused(r, g); err != nil {
			return nil, err
		}
	}
	if len(joined)+len(left) > 0 || emptied && g.Rostered {
		if err := f.r.Propose(ctx, state.RosterEntry(g.ID, g.Name, joined, left)); err != nil {
			return nil, err
		}
	}
	if g, ok := state.Get(f.r.State(), g.ID); ok {
		return &Done{operation.Sentence{Text: textRosterMembers.Text(g.Name, g.Members)}}, nil
	}
	return &Done{operation.Sentence{Text: textRosterDeleted.Text(g.Name)}}, nil
}

func (f *Feature) checkRosterUnused(r fsm.Reader, g state.Group) error {
	switch used := f.usesOf(r, nil)[g.ID]; {
	case len(used) > 0 && used[0].kind == byWall:
		return fault.New(fault.Conflict, "roster.group", g.Name, textRosterInWall.Text(g.Name, used[0].name))
	case len(used) > 0 && used[0].kind == byRule:
		return fault.New(fault.Conflict, "roster.group", g.Name, textRosterInRule.Text(g.Name))
	}
	return f.checkUnused(r, g)
}
