// Package state stores blocklists (XEP-0191), privacy lists (XEP-0016) and ethical walls in replicated state.
//
// Callers: the blocking feature proposes entries and pushes changes; package reach reads the rules.
//
// Invariants: a list holds normalized JIDs without duplicates, and its counter equals its number of rows.
package state

import (
	"muster/feature/contacts/blocking/state/blockingpb"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// MaxBlocked is the setting for the size of a list.
var MaxBlocked = config.Int("blocking.max_blocked", 1000, 1, 10_000, config.Cluster,
	"Maximum JIDs in a user's block list.")

// maxChange is how many addresses one entry may name.
const maxChange = 10_000

// ListKey is a JID on a user's blocklist.
type ListKey struct{ User, JID string }

// Tables of this module. A row of Lists is empty or fromList.
var (
	Lists      = fsm.NewTable[ListKey, string]("blocking.lists", fsm.ByKey(1, fsm.WithAccount, fsm.Exported))
	countTable = fsm.NewTable[string, *blockingpb.CountRow]("blocking.counts", fsm.ByKey(1, fsm.WithAccount, fsm.Internal))
)

// fromList marks a block that a privacy list wrote. It applies as an item of that list, whereas one of the blocking
// command applies under every list.
const fromList = "\x01"

// Module returns the module of blocking lists.
func Module() fsm.Module {
	return fsm.Module{
		Name:   "feature/contacts/blocking/state",
		Tables: []fsm.AnyTable{Lists, countTable, blockers.Table, PrivacyTable, listers.Table, Walls, wallTimes, groups.WallGroups, groups.WallMembers, PeerWalls, PeerWallMembers},
		Handlers: map[log.Kind]fsm.Handler{
			log.BlockAdd: fsm.HandleEntry(add), log.BlockRemove: fsm.HandleEntry(remove), log.PrivacyPut: fsm.HandleEntry(putList), log.PrivacyDefault: fsm.HandleEntry(setDefault),
			log.WallPut: fsm.Handle(putWall), log.WallGroup: fsm.Handle(changeGroup), log.WallPeer: fsm.Handle(changePeerWalls),
		},
		UserDeleted:      DeleteUser,
		UserRenamed:      renameUser,
		UserRetained:     retainUser,
		UserRestored:     restoreUser,
		UserDeparted:     departUser,
		MessagesSetAside: moveAllowances,
		RightsShelved:    shelveWalls,
		ContactRenamed:   fsm.ForContacts(renameUser),
		Revoked:          laterWallMembers,
		RevokedBy:        []fsm.AnyTable{groups.Members, groups.Rosters},
	}
}

// AddEntry blocks addresses; those that are blocked already stay so.
func AddEntry(u jid.JID, blocked []jid.JID) *log.Entry {
	return log.New(log.BlockAdd, &blockingpb.Change{User: u.Bare().String(), Jids: texts(blocked)})
}

// RemoveEntry unblocks addresses, or all of them if none is named.
func RemoveEntry(u jid.JID, unblocked []jid.JID) *log.Entry {
	return log.New(log.BlockRemove, &blockingpb.Change{User: u.Bare().String(), Jids: texts(unblocked)})
}

func texts(list []jid.JID) []string {
	out := make([]string, len(list))
	for i, j := range list {
		out[i] = j.String()
	}
	return out
}

// List returns whom a user blocks, in order of address.
func List(r fsm.Reader, u jid.JID) (out []jid.JID) {
	for key := range Lists.Keys(r, u.Bare().String()) {
		out = append(out, jid.MustParse(key.JID))
	}
	return out
}

// Unconditional returns the part of List that the blocking command wrote.
func Unconditional(r fsm.Reader, u jid.JID) (out []jid.JID) {
	for key, origin := range Lists.All(r, u.Bare().String()) {
		if origin != fromList {
			out = append(out, jid.MustParse(key.JID))
		}
	}
	return out
}

// UnconditionalChange reports whether a changed row of Lists was, and is, in Unconditional.
func UnconditionalChange(c fsm.Change) (was, is bool) {
	before, existed := Lists.Before(c)
	after, exists := Lists.After(c)
	return existed && before != fromList, exists && after != fromList
}

// Any reports whether a user has a blocklist or privacy lists; it is cheaper than reading them.
func Any(r fsm.Reader, u jid.JID) bool { return countTable.Has(r, u.Bare().String()) }

// Blocked reports whether a list blocks an address: as a full address, as a
// bare one, as a domain with that resource, or by its whole domain (XEP-0191 section 2).
func Blocked(list []jid.JID, j jid.JID) bool {
	for _, b := range list {
		if Matches(b, j) {
			return true
		}
	}
	return false
}

// Matches reports whether one entry of a blocklist or privacy list stands for a JID.
func Matches(entry, j jid.JID) bool {
	return entry.Domain == j.Domain && (entry.Local == "" || entry.Local == j.Local) && (entry.Resource == "" || entry.Resource == j.Resource)
}

// DecodeChange tells who blocked or unblocked whom. ok is false for a change of another table.
func DecodeChange(c fsm.Change) (u, blocked jid.JID, added, ok bool) {
	if c.Table != Lists {
		return jid.JID{}, jid.JID{}, false, false
	}
	key := Lists.KeyOf(c)
	return jid.MustParse(key.User), jid.MustParse(key.JID), c.After != nil, true
}

// Owner returns the user whose row of Lists or PrivacyTable has changed.
func Owner(c fsm.Change) (jid.JID, error) {
	if c.Table == Lists {
		return jid.Parse(Lists.KeyOf(c).User)
	}
	return jid.Parse(PrivacyTable.KeyOf(c))
}

// DeleteUser deletes a user's lists and wall group memberships; it is for user.Module.
func DeleteUser(tx *fsm.Tx, name string) error {
	if tx.Version() >= 5 {
		PrivacyTable.Delete(tx, name)
		for group := range groups.WallGroups.Keys(tx) {
			groups.WallMembers.Delete(tx, groups.MemberKey{Group: group, JID: name})
		}
	}
	return unblockAll(tx, name)
}

func unblockAll(tx *fsm.Tx, name string) error {
	u, err := jid.Parse(name)
	if err != nil {
		return err
	}
	for _, j := range List(tx, u) {
		Lists.Delete(tx, ListKey{name, j.String()})
	}
	setCount(tx, name, 0)
	mirror(tx, name, nil)
	return nil
}

func add(tx *fsm.Tx, e *log.Entry, body *blockingpb.Change) error {
	if err := checkChange(tx, e, body); err != nil {
		return err
	}
	if len(body.Jids) == 0 {
		return fault.New(fault.BadRequest, "blocking.add", body.User, "no address to block")
	}
	n := count(tx, body.User)
	for _, j := range body.Jids {
		key := ListKey{body.User, j}
		origin, have := Lists.Get(tx, key)
		if !have || origin == fromList {
			Lists.Add(tx, key)
		}
		if !have {
			n++
		}
	}
	if int64(n) > MaxBlocked.Get(tx, 0) {
		return fault.New(fault.TooLarge, "blocking.add", body.User, "the blocking list is full")
	}
	setCount(tx, body.User, n)
	mirror(tx, body.User, body.Jids)
	return nil
}

func remove(tx *fsm.Tx, e *log.Entry, body *blockingpb.Change) error {
	if err := checkChange(tx, e, body); err != nil {
		return err
	}
	if len(body.Jids) == 0 {
		return unblockAll(tx, body.User)
	}
	n := count(tx, body.User)
	for _, j := range body.Jids {
		key := ListKey{body.User, j}
		if Lists.Has(tx, key) {
			Lists.Delete(tx, key)
			n--
		}
	}
	setCount(tx, body.User, n)
	mirror(tx, body.User, nil)
	return nil
}

func setCount(tx *fsm.Tx, name string, n uint32) {
	countTable.PutOrDelete(tx, name, &blockingpb.CountRow{Count: n}, n > 0 || PrivacyTable.Has(tx, name))
}

func count(r fsm.Reader, name string) uint32 { return countTable.Value(r, name).Count }

// checkChange checks that the user exists and that every address is in its normal form.
func checkChange(tx *fsm.Tx, e *log.Entry, body *blockingpb.Change) error {
	if !user.Exists(tx, body.User) {
		return fault.New(fault.NotFound, e.Kind.String(), body.User, "no such user")
	}
	if len(body.Jids) > maxChange {
		return fault.New(fault.TooLarge, e.Kind.String(), body.User, "too many addresses at once")
	}
	for _, s := range body.Jids {
		j, err := jid.Parse(s)
		if err != nil || j.String() != s {
			return fault.New(fault.BadRequest, e.Kind.String(), body.User, "malformed address")
		}
	}
	return nil
}

// departUser deletes the lists of a user who has moved to a peer cluster. This cluster's walls still apply to the user.
func departUser(tx *fsm.Tx, name string) error {
	PrivacyTable.Delete(tx, name)
	return unblockAll(tx, name)
}
