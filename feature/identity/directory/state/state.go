// Package state stores shared roster groups, from LDAP or local. Members of a group appear in each other's rosters.
//
// Callers: the directory feature proposes the groups that it reads from LDAP; rosters merge them with the owner's own
// contacts.
//
// Invariants: only existing users are members; a user's row lists a group exactly if that group lists the user; each
// change has a unique, increasing revision.
package state

import (
	"cmp"
	"slices"

	"muster/feature/identity/directory/state/directorypb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Limits of groups.
const (
	MaxMembers = 1000 // of a group: each of them sees all others
	MaxGroups  = 64   // that somebody is in, as of a contact in a client
	MaxName    = 1000 // bytes of a group's name, and of its id
)

// Tables of this module.
var (
	Groups = fsm.NewTable("directory.groups") // id → group
	people = fsm.NewTable("directory.people") // user → the groups that the user is in
	head   = fsm.NewTable("directory.head")   // the last revision, and the counts of the bulk-deletion guard
)

var headKey = []byte("last")

// Module returns the module of groups.
func Module() fsm.Module {
	return fsm.Module{
		Name:         "feature/identity/directory/state",
		Tables:       []*fsm.Table{Groups, people, head},
		Handlers:     map[log.Kind]fsm.Handler{log.DirectoryGroup: change, log.DirectoryLosses: recordLosses},
		UserDeleted:  forget,
		UserRenamed:  renameUser,
		UserRetained: retainUser,
		UserRestored: restoreUser,
	}
}

// Group is one of the company's.
type Group struct {
	ID       string // as the directory has it, stable
	Name     string
	Members  []string // addresses, in order
	Revision uint64
}

// Has reports whether somebody is a member.
func (g *Group) Has(address string) bool {
	_, ok := slices.BinarySearch(g.Members, address)
	return ok
}

// ChangeEntry names a group and changes who is in it. One without members is forgotten. Who is no user, and who is in too many groups, does not join.
func ChangeEntry(id, name string, joined, left []string) *log.Entry {
	return log.New(log.DirectoryGroup, &directorypb.Change{Id: fsm.Text(id), Name: fsm.Text(name), Joined: joined, Left: left})
}

// Scan calls fn for each group, in order of id, until it returns false.
func Scan(r fsm.Reader, fn func(Group) bool) {
	r.Scan(Groups, nil, nil, func(k, v []byte) bool { return fn(decode(k, v)) })
}

// Get returns a group.
func Get(r fsm.Reader, id string) (Group, bool) {
	v, ok := r.Get(Groups, []byte(id))
	if !ok {
		return Group{}, false
	}
	return decode([]byte(id), v), true
}

func decode(k, v []byte) Group {
	var row directorypb.GroupRow
	fsm.Decode(Groups, v, &row)
	return Group{ID: string(k), Name: row.Name, Members: row.Members, Revision: row.Revision}
}

// Of returns the groups that somebody is in. It is quick if there are none.
func Of(r fsm.Reader, who jid.JID) []Group {
	var all []Group
	for _, m := range load(r, who.Bare().String()).Groups {
		if g, ok := Get(r, m.Id); ok {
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
	first := load(r, a.Bare().String())
	if len(first.Groups) == 0 || a.Bare() == b.Bare() {
		return nil
	}
	second := load(r, b.Bare().String())
	for _, m := range second.Groups {
		if m.Id != but && slices.ContainsFunc(first.Groups, func(o *directorypb.Membership) bool { return o.Id == m.Id }) {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Revision returns that of the last change of what somebody has from groups; 0 if there never was anything.
func Revision(r fsm.Reader, who jid.JID) uint64 {
	row := load(r, who.Bare().String())
	last := row.Revision
	for _, m := range row.Groups {
		if g, ok := Get(r, m.Id); ok {
			last = max(last, g.Revision)
		}
	}
	return last
}

func load(r fsm.Reader, address string) *directorypb.PersonRow {
	var row directorypb.PersonRow
	fsm.Load(r, people, []byte(address), &row)
	return &row
}

func change(tx *fsm.Tx, e *log.Entry) error {
	var body directorypb.Change
	if err := e.Unmarshal(&body); err != nil {
		return err
	}
	if body.Id == "" || body.Name == "" || len(body.Id) > MaxName || len(body.Name) > MaxName {
		return fault.New(fault.BadRequest, "directory.group", body.Id, "the group's name is empty or too long")
	}
	g, _ := Get(tx, body.Id)
	next := Group{ID: body.Id, Name: body.Name, Members: slices.Clone(g.Members)}
	for _, who := range body.Left {
		if at, ok := slices.BinarySearch(next.Members, who); ok {
			next.Members = slices.Delete(next.Members, at, at+1)
		}
	}
	for _, who := range body.Joined {
		at, ok := slices.BinarySearch(next.Members, who)
		if !ok && user.Exists(tx, who) && len(load(tx, who).Groups) < MaxGroups {
			next.Members = slices.Insert(next.Members, at, who)
		}
	}
	if len(next.Members) > MaxMembers {
		return fault.New(fault.TooLarge, "directory.group", body.Id, "the group has too many members")
	}
	replace(tx, &g, &next)
	return nil
}

// replace writes a group, and what its people know of it. Nothing is written if nothing changes.
func replace(tx *fsm.Tx, old, next *Group) {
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
		tx.Delete(Groups, []byte(next.ID))
		return
	}
	tx.Save(Groups, []byte(next.ID), &directorypb.GroupRow{Name: next.Name, Members: next.Members, Revision: revision})
}

// note changes a person's row.
func note(tx *fsm.Tx, who string, g *Group, member bool, revision uint64) {
	row := load(tx, who)
	row.Groups = slices.DeleteFunc(row.Groups, func(m *directorypb.Membership) bool { return m.Id == g.ID })
	if member {
		at, _ := slices.BinarySearchFunc(row.Groups, g.ID, func(m *directorypb.Membership, id string) int {
			switch {
			case m.Id < id:
				return -1
			case m.Id > id:
				return 1
			}
			return 0
		})
		row.Groups = slices.Insert(row.Groups, at, &directorypb.Membership{Id: g.ID, Name: g.Name})
	}
	row.Revision = revision
	tx.Save(people, []byte(who), row)
}

func rise(tx *fsm.Tx) uint64 {
	var row directorypb.Head
	fsm.Load(tx, head, headKey, &row)
	row.Revision = max(tx.Index(), row.Revision+1) // a record may hold several changes
	tx.Save(head, headKey, &row)
	return row.Revision
}

// forget takes a user out of all groups.
func forget(tx *fsm.Tx, name string) error {
	for _, m := range load(tx, name).Groups {
		if g, ok := Get(tx, m.Id); ok {
			next := g
			next.Members = slices.DeleteFunc(slices.Clone(g.Members), func(who string) bool { return who == name })
			replace(tx, &g, &next)
		}
	}
	tx.Delete(people, []byte(name))
	return nil
}

const keptGroups = "groups" // ID → name

func retainUser(tx *fsm.Tx, name, alias string) error {
	for _, g := range Of(tx, jid.MustParse(name)) {
		user.Keep(tx, alias, keptGroups, g.ID, []byte(g.Name))
	}
	return nil
}

// restoreUser may exceed MaxMembers, and recreates a group that has lost its last member, because a group can be the
// side of an ethical wall.
func restoreUser(tx *fsm.Tx, alias, name string) error {
	for _, k := range user.TakeKept(tx, alias, keptGroups) {
		g, _ := Get(tx, k.Key)
		next := Group{ID: k.Key, Name: cmp.Or(g.Name, string(k.Value)), Members: append(slices.Clone(g.Members), name)}
		slices.Sort(next.Members)
		replace(tx, &g, &next)
	}
	return nil
}
