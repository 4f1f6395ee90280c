// Package state stores user groups: sets of accounts from an administrator, LDAP or CUCM (docs/adr/0019-user-groups.md).
//
// Callers: the groups feature proposes. Walls, retention rules, legal holds, rooms and rosters read.
//
// Invariants: members and memberships have the same rows; a member who is not restricted is a local, peer or federated
// user; the roster view, legal holds and roles change in the transaction that changes the members.
package state

import (
	"strings"

	"muster/feature/identity/groups/state/groupspb"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/operation"
	"muster/log"
)

// Since is the cluster version from which all groups are in the tables of this file.
const Since log.ClusterVersion = 7

// MaxName is the size limit of a group's name and of its ID, in bytes.
const MaxName = 1000

// Tables of this module.
var (
	Groups      = fsm.NewTable[string, *groupspb.GroupRow]("groups.groups", fsm.Naming(fsm.WithAccount, fsm.Confidential)).Since(Since) // by ID; a row changes with each member
	Members     = fsm.NewTable[MemberKey, *groupspb.Member]("groups.members", fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(Since)
	memberships = fsm.NewTable[membershipKey, fsm.None]("groups.memberships", fsm.ByKey(1, fsm.WithAccount, fsm.Shown)).Since(Since)
	Sources     = fsm.NewTable[string, string]("groups.sources", fsm.Impersonal).Since(Since) // source → why its synchronization fails
)

// MemberKey names a member or a follower of a group.
type MemberKey struct{ Group, JID string }

type membershipKey struct{ JID, Group string }

// Module returns the module of groups.
func Module() fsm.Module {
	return fsm.Module{
		Name:           "feature/identity/groups/state",
		Tables:         []fsm.AnyTable{Groups, Members, memberships, Sources, Rosters, people, Revisions, formerGroups, periods, Followed, Followers, followLinks},
		Handlers:       map[log.Kind]fsm.Handler{log.UserGroupUpdate: fsm.Handle(update), log.UserGroupSource: fsm.Handle(setSource), log.DirectoryGroup: fsm.Handle(updateRoster)},
		UserCreated:    createUser,
		UserDeleting:   recordFormerGroups,
		UserDeleted:    deleteUser,
		UserDeparted:   departUser,
		UserRenamed:    renameUser,
		UserRetained:   retainUser,
		UserRestored:   restoreUser,
		ContactRenamed: fsm.ForContacts(moveMemberships),
		ContactDeleted: fsm.AsForUsers(deletePeerUser),
		RightsShelved:  shelveUser,
		Redate:         redatePeriods,
		Upgraded:       upgrade,
		Revoked:        laterRevocation,
	}
}

func upgrade(tx *fsm.Tx, from, _ log.ClusterVersion) {
	migrate(tx, from)
	migrateFormerGroups(tx, from)
}

// Unified reports whether the cluster has reached Since. Unlike Tx.Version, it does so within the record that raises the version.
func Unified(r fsm.Reader) bool {
	return cluster.AtLeast(r, Since)
}

// Source says where a group's members come from.
type Source string

// The sources. CUCMSource returns the others.
const (
	Local Source = "local"
	LDAP  Source = "LDAP"
)

// The prefixes of IDs. No UUID, GUID or DN, which identify LDAP groups, begins with one.
const (
	localPrefix = "local:"
	wallPrefix  = "wall:"
	cucmPrefix  = "cucm:"
)

// LocalID returns the ID of an administrator's group. Its name ignores letter case.
func LocalID(name string) string { return localPrefix + strings.ToLower(strings.TrimSpace(name)) }

// WallID returns the ID of a wall group: a local group that compliance officers may change.
func WallID(name string) string { return wallPrefix + name }

// CUCMID returns the ID of a group of a CUCM cluster, whose name is empty for the main one.
func CUCMID(cluster, uuid string) string { return cucmPrefix + uuid + ":" + cluster }

// CUCMSource returns the source of a CUCM cluster's groups.
func CUCMSource(cluster string) Source { return Source(strings.TrimSpace("CUCM " + cluster)) }

// Group is a user group without its members.
type Group struct {
	ID, Name     string
	Members      int
	Rostered     bool           // its members are to appear in each other's rosters
	Oversized    bool           // it is rostered, and has more than MaxRosterMembers users
	Role         operation.Role // of its members
	CreatesRooms bool
	Problem      string // why its members may be incomplete
	Gone         bool   // its source no longer has it, but it is in use
	Doubt        Doubt  // the cause of Problem or Gone
}

// Source returns where the group's members come from.
func (g Group) Source() Source {
	if rest, ok := strings.CutPrefix(g.ID, cucmPrefix); ok {
		_, cluster, _ := strings.Cut(rest, ":")
		return CUCMSource(cluster)
	}
	if strings.HasPrefix(g.ID, localPrefix) || g.IsWallGroup() {
		return Local
	}
	if IsHolders(g.ID) {
		return Duty
	}
	return LDAP
}

// IsWallGroup reports whether compliance officers may change the group, and only they and administrators may see it.
func (g Group) IsWallGroup() bool { return strings.HasPrefix(g.ID, wallPrefix) }

// Member is a member of a group.
type Member struct {
	JID string
	// Restricted means that walls apply, but the group grants nothing: the JID has no account yet, or the membership is in doubt.
	Restricted bool
	Disabled   bool     // in Active Directory, so rosters do not show the user
	Path       []string // names of the nested groups that lead to the user, outermost first
	Primary    bool     // the innermost group is the user's primary group
	Entry      uint64   // identifies the user's entry in LDAP or CUCM
	// LocalPassword means that the account does not authenticate against LDAP, so an LDAP group gives it no role.
	LocalPassword bool

	deleted uint64 // log index at which a peer cluster deleted the user
}

func groupOf(id string, row *groupspb.GroupRow) Group {
	return Group{id, row.Name, int(row.Members), row.Rostered, row.Oversized, operation.Role(row.Role), row.CreatesRooms, row.Problem, row.Gone, doubtOf(row)}
}

func decodeMember(name string, row *groupspb.Member) Member {
	row.Jid = name
	return memberOf(row)
}

func memberOf(m *groupspb.Member) Member {
	return Member{m.Jid, m.Restricted, m.Disabled, m.Path, m.Primary, m.Entry, m.LocalPassword, m.Deleted}
}

func (m Member) encode() *groupspb.Member {
	out := &groupspb.Member{Jid: m.JID, Restricted: m.Restricted, Disabled: m.Disabled, Primary: m.Primary, Entry: m.Entry, LocalPassword: m.LocalPassword, Deleted: m.deleted}
	for _, name := range m.Path {
		out.Path = append(out.Path, fsm.Text(name))
	}
	return out
}
