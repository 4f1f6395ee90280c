package state

import (
	"slices"
	"strings"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/log"
)

// formerGroups outlives an account, as its room messages do, to which ethical walls still apply.
var formerGroups = fsm.NewTable[[]byte, string]("groups.former", fsm.Naming(fsm.NeverDeleted, fsm.Internal)).Since(log.FormerGroups) // user.ReleaseKey of the alias → the IDs, separated by zero bytes

// recordFormerGroups is fsm.Module.UserDeleting. name is an alias if the account was deleted earlier.
func recordFormerGroups(tx *fsm.Tx, name string) error {
	alias := name
	if u, ok := user.Get(tx, name); ok && tx.Version() >= log.FormerGroups {
		alias = user.Alias(name, u.ID())
		putFormerGroups(tx, alias, Of(tx, name))
	}
	keepOnlyIDs(tx, name, alias)
	return nil
}

// keepOnlyIDs erases a user's periods. Their groups then count for all of the user's messages.
func keepOnlyIDs(tx *fsm.Tx, name, alias string) {
	if ids := erasePeriods(tx, name); len(ids) > 0 {
		kept, _ := OfDeleted(tx, alias)
		putFormerGroups(tx, alias, slices.Compact(slices.Sorted(slices.Values(slices.Concat(ids, kept, Of(tx, name))))))
	}
}

func putFormerGroups(tx *fsm.Tx, alias string, ids []string) {
	formerGroups.Put(tx, user.ReleaseKey(alias), strings.Join(ids, "\x00"))
}

func migrateFormerGroups(tx *fsm.Tx, from log.ClusterVersion) {
	if from >= log.FormerGroups || !cluster.AtLeast(tx, log.FormerGroups) {
		return
	}
	for alias := range user.DeletedTable.Keys(tx) {
		putFormerGroups(tx, alias, user.KeptKeys(tx, alias, keptGroups))
	}
}

// OfDeleted returns the IDs of the groups that a deleted local account had, by the JID or alias of its stored messages.
// They are unknown if the account was erased below log.FormerGroups.
func OfDeleted(r fsm.Reader, name string) (ids []string, known bool) {
	alias := user.OwnerName(r, name)
	if row, ok := formerGroups.Get(r, user.ReleaseKey(alias)); ok {
		return strings.FieldsFunc(row, func(c rune) bool { return c == 0 }), true
	}

	ids = user.KeptKeys(r, alias, keptGroups)
	_, known = user.GetDeleted(r, alias) // last, so that a concurrent purge does not look like a user without groups
	return ids, known
}

// RestorableMembers returns, by group ID, the memberships that deleted users get back at a restore. Their JIDs are aliases.
func RestorableMembers(r fsm.Reader) map[string][]Member {
	all := map[string][]Member{}
	user.EachKept(r, keptGroups, func(alias, id string, value []byte) {
		m := memberOf(keptMemberships.Decode(value).Member)
		m.JID = alias
		all[id] = append(all[id], m)
	})
	return all
}

// Custodians returns those whom a legal hold on a group covers: its Users, and the deleted members who can be restored.
func Custodians(r fsm.Reader, id string) []string {
	if g, _ := Get(r, id); g.Gone {
		return nil
	}

	all := Users(r, id)
	user.ScanDeleted(r, func(d user.Deleted) bool {
		if slices.Contains(user.KeptKeys(r, d.Alias, keptGroups), id) {
			all = append(all, d.MessageName(r))
		}
		return true
	})
	return all
}
