// Package state records which memberships in MUC rooms have been applied to their users' bookmarks (XEP-0402).
//
// Callers: the membership feature proposes and reads.
//
// Invariants: a record and its bookmark change in one transaction, so a membership yields one bookmark however often
// the entry is repeated; an existing bookmark is never replaced.
package state

import (
	"muster/feature/messaging/membership/state/membershippb"
	pubsub "muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Since is the cluster version that stores the records.
const Since log.ClusterVersion = 7

// MaxChanges is the number of changes in one entry. It keeps the entry from delaying others.
const MaxChanges = 250

// Tables of this module.
var (
	Records = fsm.NewTable[RecordKey, *membershippb.Row]("membership.records", fsm.ByKey(2, fsm.WithAccount, fsm.Shown)).Since(Since)
	byUser  = fsm.NewTable[userRoomKey, fsm.None]("membership.users", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(Since)
)

// RecordKey has the bare JIDs of a record.
type RecordKey struct{ Room, User string }

type userRoomKey struct{ User, Room string }

var (
	errTooMany   = fault.Declare("membership.too-many", fault.TooLarge, "the entry has too many changes")
	errMalformed = fault.Declare("membership.malformed", fault.BadRequest, "a change requires the bare JIDs of a user and a room, and a known status")
)

// Module returns the module of membership records.
func Module() fsm.Module {
	return fsm.Module{
		Name:           "feature/messaging/membership/state",
		Tables:         []fsm.AnyTable{Records, byUser},
		Handlers:       map[log.Kind]fsm.Handler{log.MembershipUpdate: fsm.Handle(update)},
		UserDeleted:    deleteUser,
		UserRenamed:    renameUser,
		UserDeparted:   departUser,
		ContactRenamed: fsm.ForContacts(renameUser),
		ContactDeleted: fsm.AsForUsers(deleteUser),
		RightsShelved:  renameUser,
	}
}

// Status is a user's relation to a room. The values are stored, and sent to peer clusters.
type Status uint32

// The statuses.
const (
	Excluded Status = iota // the user cannot join, or was never a member; it has no record
	Member
	Former // no longer a member, but the room still admits the user
)

// Record is the status that was last applied.
type Record struct {
	Status  Status `json:"status"`
	Created int64  `json:"created"` // of the room, in nanoseconds; it tells a room from an earlier one with its JID
	Remote  bool   `json:"-"`       // the room is on a peer cluster, which decides the status
}

// Change sets the record of a user and a room, both bare JIDs.
type Change struct {
	Room, User string
	Record
	Bookmark []byte // the item that a new member gets; nil: none
}

// UpdateEntry applies at most MaxChanges changes. Changes for local JIDs without an account are skipped. Refused decodes the result.
func UpdateEntry(changes ...Change) *log.Entry {
	body := &membershippb.Update{}
	for _, c := range changes {
		body.Changes = append(body.Changes, &membershippb.Change{Room: c.Room, User: c.User, Bookmark: c.Bookmark,
			Row: &membershippb.Row{Status: uint32(c.Status), Created: c.Created, Remote: c.Remote}})
	}
	return log.New(log.MembershipUpdate, body)
}

// Refused returns the users who got no bookmark because they are at a PEP limit.
func Refused(result []byte) []string {
	if len(result) == 0 {
		return nil
	}
	return fsm.SplitKey(result)
}

func update(tx *fsm.Tx, body *membershippb.Update) error {
	if len(body.Changes) > MaxChanges {
		return errTooMany.New("")
	}
	var refused []string
	for _, c := range body.Changes {
		if !user.IsAccountJID(c.User) || !user.IsAccountJID(c.Room) || c.Row == nil || Status(c.Row.Status) > Former {
			return errMalformed.New(c.User)
		}
		if !apply(tx, c) {
			refused = append(refused, c.User)
		}
	}
	tx.SetResult(fsm.Key(refused...))
	return nil
}

// apply returns false if the bookmark does not fit.
func apply(tx *fsm.Tx, c *membershippb.Change) bool {
	old, status, local := Get(tx, c.Room, c.User), Status(c.Row.Status), user.Exists(tx, c.User)
	if status == Excluded {
		remove(tx, c.Room, c.User)
		if local && (old.Status != Excluded || c.Row.Remote) { // a user who has moved here has the bookmark without a record
			pubsub.RemoveItem(tx, c.User, pubsub.BookmarksNode, c.Room)
		}
		return true
	}
	if !local && (c.Row.Remote || user.IsLocal(tx, jid.MustParse(c.User))) {
		return true
	}
	put(tx, c.Room, c.User, c.Row)
	if joined := status == Member && (old.Status != Member || old.Created != c.Row.Created); !joined || !local || len(c.Bookmark) == 0 {
		return true
	}
	return pubsub.AddPrivateItem(tx, c.User, pubsub.BookmarksNode, c.Room, c.Bookmark)
}

func put(tx *fsm.Tx, room, name string, row *membershippb.Row) {
	Records.Put(tx, RecordKey{room, name}, row)
	byUser.Add(tx, userRoomKey{name, room})
}

func remove(tx *fsm.Tx, room, name string) {
	Records.Delete(tx, RecordKey{room, name})
	byUser.Delete(tx, userRoomKey{name, room})
}

// Get returns the record of a user and a room; the zero value if there is none.
func Get(r fsm.Reader, room, name string) Record {
	row := Records.Value(r, RecordKey{room, name})
	return Record{Status(row.Status), row.Created, row.Remote}
}

// After returns the record that a change of the table Records leaves; the zero value if it leaves none.
func After(c fsm.Change) Record {
	row, _ := Records.After(c)
	return Record{Status(row.Status), row.Created, row.Remote}
}

// Bookmarked reports whether a member was given a room's bookmark. One who lacks it now has left the room.
func Bookmarked(r fsm.Reader, room, name string) bool { return Get(r, room, name).Status == Member }

// Users returns the users who have a record for a room.
func Users(r fsm.Reader, room string) (all []string) {
	for key := range Records.Keys(r, room) {
		all = append(all, key.User)
	}
	return all
}

// RoomsOf returns the rooms for which a user has a record.
func RoomsOf(r fsm.Reader, name string) []string {
	return byUser.Range(r, name).Map(func(key userRoomKey, _ fsm.None) string { return key.Room })
}

// Rooms returns the rooms that have records.
func Rooms(r fsm.Reader) (all []string) {
	for rest := Records.Range(r); ; {
		key, _, ok := rest.First()
		if !ok {
			return all
		}
		all = append(all, key.Room)
		rest = rest.From(RecordKey{Room: key.Room + "\x01"}) // behind all keys of that room
	}
}

func deleteUser(tx *fsm.Tx, name string) error {
	for _, room := range RoomsOf(tx, name) {
		remove(tx, room, name)
	}
	return nil
}

// departUser retains the records of this cluster's rooms, in which the user stays a member.
func departUser(tx *fsm.Tx, name string) error {
	for _, room := range RoomsOf(tx, name) {
		if Get(tx, room, name).Remote {
			remove(tx, room, name)
		}
	}
	return nil
}

func renameUser(tx *fsm.Tx, from, to string) error {
	for _, room := range RoomsOf(tx, from) {
		row := Records.Value(tx, RecordKey{room, from})
		remove(tx, room, from)
		put(tx, room, to, row)
	}
	return nil
}
