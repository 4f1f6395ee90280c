package walls

import (
	"context"
	"slices"
	"strings"

	"muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/log"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("wall.list", operation.Compliance, "List the ethical walls and wall groups.", f.listWalls),
		operation.Editing(operation.New("wall.set", operation.Compliance, "Create or replace an ethical wall between two sets of groups or domains.", f.setWall, operation.Commits), f.currentWall),
		operation.New("wall.delete", operation.Compliance, "Delete an ethical wall. Presence across it is restored.", f.deleteWall, operation.Changes,
			operation.Destroys("This permanently deletes the ethical wall, so that its sides can communicate again.")),
		operation.New("wall.members", operation.Compliance, "List the members of a group that is used in ethical walls.", f.listMembers),
		operation.New("wall.add-members", operation.Compliance, "Add users to an ethical wall group, and create the group if it is new.", f.addMembers, operation.Commits),
		operation.New("wall.remove-members", operation.Compliance, "Remove users from an ethical wall group.", f.removeMembers, operation.Commits),
		operation.New("wall.delete-group", operation.Compliance, "Delete an ethical wall group that is not in use.", f.deleteGroup, operation.Commits,
			operation.Destroys("This permanently deletes the ethical wall group with its member list.")),
		operation.New("wall.check", operation.Compliance, "Show whether one JID can reach another, and which wall, block or privacy list prevents it.", f.check, operation.Sensitive),
		operation.New("wall.status", operation.Reader, "Check that no side of an ethical wall is empty or incomplete.", f.wallStatus),
	}
}

// WallInput is the input of wall.set.
type WallInput struct {
	Name   string   `json:"name" label:"Wall" arg:"" help:"Name of the wall."`
	SideA  []string `json:"side_a" label:"Side A" help:"Parties on one side: group:NAME (a wall group or any other user group), ldap:NAME or domain:NAME."`
	SideB  []string `json:"side_b" label:"Side B" help:"Parties on the other side of the ethical wall: group:NAME, ldap:NAME or domain:NAME."`
	Reason string   `json:"reason" label:"Reason" help:"Why the wall exists. Users do not see it."`
}

// WallInfo describes a wall.
type WallInfo struct {
	Name   string   `json:"name"`
	SideA  []string `json:"side_a"`
	SideB  []string `json:"side_b"`
	Reason string   `json:"reason"`
}

// GroupInfo describes a wall group.
type GroupInfo struct {
	Group   string `json:"group"`
	Members int    `json:"members"`
}

// WallList is the output of wall.list.
type WallList struct {
	Walls     []WallInfo     `json:"walls"`
	Groups    []GroupInfo    `json:"groups"`
	PeerWalls []PeerWallInfo `json:"peer_walls,omitempty"`
}

// WallName is the input and output of wall.delete.
type WallName struct {
	Name string `json:"name" label:"Wall" arg:"" help:"Name of the wall."`
	Peer string `json:"peer,omitempty" label:"Peer cluster" help:"Name of the removed peer cluster that defined the wall. Empty: this cluster."`
}

// GroupName names a wall group.
type GroupName struct {
	Group string `json:"group" label:"Group" arg:"" help:"Name of the ethical wall group."`
}

// Membership is a change of a wall group, and the output of wall.members.
type Membership struct {
	Group string   `json:"group" label:"Group" arg:"" audited:"" help:"Name of the ethical wall group."`
	Users []string `json:"users" label:"Users" arg:"" account:"any" also:"unknown,federated" help:"JIDs of local or federated users."`
}

// names returns parties as administrators write them, with the present names of their groups.
func names(r fsm.Reader, parties []state.Party) (all []string) {
	for _, p := range parties {
		if g, ok := groups.Get(r, p.ID); ok && !(p.AsGroup && (p.Name == g.ID || strings.EqualFold(p.Name, g.Name))) {
			p.Name = g.Name
		}
		all = append(all, p.String())
	}
	return all
}

func (f *Feature) describe(w state.Wall) WallInfo {
	return WallInfo{w.Name, names(f.r.State(), w.Sides[0]), names(f.r.State(), w.Sides[1]), w.Reason}
}

func (f *Feature) groupInfo(name string) *GroupInfo {
	g, _ := groups.Get(f.r.State(), groups.WallID(name))
	return &GroupInfo{name, g.Members}
}

func (f *Feature) listWalls(context.Context, *operation.None) (*WallList, error) {
	out := &WallList{Walls: []WallInfo{}, Groups: []GroupInfo{}, PeerWalls: f.listPeerWalls()}
	for _, w := range state.AllWalls(f.r.State()) {
		out.Walls = append(out.Walls, f.describe(w))
	}
	for _, g := range groups.All(f.r.State()) {
		if g.IsWallGroup() {
			out.Groups = append(out.Groups, GroupInfo{g.Name, g.Members})
		}
	}
	return out, nil
}

// propose writes a change of the walls, and puts it in force on this node before the operation returns.
func (f *Feature) propose(ctx context.Context, e *log.Entry) error {
	err := f.r.Propose(ctx, e)
	if err == nil {
		f.refreshWalls(f.r.State().Index())
	}
	return err
}

// parties resolves one entry of a side. A name stands for the wall group that has it, or else for all groups that do.
func (f *Feature) parties(ctx context.Context, text string) (all []state.Party, err error) {
	r := operation.Pending(ctx, f.r.State())
	kind, name, _ := strings.Cut(text, ":")
	switch kind, name = strings.ToLower(strings.TrimSpace(kind)), strings.TrimSpace(name); kind {
	case state.LocalGroup:
		if _, ok := groups.Get(r, groups.WallID(name)); ok {
			return []state.Party{{Kind: kind, Name: name}}, nil
		}
		for _, g := range groups.Named(r, name) {
			if g.IsWallGroup() {
				all = append(all, state.Party{Kind: kind, Name: g.Name})
			} else {
				all = append(all, state.Party{Kind: state.LDAPGroup, Name: name, ID: g.ID, AsGroup: true})
			}
		}
		if all == nil {
			return nil, fault.New(fault.NotFound, "wall.set", name, "there is no wall group "+name+"; create it with muster wall add-members, or choose a group from muster usergroup list")
		}
		return all, nil
	case state.Domain:
		if j, err := jid.Parse(name); err == nil && j.IsDomain() && !strings.Contains(name, "*") {
			return []state.Party{{Kind: kind, Name: j.Domain}}, nil
		}
	case state.LDAPGroup:
		for _, g := range groups.Named(r, name) {
			if !g.IsWallGroup() {
				all = append(all, state.Party{Kind: kind, Name: g.Name, ID: g.ID})
			}
		}
		if all == nil {
			return nil, fault.New(fault.NotFound, "wall.set", name, "the LDAP group "+name+" is not synchronized; see muster ldap groups")
		}
		return all, nil
	}
	return nil, fault.New(fault.BadRequest, "wall.set", text, text+" is not group:NAME, ldap:NAME or domain:NAME")
}

func (f *Feature) currentWall(_ context.Context, in *WallInput) error {
	w := f.describe(state.GetWall(f.r.State(), strings.TrimSpace(in.Name)))
	in.SideA, in.SideB, in.Reason = w.SideA, w.SideB, w.Reason
	return nil
}

func (f *Feature) setWall(ctx context.Context, in *WallInput) (*WallInfo, error) {
	w := state.Wall{Name: strings.TrimSpace(in.Name), Reason: in.Reason}
	for i, side := range [][]string{in.SideA, in.SideB} {
		renamed := f.keptParties(ctx, w.Name, i, side)
		for _, text := range side {
			if kept := renamed[partyKey(text)]; kept != nil {
				w.Sides[i] = append(w.Sides[i], kept...)
				continue
			}
			parties, err := f.parties(ctx, text)
			if err != nil {
				return nil, err
			}
			w.Sides[i] = append(w.Sides[i], parties...)
		}
		if len(side) == 0 {
			return nil, fault.New(fault.BadRequest, "wall.set", in.Name, "an ethical wall has two sides, and each side needs at least one group or domain")
		}
	}
	info := f.describe(w)
	return &info, f.propose(ctx, state.WallEntry(w))
}

func (f *Feature) deleteWall(ctx context.Context, in *WallName) (*WallName, error) {
	if peer := strings.TrimSpace(in.Peer); peer != "" {
		return in, f.deletePeerWall(ctx, peer, strings.TrimSpace(in.Name))
	}
	return in, f.propose(ctx, state.WallEntry(state.Wall{Name: strings.TrimSpace(in.Name)}))
}

func (f *Feature) listMembers(_ context.Context, in *GroupName) (*Membership, error) {
	r := f.r.State()
	g, ok := groups.Get(r, groups.WallID(in.Group))
	if others := groups.Named(r, in.Group); !ok && len(others) == 1 && wallsName(f.walls(), others[0].ID) {
		g, ok = others[0], true
	}
	if !ok {
		return nil, fault.New(fault.NotFound, "wall.members", in.Group, "there is no ethical wall group with this name")
	}
	return &Membership{in.Group, append([]string{}, groups.JIDs(r, g.ID)...)}, nil
}

func wallsName(w *walls, id string) bool { return w != nil && w.groups[id] }

func (f *Feature) changeMembers(ctx context.Context, in *Membership, add bool) (*GroupInfo, error) {
	var users []jid.JID
	for _, text := range in.Users {
		j, err := jid.Parse(strings.TrimSpace(text))
		if err != nil || j.Local == "" {
			return nil, fault.New(fault.BadRequest, "wall.group", text, text+" is not a user's JID, such as alice@example.com")
		}
		users = append(users, j.Bare())
	}
	group := strings.TrimSpace(in.Group)
	if err := checkNotShadowing(operation.Pending(ctx, f.r.State()), group); err != nil {
		return nil, err
	}
	e := state.GroupEntry(group, nil, users)
	if add {
		e = state.GroupEntry(group, users, nil)
	} else if err := f.checkRemoval(operation.Pending(ctx, f.r.State()), group, users); err != nil {
		return nil, err
	}
	err := f.propose(ctx, e)
	return f.groupInfo(group), err
}

// checkRemoval refuses an unknown group, and a local JID that is neither a user nor a member.
func (f *Feature) checkRemoval(r fsm.Reader, group string, users []jid.JID) error {
	id := groups.WallID(group)
	if _, exists := groups.Get(r, id); !exists {
		return fault.New(fault.NotFound, "wall.group", group, "there is no ethical wall group "+group)
	}

	for _, j := range users {
		if _, member := groups.MemberOf(r, id, j.String()); !member && f.r.IsLocal(j) && !f.r.IsUser(j) {
			return fault.New(fault.NotFound, "wall.group", j.String(), "there is no user "+j.String())
		}
	}
	return nil
}

// checkNotShadowing refuses a new wall group that group:NAME would then stand for, instead of the group that a wall has.
func checkNotShadowing(r fsm.Reader, name string) error {
	if _, exists := groups.Get(r, groups.WallID(name)); exists {
		return nil
	}
	for _, w := range state.AllWalls(r) {
		if slices.ContainsFunc(names(r, slices.Concat(w.Sides[0], w.Sides[1])), func(party string) bool {
			kind, used, _ := strings.Cut(party, ":")
			_, isWallGroup := groups.Get(r, groups.WallID(used))
			return kind == state.LocalGroup && strings.EqualFold(used, name) && !isWallGroup
		}) {
			return fault.New(fault.Conflict, "wall.group", name, name+" is a user group in the wall "+w.Name+", not a wall group: change it in its source or with muster usergroup, or choose another name")
		}
	}
	return nil
}

func (f *Feature) addMembers(ctx context.Context, in *Membership) (*GroupInfo, error) {
	return f.changeMembers(ctx, in, true)
}

func (f *Feature) removeMembers(ctx context.Context, in *Membership) (*GroupInfo, error) {
	return f.changeMembers(ctx, in, false)
}

func (f *Feature) deleteGroup(ctx context.Context, in *GroupName) (*GroupName, error) {
	return in, f.propose(ctx, state.DeleteGroupEntry(in.Group))
}

// WallStatus is the output of wall.status.
type WallStatus struct {
	operation.Sentence
	operation.Verdict
	Walls int `json:"walls"`

	Problems []Problem `json:"problems,omitempty"`
}

// Problem is a reason why a side of a wall may lack members.
type Problem struct {
	Wall    string `json:"wall"`
	Party   string `json:"party"`
	Problem string `json:"problem"`
}

var (
	textWallsComplete   = phrase.New("wall.complete", "Ethical walls in force: %d.")
	textWallsIncomplete = phrase.New("wall.incomplete", "Ethical wall sides without members, and groups that could not be read completely: %d. The alarm wall-incomplete names them.")
)

func (f *Feature) wallStatus(ctx context.Context, _ *operation.None) (*WallStatus, error) {
	w := f.walls()
	switch {
	case w == nil:
		return &WallStatus{Text: textWallsComplete.Text(0)}, nil
	case len(w.problems) > 0:
		out := &WallStatus{Text: textWallsIncomplete.Text(len(w.problems)), Failed: true, Walls: len(w.all)}
		if operation.CallerOf(ctx).May(operation.Compliance) {
			out.Problems = w.problems
		}
		return out, nil
	}
	return &WallStatus{Text: textWallsComplete.Text(len(w.all)), Walls: len(w.all)}, nil
}
