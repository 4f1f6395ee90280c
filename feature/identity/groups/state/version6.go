package state

import (
	"slices"
	"strings"

	"muster/feature/identity/groups/state/groupspb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// Below Since, a group is either a row of the roster view or a wall group. This file reads, changes and migrates those.

// Tables of wall groups below Since. They belong to the module of feature/contacts/blocking/state.
var (
	WallGroups  = fsm.NewTable[string, fsm.None]("blocking.wall-groups", fsm.Impersonal).Since(5)
	WallMembers = fsm.NewTable[MemberKey, fsm.None]("blocking.wall-members", fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(5) // by the group's name
)

func earlierGroup(r fsm.Reader, id string) (Group, bool) {
	if name, ok := strings.CutPrefix(id, wallPrefix); ok {
		return Group{ID: id, Name: name, Members: len(earlierMembers(r, id))}, WallGroups.Has(r, name)
	}
	g, ok := RosterOf(r, id)
	return Group{ID: id, Name: g.Name, Members: len(g.Members), Rostered: ok}, ok
}

func earlierGroups(r fsm.Reader) (all []Group) {
	EachRoster(r, func(g Roster) bool {
		all = append(all, Group{ID: g.ID, Name: g.Name, Members: len(g.Members), Rostered: true})
		return true
	})
	for name := range WallGroups.Keys(r) {
		g, _ := earlierGroup(r, WallID(name))
		all = append(all, g)
	}
	return all
}

func earlierMembers(r fsm.Reader, id string) (all []string) {
	name, ok := strings.CutPrefix(id, wallPrefix)
	if !ok {
		g, _ := RosterOf(r, id)
		return g.Members
	}
	for key := range WallMembers.Keys(r, name) {
		all = append(all, key.JID)
	}
	return all
}

// migrate moves the groups to the tables of Since. The roster view stays as it is.
func migrate(tx *fsm.Tx, from log.ClusterVersion) {
	if from >= Since || !Unified(tx) {
		return
	}
	for _, g := range earlierGroups(tx) {
		row := &groupspb.GroupRow{Name: g.Name, Rostered: g.Rostered, Created: tx.Index()}
		for _, m := range Plain(earlierMembers(tx, g.ID)...) {
			putMember(tx, g.ID, row, m)
		}
		save(tx, g.ID, row)
	}
	WallGroups.DeleteAll(tx)
	WallMembers.DeleteAll(tx)
}

// RosterEntry names a rostered group and changes its members, at any cluster version. A group without members is
// deleted. Below Since, a user who is in MaxRosterGroups groups does not join. Faults: BadRequest, TooLarge.
func RosterEntry(id, name string, joined, left []string) *log.Entry {
	return log.New(log.DirectoryGroup, &groupspb.RosterUpdate{Id: fsm.Text(id), Name: fsm.Text(name), Joined: joined, Left: left})
}

func updateRoster(tx *fsm.Tx, body *groupspb.RosterUpdate) error {
	if body.Id == "" || body.Name == "" || len(body.Id) > MaxName || len(body.Name) > MaxName {
		return fault.New(fault.BadRequest, "directory.group", body.Id, "the group's name is empty or too long")
	}
	if Unified(tx) {
		err := Update{ID: body.Id, Name: body.Name, Rostered: new(true), Put: Plain(body.Joined...), Remove: body.Left}.Apply(tx)
		if g, _ := Get(tx, body.Id); err != nil || g.Members > 0 {
			return err
		}
		return Update{ID: body.Id, Delete: true}.Apply(tx)
	}
	g, _ := RosterOf(tx, body.Id)
	next := Roster{ID: body.Id, Name: body.Name, Members: slices.Clone(g.Members)}
	for _, who := range body.Left {
		if at, ok := slices.BinarySearch(next.Members, who); ok {
			next.Members = slices.Delete(next.Members, at, at+1)
		}
	}
	for _, who := range body.Joined {
		at, ok := slices.BinarySearch(next.Members, who)
		if !ok && user.Exists(tx, who) && !InMaxRosters(tx, who) {
			next.Members = slices.Insert(next.Members, at, who)
		}
	}
	if len(next.Members) > MaxRosterMembers {
		return fault.New(fault.TooLarge, "directory.group", body.Id, "the group has too many members")
	}
	replace(tx, &g, &next)
	return nil
}
