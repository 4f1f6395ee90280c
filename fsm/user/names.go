package user

import (
	"crypto/sha256"
	"encoding/binary"
	"iter"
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
var (
	names      = fsm.NewTable[[]byte, []byte]("user.names", fsm.Naming(fsm.NeverDeleted, fsm.Internal)).Since(SinceAccountIDs)
	tenures    = names.As[tenureKey, *userpb.Tenure]()
	latestTick = names.As[fsm.None, uint64]()
)

type tenureKey struct {
	JID  [16]byte // ReleaseKey
	Tick uint64
}

func tenureKeyOf(name string, tick uint64) tenureKey {
	return tenureKey{[16]byte(ReleaseKey(name)), tick}
}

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

// next returns the JID that the account got: its new one, or its alias.
func (t tenure) next() string {
	if t.RenamedTo != "" {
		return t.RenamedTo
	}
	return Alias(t.name, ID(t.Account))
}

// tenuresOf iterates over the ended tenures of a JID, latest first.
func tenuresOf(r fsm.Reader, name string) iter.Seq[tenure] {
	return func(yield func(tenure) bool) {
		for key, row := range tenures.Range(r).Under([16]byte(ReleaseKey(name))).Backward().All() {
			if !yield(tenure{row, name, key.Tick}) {
				return
			}
		}
	}
}

// lastTenure returns the JID's latest row in names. Its Tenure is nil if there is none.
func lastTenure(r fsm.Reader, name string) tenure {
	for t := range tenuresOf(r, name) {
		return t
	}
	return tenure{}
}

// Tick returns the present place in the history of names, for Follow.
func Tick(r fsm.Reader) uint64 { return latestTick.Value(r, fsm.None{}) }

// endTenure records that an account leaves a JID.
func endTenure(tx *fsm.Tx, name string, row *userpb.Tenure) {
	if tx.Version() < SinceAccountIDs {
		return
	}
	tenures.Put(tx, tenureKeyOf(name, nextTick(tx)), row)
}

func nextTick(tx *fsm.Tx) uint64 {
	tick := max(uint64(tx.Time().UnixNano()), Tick(tx)+1)
	latestTick.Put(tx, fsm.None{}, tick)
	return tick
}

// Follow returns the present JID or alias of the account that had a JID at a tick.
func Follow(r fsm.Reader, name string, tick uint64) string { return follow(r, tenures, name, tick) }

func follow(r fsm.Reader, history *fsm.Table[tenureKey, *userpb.Tenure], name string, tick uint64) string {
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
	ended := tenureAt(r, tenures, name, tick)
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
func tenureAt(r fsm.Reader, history *fsm.Table[tenureKey, *userpb.Tenure], name string, tick uint64) tenure {
	from := tenureKeyOf(name, tick+1)
	for key, row := range history.Range(r).Under(from.JID).From(from).All() {
		return tenure{row, name, key.Tick}
	}
	return tenure{}
}

// PreviousHolder reports whether a JID has belonged to an account other than its present one, if any. It returns the
// present JID of the latest such account, or "" if that was deleted or is hidden by a duplicate.
func PreviousHolder(r fsm.Reader, name string) (renamedTo string, found bool) {
	for t := range tenuresOf(r, name) {
		switch now := Follow(r, t.next(), t.tick); {
		case now == name:
		case IsStandIn(now):
			return "", true
		default:
			return now, true
		}
	}
	return "", false
}

// LastLeft returns when an account last left a JID, or the zero time. If before is not zero, later times are ignored.
func LastLeft(r fsm.Reader, name string, before time.Time) time.Time {
	for t := range tenuresOf(r, name) {
		if at := time.Unix(0, int64(t.tick)); before.IsZero() || at.Before(before) {
			return at
		}
	}
	return time.Time{}
}

// LeftByRename reports whether a local JID's last holder was renamed, so that the JID names no account, not even a deleted one.
func LeftByRename(r fsm.Reader, name string) bool {
	j, err := jid.Parse(name)
	return err == nil && IsLocal(r, j) && !Exists(r, name) && lastTenure(r, name).GetRenamedTo() != ""
}

// Predecessors calls fn for the accounts that were deleted under a JID, latest first, with the alias that each got and
// its present JID or alias. It omits the one that VacatedBy returns.
func Predecessors(r fsm.Reader, name string, fn func(alias, present string)) {
	for t := range tenuresOf(r, name) {
		if t.RenamedTo == "" && !t.Vacant {
			fn(t.next(), Follow(r, t.next(), t.tick))
		}
	}
}

// VacatedBy returns the ID of the deleted account that stored messages still name by a JID, or "".
func VacatedBy(r fsm.Reader, name string) ID {
	if t := lastTenure(r, name); t.GetVacant() {
		return ID(t.Account)
	}
	return ""
}
