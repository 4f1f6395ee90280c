package groups

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

const maxLocalName = 256 // bytes

// Name is the input of usergroup.delete.
type Name struct {
	Group string `json:"group" label:"Group" arg:"" group:"" help:"Name or ID of the user group."`
}

// Users is the input of usergroup.add and usergroup.remove.
type Users struct {
	Group string   `json:"group" label:"Group" arg:"" group:"" help:"Name or ID of the user group."`
	Users []string `json:"users" label:"Users" arg:"" optional:"" account:"" also:"unknown" help:"JIDs of the users."`
}

// Properties is the input of usergroup.set.
type Properties struct {
	Group       string           `json:"group" label:"Group" arg:"" group:"" help:"Name or ID of the user group."`
	Role        string           `json:"role" label:"Role" enum:"none,reader,auditor,compliance,help-desk" help:"Administrative role of the members. A user's own role takes precedence."`
	CreateRooms operation.Switch `json:"create_rooms" label:"May create rooms" help:"Whether the members may create MUC rooms even if the setting rooms.create allows only administrators."`
	Rosters     operation.Switch `json:"rosters" label:"Members appear in each other's rosters" help:"Whether the members of a local group appear in each other's rosters."`
}

// Done is the result of a change.
type Done struct {
	operation.Sentence
}

// parseUsers normalizes JIDs. A name without a domain requires a cluster with one IM domain.
func parseUsers(r fsm.Reader, given []string) (names []string, err error) {
	for _, text := range given {
		text = operation.CompleteUser(text, config.Domains(r))
		who, err := jid.Parse(text)
		if err != nil || who.Local == "" || !who.IsBare() {
			return nil, fault.New(fault.BadRequest, "usergroup", text, jid.ExplainUser(text))
		}
		names = append(names, who.String())
	}
	return names, nil
}

// checkAccounts requires users of this cluster or of a peer.
func checkAccounts(r fsm.Reader, names []string) error {
	for _, name := range names {
		if !user.Exists(r, name) && user.RemoteTransport(r, jid.MustParse(name)) != user.PeerTransport {
			return fault.New(fault.NotFound, "usergroup", name, "no user "+name)
		}
	}
	return nil
}

func checkName(name string) error {
	unprintable := func(r rune) bool { return unicode.IsControl(r) || r == 0xfffe || r == 0xffff }
	if name == "" || len(name) > maxLocalName || !utf8.ValidString(name) || strings.ContainsFunc(name, unprintable) {
		return fault.New(fault.BadRequest, "usergroup", name, fmt.Sprintf("a group name must have 1 to %d bytes and no control characters", maxLocalName))
	}
	return nil
}

func errNotLocal(g state.Group) error {
	return fault.New(fault.NotAllowed, "usergroup", g.Name, textNotLocal.Text(g.Name, string(g.Source())))
}

func (f *Feature) update(ctx context.Context, u state.Update) (*Done, error) {
	for _, e := range split(u) {
		if err := f.r.Propose(ctx, e); err != nil {
			return nil, err
		}
	}
	g, _ := state.Get(f.r.State(), u.ID)
	if g.Oversized {
		return &Done{operation.Sentence{Text: textOversized.Text(g.Name, g.Members)}}, nil
	}
	return &Done{operation.Sentence{Text: textMembers.Text(g.Name, g.Members)}}, nil
}

func (f *Feature) add(ctx context.Context, in *Users) (*Done, error) {
	r := operation.Pending(ctx, f.r.State())
	g, err := find(ctx, r, in.Group)
	isNew := fault.Is(err, fault.NotFound) && !looksLikeID(in.Group)
	if isNew {
		g = state.Group{ID: state.LocalID(in.Group), Name: strings.TrimSpace(in.Group)}
		err = checkName(g.Name)
	}
	if err != nil {
		return nil, err
	} else if g.Source() != state.Local {
		return nil, errNotLocal(g)
	}
	names, err := parseUsers(r, in.Users)
	if err == nil {
		err = checkAccounts(r, names)
	}
	if err != nil {
		return nil, err
	}

	done, err := f.update(ctx, state.Update{ID: g.ID, Name: g.Name, Put: state.Plain(names...)})
	if err == nil && isNew {
		done.Text = textCreated.Text(done.Text)
	}
	return done, err
}

// remove takes only restricted members from a synchronized group.
func (f *Feature) remove(ctx context.Context, in *Users) (*Done, error) {
	r := operation.Pending(ctx, f.r.State())
	g, err := find(ctx, r, in.Group)
	if err != nil {
		return nil, err
	}
	names, err := parseUsers(r, in.Users)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, fault.New(fault.BadRequest, "usergroup", g.Name, "name the users to remove; muster usergroup members lists them")
	}
	for _, name := range names {
		switch m, ok := state.MemberOf(r, g.ID, name); {
		case !ok:
			return nil, fault.New(fault.NotFound, "usergroup", name, textNoMember.Text(name, g.Name))
		case g.Source() != state.Local && !m.Restricted:
			return nil, errNotLocal(g)
		}
	}
	return f.update(ctx, state.Update{ID: g.ID, Remove: names})
}

func choice(word operation.Switch) *bool {
	if word == "" {
		return nil
	}
	return new(word == "true")
}

func roleOf(word string) operation.Role {
	if word == "none" {
		return ""
	}
	return operation.Role(strings.ReplaceAll(word, "-", " "))
}

func (f *Feature) set(ctx context.Context, in *Properties) (*List, error) {
	r := operation.Pending(ctx, f.r.State())
	g, err := find(ctx, r, in.Group)
	if err != nil {
		return nil, err
	}
	u := state.Update{ID: g.ID, CreatesRooms: choice(in.CreateRooms), Rostered: choice(in.Rosters)}
	if in.Role != "" {
		u.Role = new(roleOf(in.Role))
	}
	switch {
	case u.Rostered != nil && g.Source() != state.Local:
		return nil, fault.New(fault.NotAllowed, "usergroup", g.Name, "this option applies only to local groups; rosters show the LDAP groups that match ldap.groups")
	case in.Rosters == operation.On && !g.Rostered && g.Members > state.MaxRosterMembers:
		return nil, fault.New(fault.TooLarge, "usergroup", g.Name, fmt.Sprintf("rosters show only groups of up to %d members", state.MaxRosterMembers))
	}
	if err := f.r.Propose(ctx, u.Entry()); err != nil {
		return nil, err
	}
	r = f.r.State()
	g, _ = state.Get(r, g.ID)
	return &List{[]Line{lineOf(ctx, r, g, f.usesOf(r, []state.Group{g})[g.ID])}}, nil
}

// checkUnused refuses to delete a group that something names. The group's own rights end with it.
func (f *Feature) checkUnused(r fsm.Reader, g state.Group) error {
	if used := f.usesOf(r, nil)[g.ID]; len(used) > 0 {
		return fault.New(fault.Conflict, "usergroup", g.Name, textInUse.Text(g.Name, describeUses(used)))
	}
	return nil
}

func (f *Feature) delete(ctx context.Context, in *Name) (*Done, error) {
	r := operation.Pending(ctx, f.r.State())
	g, err := find(ctx, r, in.Group)
	if err != nil {
		return nil, err
	} else if g.Source() != state.Local && !g.Gone {
		return nil, errNotLocal(g)
	} else if err := f.checkUnused(r, g); err != nil {
		return nil, err
	}
	if g.Role != "" { // in the same transaction, each member's lookup would pass the deleted rows of all others
		if err := f.r.Propose(ctx, state.Update{ID: g.ID, Role: new(operation.Role)}.Entry()); err != nil {
			return nil, err
		}
	}
	return &Done{operation.Sentence{Text: textDeleted.Text(g.Name)}}, f.r.Propose(ctx, state.Update{ID: g.ID, Delete: true}.Entry())
}

func without(all, others []string) []string {
	sorted := slices.Sorted(slices.Values(others))
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool {
		_, found := slices.BinarySearch(sorted, name)
		return found
	})
}
