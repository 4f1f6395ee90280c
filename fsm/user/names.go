package user

import (
	"crypto/sha256"
	"encoding/binary"
	"time"

	"muster/fsm"
	"muster/fsm/user/userpb"
	"muster/internal/jid"
	"muster/log"
)

// SinceAccountIDs is the cluster version from which accounts have a history of names, can be restored, and are evicted
// before their JID is reused.
const SinceAccountIDs log.ClusterVersion = 7

// names records how each local or peer account has left each of its JIDs. A tick is a time in Unix nanoseconds, raised
// where necessary to order the rows. The empty key holds the latest tick.
var names = fsm.NewTable[[]byte, []byte]("user.names", fsm.Naming(fsm.NeverDeleted, fsm.Internal)).Since(SinceAccountIDs) // ReleaseKey, tick → Tenure

// ID identifies an account: idSize bytes that no other account has.
type ID string

const idSize = 16

func deriveID(name string, created time.Time, generation uint64) ID {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte(name), uint64(created.UnixNano())), generation))
	return ID(sum[:idSize])
}

// ID returns the account's ID. It is derived from the first JID, so accounts of earlier releases need no migration.
func (u User) ID() ID {
	if u.id != "" {
		return u.id
	}
	return deriveID(u.Name, u.Created, u.generation)
}

// Incarnation distinguishes the holders of one JID in credentials and in the entries of earlier releases, whose
// values must not change. Use ID for anything new.
func (u User) Incarnation() uint64 { return uint64(u.Created.UnixNano()) }

// ExistsSince returns the time before which nothing can be the account's. It bounds data that carries neither an ID nor
// a tick: that of earlier releases and of outside systems. It does not distinguish accounts; use ID for that.
func (u User) ExistsSince() time.Time { return u.Created }

// ExistedAt reports whether a time is not before ExistsSince.
func (u User) ExistedAt(t time.Time) bool { return !t.Before(u.Created) }

// tenure is a row of names.
type tenure struct {
	*userpb.Tenure
	name string
	tick uint64
}

func decodeTenure(name string, key, value []byte) tenure {
	t := tenure{new(userpb.Tenure), name, binary.BigEndian.Uint64(key[len(key)-8:])}
	fsm.Decode(names, value, t.Tenure)
	return t
}

func tenureKey(name string, tick uint64) []byte {
	return binary.BigEndian.AppendUint64(ReleaseKey(name), tick)
}

// next returns the JID that the account got: its new one, or its alias.
func (t tenure) next() string {
	if t.RenamedTo != "" {
		return t.RenamedTo
	}
	return Alias(t.name, ID(t.Account))
}

// eachTenure calls fn for the ended tenures of a JID, latest first, until it returns false.
func eachTenure(r fsm.Reader, name string, fn func(tenure) bool) {
	r.ScanBack(names, ReleaseKey(name), nil, func(k, v []byte) bool { return fn(decodeTenure(name, k, v)) })
}

// lastTenure returns the JID's latest row in names. Its Tenure is nil if there is none.
func lastTenure(r fsm.Reader, name string) (last tenure) {
	eachTenure(r, name, func(t tenure) bool { last = t; return false })
	return last
}

// Tick returns the present place in the history of names, for Follow.
func Tick(r fsm.Reader) uint64 {
	if v, ok := r.Get(names, nil); ok {
		return binary.BigEndian.Uint64(v)
	}
	return 0
}

// endTenure records that an account leaves a JID.
func endTenure(tx *fsm.Tx, name string, row *userpb.Tenure) {
	if tx.Version() < SinceAccountIDs {
		return
	}
	tx.Save(names, tenureKey(name, nextTick(tx)), row)
}

func nextTick(tx *fsm.Tx) uint64 {
	tick := max(uint64(tx.Time().UnixNano()), Tick(tx)+1)
	tx.Put(names, nil, binary.BigEndian.AppendUint64(nil, tick))
	return tick
}

// Follow returns the present JID or alias of the account that had a JID at a tick.
func Follow(r fsm.Reader, name string, tick uint64) string { return follow(r, names, name, tick) }

func follow(r fsm.Reader, history fsm.AnyTable, name string, tick uint64) string {
	for {
		ended := tenureAt(r, history, name, tick)
		if ended.Tenure == nil {
			return name
		}
		name, tick = ended.next(), ended.tick
	}
}

// AccountAt returns the ID of the local account that had a JID at a tick, even if it is erased; "" if there was none.
func AccountAt(r fsm.Reader, name string, tick uint64) ID {
	ended := tenureAt(r, names, name, tick)
	switch {
	case ended.GetRenamedTo() != "":
		return AccountAt(r, ended.RenamedTo, ended.tick)
	case ended.Tenure != nil:
		return ID(ended.Account)
	}

	if u, ok := Get(r, name); ok {
		return u.ID()
	}
	return ""
}

// tenureAt returns the row that ends a JID's tenure at a tick. Its Tenure is nil if that has not ended.
func tenureAt(r fsm.Reader, history fsm.AnyTable, name string, tick uint64) (ended tenure) {
	r.Scan(history, ReleaseKey(name), tenureKey(name, tick+1), func(k, v []byte) bool {
		ended = decodeTenure(name, k, v)
		return false
	})
	return ended
}

// PreviousHolder reports whether a JID has belonged to an account other than its present one, if any. It returns the
// present JID of the latest such account, or "" if that was deleted or is hidden by a duplicate.
func PreviousHolder(r fsm.Reader, name string) (renamedTo string, found bool) {
	eachTenure(r, name, func(t tenure) bool {
		now := Follow(r, t.next(), t.tick)
		if found = now != name; found && !IsStandIn(now) {
			renamedTo = now
		}
		return !found
	})
	return renamedTo, found
}

// LastLeft returns when an account last left a JID, or the zero time. If before is not zero, later times are ignored.
func LastLeft(r fsm.Reader, name string, before time.Time) (left time.Time) {
	eachTenure(r, name, func(t tenure) bool {
		if at := time.Unix(0, int64(t.tick)); before.IsZero() || at.Before(before) {
			left = at
		}
		return left.IsZero()
	})
	return left
}

// LeftByRename reports whether a local JID's last holder was renamed, so that the JID names no account, not even a deleted one.
func LeftByRename(r fsm.Reader, name string) bool {
	j, err := jid.Parse(name)
	return err == nil && IsLocal(r, j) && !Exists(r, name) && lastTenure(r, name).GetRenamedTo() != ""
}

// Predecessors calls fn for the accounts that were deleted under a JID, latest first, with the alias that each got and
// its present JID or alias. It omits the one that VacatedBy returns.
func Predecessors(r fsm.Reader, name string, fn func(alias, present string)) {
	eachTenure(r, name, func(t tenure) bool {
		if t.RenamedTo == "" && !t.Vacant {
			fn(t.next(), Follow(r, t.next(), t.tick))
		}
		return true
	})
}

// VacatedBy returns the ID of the deleted account that stored messages still name by a JID, or "".
func VacatedBy(r fsm.Reader, name string) ID {
	if t := lastTenure(r, name); t.GetVacant() {
		return ID(t.Account)
	}
	return ""
}
