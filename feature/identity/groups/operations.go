package groups

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/admin/groupsapi"
	"muster/internal/operation"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("usergroup.list", operation.Reader, "List the user groups with their source, size, uses and problems.", f.list),
		groupsapi.OpShow.Handle(f.show),
		groupsapi.OpCreate.Handle(f.create),
		operation.New("usergroup.members", operation.HelpDesk, "List the members of a user group, and the nested groups that lead to each.", f.members),
		operation.New("usergroup.of", operation.HelpDesk, "List a user's groups, and explain why the user is in each.", f.of),
		operation.New("usergroup.add", operation.Administrator, "Add users to a local user group, and create the group if it is new.", f.add, operation.Changes),
		operation.New("usergroup.remove", operation.Administrator, "Remove users from a local user group, or confirm that they have left a group that is synchronized from LDAP or CUCM.", f.remove, operation.Changes),
		operation.Editing(operation.New("usergroup.set", operation.Administrator, "Give a user group's members a role or the right to create MUC rooms, or show them in rosters.", f.set, operation.Commits, operation.Patches), f.currentProperties),
		operation.New("usergroup.delete", operation.Administrator, "Delete a user group that is not in use.", f.delete, operation.Changes,
			operation.Destroys("This permanently deletes the user group with its member list and rights. The users are retained.")),
		operation.New("roster.groups", operation.HelpDesk, "List the shared roster groups, or the members of one.", f.sharedGroups),
		operation.New("roster.group-add", operation.Administrator, "Add users to a local shared roster group, and create the group if necessary.", f.addToRoster, operation.Changes),
		operation.New("roster.group-remove", operation.Administrator, "Remove users from a local shared roster group.", f.removeFromRoster, operation.Changes),
		operation.New("roster.group-delete", operation.Administrator, "Delete a local shared roster group. Personal roster entries are retained.", f.deleteRoster, operation.Changes,
			operation.Destroys("This permanently deletes the shared roster group with its member list.")),
	}
}

// Query is the input of usergroup.list.
type Query struct {
	Search string `json:"search" label:"Search text" help:"List only groups whose name contains this text."`
}

// List is the output of usergroup.list.
type List struct {
	Groups []Line `json:"groups"`
}

// Line describes a group.
type Line struct {
	Group   string `json:"group"`
	Source  string `json:"source"`
	Members int    `json:"members"`
	Rosters string `json:"rosters"` // yes, no or "too large"
	UsedBy  string `json:"used_by"`
	Problem string `json:"problem"`
	ID      string `json:"id"`
}

// visible removes the wall groups, unless the caller may know of them.
func visible(ctx context.Context, all []state.Group) []state.Group {
	if operation.CallerOf(ctx).May(operation.Compliance) {
		return all
	}
	return slices.DeleteFunc(all, state.Group.IsWallGroup)
}

func find(ctx context.Context, r fsm.Reader, name string) (state.Group, error) {
	return state.One(name, visible(ctx, state.Named(r, name)))
}

const listedUses = 5

func describeUses(all []use) string {
	var texts []string
	for _, u := range all[:min(len(all), listedUses)] {
		texts = append(texts, u.String())
	}
	if len(all) > listedUses {
		texts = append(texts, "…")
	}
	return strings.Join(texts, ", ")
}

func lineOf(ctx context.Context, r fsm.Reader, g state.Group, all []use) Line {
	rosters := "no"
	if g.Oversized {
		rosters = "too large"
	} else if g.Rostered {
		rosters = "yes"
	}
	return Line{g.Name, string(g.Source()), g.Members, rosters, describeUses(visibleUses(ctx, all)), state.Problem(r, g), g.ID}
}

func (f *Feature) list(ctx context.Context, in *Query) (*List, error) {
	r, search := f.r.State(), strings.ToLower(strings.TrimSpace(in.Search))
	all := visible(ctx, state.All(r))
	out, used := &List{Groups: []Line{}}, f.usesOf(r, all)
	for _, g := range all {
		if strings.Contains(strings.ToLower(g.Name), search) {
			out.Groups = append(out.Groups, lineOf(ctx, r, g, used[g.ID]))
		}
	}
	slices.SortStableFunc(out.Groups, func(a, b Line) int { return cmp.Compare(strings.ToLower(a.Group), strings.ToLower(b.Group)) })
	return out, nil
}

// MemberQuery is the input of usergroup.members.
type MemberQuery struct {
	Group  string `json:"group" label:"Group" arg:"" group:"" help:"Name or ID of the user group."`
	After  string `json:"after" label:"Start after this JID" help:"Start the list after this JID, to get the next page."`
	Limit  int    `json:"limit" label:"Maximum number of results" help:"Maximum number of members (default: 1000)."`
	Search string `json:"search" label:"Search text" help:"List only members whose JID, name or email address contains these words."`
}

// Memberships is the output of usergroup.members and usergroup.of.
type Memberships struct {
	Members []Membership `json:"members"`
	Next    string       `json:"next,omitempty"` // the value of After for the next page
}

// Membership explains why a user is in a group.
type Membership struct {
	User   string `json:"user"`
	Group  string `json:"group"`
	Source string `json:"source"`
	Path   string `json:"path"`
	Status string `json:"status"`
}

func membershipOf(r fsm.Reader, g state.Group, m state.Member) Membership {
	return Membership{m.JID, g.Name, string(g.Source()), state.Path(g, m), state.Status(r, m)}
}

const defaultMembers = 1000

func (f *Feature) members(ctx context.Context, in *MemberQuery) (*Memberships, error) {
	r := f.r.State()
	g, err := find(ctx, r, in.Group)
	if err != nil {
		return nil, err
	}
	out, limit := &Memberships{Members: []Membership{}}, cmp.Or(max(in.Limit, 0), defaultMembers)
	eachMatchingMember(r, g, in, func(m state.Member) bool {
		if len(out.Members) == limit {
			out.Next = out.Members[limit-1].User
			return false
		}
		out.Members = append(out.Members, membershipOf(r, g, m))
		return true
	})
	return out, nil
}

// eachMatchingMember decodes only the members that a search finds, since it may have to look at all users.
func eachMatchingMember(r fsm.Reader, g state.Group, in *MemberQuery, fn func(state.Member) bool) {
	if in.Search == "" {
		state.EachMember(r, g.ID, in.After, fn)
		return
	}

	accounts := fsm.ReadAhead(r)
	for _, name := range state.JIDs(r, g.ID) {
		if name <= in.After {
			continue
		}
		if u := user.GetListing(accounts, name); !operation.Matches(in.Search, name, u.DisplayName, u.Email) {
			continue
		}
		if m, ok := state.MemberOf(r, g.ID, name); ok && !fn(m) {
			return
		}
	}
}

// UserQuery is the input of usergroup.of.
type UserQuery struct {
	User  string `json:"user" label:"User" arg:"" account:"" also:"unknown" help:"JID of the user."`
	Group string `json:"group" label:"Group" arg:"" optional:"" group:"" help:"Name or ID of one user group to explain."`
}

func (f *Feature) of(ctx context.Context, in *UserQuery) (*Memberships, error) {
	r := f.r.State()
	names, err := parseUsers(r, []string{in.User})
	if err != nil {
		return nil, err
	}
	all := visible(ctx, state.All(r))
	if in.Group != "" {
		if all = visible(ctx, state.Named(r, in.Group)); len(all) == 0 {
			_, err := state.One(in.Group, nil)
			return nil, err
		}
	}
	out := &Memberships{Members: []Membership{}}
	for _, g := range all {
		if m, ok := state.MemberOf(r, g.ID, names[0]); ok {
			out.Members = append(out.Members, membershipOf(r, g, m))
		} else if in.Group != "" {
			out.Members = append(out.Members, Membership{User: names[0], Group: g.Name, Source: string(g.Source()), Status: "not a member"})
		}
	}
	if len(out.Members) == 0 {
		return out, checkAccounts(r, names)
	}
	return out, nil
}
