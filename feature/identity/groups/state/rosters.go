package state

import (
	"cmp"
	"slices"

	"muster/feature/identity/groups/state/groupspb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
)

// The members of a rostered group appear in each other's rosters. The tables of this file are that view of the groups,
// which project maintains. Below Since, they are the groups themselves.

// Limits of the roster view.
const (
	MaxRosterMembers = 1000 // of a group, because each member sees all others
	MaxRosterGroups  = 64   // of a user
)

// Tables of the roster view.
var (
	Rosters   = fsm.NewTable[string, *groupspb.RosterRow]("directory.groups", fsm.Naming(fsm.WithAccount, fsm.Internal)) // by group ID
	people    = fsm.NewTable[string, *groupspb.PersonRow]("directory.people", fsm.ByKey(1, fsm.WithAccount, fsm.Internal))
	Revisions = fsm.NewTable[string, []byte]("directory.head", fsm.Impersonal)
)

var (
	encodedRosters = Rosters.As[string, []byte]()
	head           = Revisions.As[string, *groupspb.Head]() // at headKey; feature/identity/directory/state has another row
)

const headKey = "last"

// Roster is a group as rosters show it.
type Roster struct {
	ID, Name string
	Members  []string // local users, sorted
	Revision uint64
}

// Has reports whether somebody is a member.
func (g *Roster) Has(address string) bool {
	_, ok := slices.BinarySearch(g.Members, address)
	return ok
}

// EachRoster calls fn for each group in rosters, in order of id, until it returns false.
func EachRoster(r fsm.Reader, fn func(Roster) bool) {
	for id, row := range Rosters.All(r) {
		if !fn(decode(id, row)) {
			return
		}
	}
}

// RosterOf returns a group as rosters show it.
func RosterOf(r fsm.Reader, id string) (Roster, bool) {
	row, ok := Rosters.Get(r, id)
	if !ok {
		return Roster{}, false
	}
	return decode(id, row), true
}

func decode(id string, row *groupspb.RosterRow) Roster {
	return Roster{id, row.Name, row.Members, row.Revision}
}

// RostersOf returns the groups in a user's roster. It is quick if there are none.
func RostersOf(r fsm.Reader, who jid.JID) []Roster {
	var all []Roster
	for _, m := range people.Value(r, who.Bare().String()).Groups {
		if g, ok := RosterOf(r, m.Id); ok {
			all = append(all, g)
		}
	}
	return all
}

// Shared returns the names of the groups that two people are in, in order and each once. It is quick if there are none.
func Shared(r fsm.Reader, a, b jid.JID) []string { return shared(r, a, b, "") }

// SharedBeside is Shared without the group that changed.
func SharedBeside(r fsm.Reader, ch *Change, a, b jid.JID) []string {
	return shared(r, a, b, cmp.Or(ch.After.ID, ch.Before.ID))
}

func shared(r fsm.Reader, a, b jid.JID, but string) (names []string) {
	first := people.Value(r, a.Bare().String())
	if len(first.Groups) == 0 || a.Bare() == b.Bare() {
		return nil
	}
	second := people.Value(r, b.Bare().String())
	for _, m := range second.Groups {
		if m.Id != but && slices.ContainsFunc(first.Groups, func(o *groupspb.Membership) bool { return o.Id == m.Id }) {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Revision returns that of the last change of what somebody has from groups; 0 if there never was anything.
func Revision(r fsm.Reader, who jid.JID) uint64 {
	row := people.Value(r, who.Bare().String())
	last := row.Revision
	for _, m := range row.Groups {
		last = max(last, revisionOf(encodedRosters.Value(r, m.Id)))
	}
	return last
}

// replace writes a group, and what its people know of it. Nothing is written if nothing changes.
func replace(tx *fsm.Tx, old, next *Roster) {
	if old.Name == next.Name && slices.Equal(old.Members, next.Members) || len(old.Members)+len(next.Members) == 0 {
		return
	}
	revision := rise(tx)
	for _, who := range old.Members {
		if !next.Has(who) {
			note(tx, who, next, false, revision)
		}
	}
	for _, who := range next.Members {
		if !old.Has(who) || old.Name != next.Name {
			note(tx, who, next, true, revision)
		}
	}
	if len(next.Members) == 0 {
		Rosters.Delete(tx, next.ID)
		return
	}
	Rosters.Put(tx, next.ID, &groupspb.RosterRow{Name: next.Name, Members: next.Members, Revision: revision})
}

// note changes a person's row.
func note(tx *fsm.Tx, who string, g *Roster, member bool, revision uint64) {
	row := people.Value(tx, who)
	row.Groups = slices.DeleteFunc(row.Groups, func(m *groupspb.Membership) bool { return m.Id == g.ID })
	if member {
		at, _ := slices.BinarySearchFunc(row.Groups, g.ID, func(m *groupspb.Membership, id string) int {
			switch {
			case m.Id < id:
				return -1
			case m.Id > id:
				return 1
			}
			return 0
		})
		row.Groups = slices.Insert(row.Groups, at, &groupspb.Membership{Id: g.ID, Name: g.Name})
	}
	row.Revision = revision
	people.Put(tx, who, row)
}

func rise(tx *fsm.Tx) uint64 {
	row := head.Value(tx, headKey)
	row.Revision = max(tx.Index(), row.Revision+1) // a record may hold several changes
	head.Put(tx, headKey, row)
	return row.Revision
}

// leaveRosters removes a user from the roster view.
func leaveRosters(tx *fsm.Tx, name string) error {
	for _, m := range people.Value(tx, name).Groups {
		if g, ok := RosterOf(tx, m.Id); ok {
			next := g
			next.Members = slices.DeleteFunc(slices.Clone(g.Members), func(who string) bool { return who == name })
			replace(tx, &g, &next)
		}
	}
	people.Delete(tx, name)
	return nil
}

// renameInRosters replaces a user's JID in the roster view.
func renameInRosters(tx *fsm.Tx, from, to string) {
	for _, g := range RostersOf(tx, jid.MustParse(from)) {
		next := g
		next.Members = append(slices.DeleteFunc(slices.Clone(g.Members), func(who string) bool { return who == from }), to)
		slices.Sort(next.Members)
		replace(tx, &g, &next)
	}
}

// project updates a group's roster view. One that outgrows MaxRosterMembers shows only its direct members. If those
// are too many as well, it keeps the users who were shown, and gains nobody.
func project(tx *fsm.Tx, id string, row *groupspb.GroupRow) {
	old, _ := RosterOf(tx, id)
	next := Roster{ID: id, Name: row.Name}
	collect := func(nested bool) (all []string) {
		EachMember(tx, id, "", func(m Member) bool {
			if (nested || len(m.Path) == 0 && !m.Primary) && ShowsInRosters(tx, m) {
				all = append(all, m.JID)
			}
			return len(all) <= MaxRosterMembers
		})
		return all
	}
	if row.Rostered {
		if next.Members = collect(true); len(next.Members) > MaxRosterMembers {
			next.Members = collect(false)
		}
	}
	if row.Oversized = len(next.Members) > MaxRosterMembers; row.Oversized {
		next.Members = stillShown(tx, id, old.Members)
	}
	next.Members = slices.DeleteFunc(next.Members, func(who string) bool { return !old.Has(who) && InMaxRosters(tx, who) })
	replace(tx, &old, &next)
	projectView(tx, id, row)
}

// ShowsInRosters reports whether a member is a local user who may appear in rosters.
func ShowsInRosters(r fsm.Reader, m Member) bool {
	return !m.Restricted && !m.Disabled && user.Exists(r, m.JID)
}

// stillShown returns those of some users who are members of a group and may appear in rosters.
func stillShown(r fsm.Reader, id string, users []string) []string {
	return slices.DeleteFunc(slices.Clone(users), func(who string) bool {
		m, ok := MemberOf(r, id, who)
		return !ok || !ShowsInRosters(r, m)
	})
}

// InMaxRosters reports whether a user's roster can show no further group.
func InMaxRosters(r fsm.Reader, name string) bool {
	return len(people.Value(r, name).Groups) >= MaxRosterGroups
}
