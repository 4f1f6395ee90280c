package state

import (
	"cmp"
	"strconv"
	"time"

	"muster/fsm"
	"muster/fsm/user"
)

// occupantSeeds holds the seeds of local and peer accounts that were renamed or have moved. A row applies only to the
// generation that it names, which is 0 for a peer's user, so a new local account never inherits one.
var occupantSeeds = fsm.NewTable[[]byte, seedRow]("archive.occupant-seeds", fsm.Naming(fsm.NeverDeleted, fsm.Internal)).Since(user.SinceHandover) // by user.ReleaseKey

type seedRow struct {
	Generation uint64
	Seed       string
}

// OccupantSeed returns the value from which this cluster's MUC rooms derive the occupant IDs (XEP-0421) of a bare JID's
// present holder. It differs between the holders of a JID, and stays with an account through renames and moves.
// It contains a JID, so it must not be disclosed.
func OccupantSeed(r fsm.Reader, name string) string {
	if !user.Exists(r, name) {
		return remoteSeed(r, name)
	}
	generation := user.Generation(r, name)
	if seed, ok := storedSeed(r, name, generation); ok {
		return seed
	}
	if generation == 0 {
		return name
	}
	return name + "\x00" + strconv.FormatUint(generation, 10)
}

// remoteSeed is OccupantSeed for an account on another cluster or server, even if a local one has the same JID.
func remoteSeed(r fsm.Reader, name string) string {
	if seed, ok := storedSeed(r, name, 0); ok {
		return seed
	}
	if changed := cmp.Or(user.LastLeft(r, name, time.Time{}), HolderChanged(r, name)); !changed.IsZero() {
		return name + "\x00" + strconv.FormatInt(changed.UnixNano(), 10)
	}
	return name
}

func storedSeed(r fsm.Reader, name string, generation uint64) (string, bool) {
	row, ok := occupantSeeds.Get(r, user.ReleaseKey(name))
	if !ok || row.Generation != generation {
		return "", false
	}
	return row.Seed, true
}

func putSeed(tx *fsm.Tx, name string, generation uint64, seed string) {
	if tx.Version() >= user.SinceHandover {
		occupantSeeds.Put(tx, user.ReleaseKey(name), seedRow{generation, seed})
	}
}

func deleteSeed(tx *fsm.Tx, name string) {
	if tx.Version() >= user.SinceHandover {
		occupantSeeds.Delete(tx, user.ReleaseKey(name))
	}
}

// renameSeed must run before the change of holder is recorded.
func renameSeed(tx *fsm.Tx, from, to string) {
	putSeed(tx, to, user.Generation(tx, to), OccupantSeed(tx, from))
	deleteSeed(tx, from)
}

func userCreated(tx *fsm.Tx, name string) error {
	if user.Moving(tx, name) {
		putSeed(tx, name, user.Generation(tx, name), remoteSeed(tx, name))
	}
	return nil
}

func userDeparted(tx *fsm.Tx, name string) error {
	putSeed(tx, name, 0, OccupantSeed(tx, name))
	return DeleteUser(tx, name)
}

// rightsShelved moves the seed of a peer's user to or from a placeholder JID. None is derived from a placeholder,
// because its changes of holder are not recorded.
func rightsShelved(tx *fsm.Tx, from, to string) error {
	if _, stored := storedSeed(tx, from, 0); stored || !user.IsPlaceholder(from) && !user.IsReserved(tx, from) {
		putSeed(tx, to, 0, remoteSeed(tx, from))
	} else {
		deleteSeed(tx, to)
	}
	moveTag(tx, from, to)
	return holderLeft(tx, from)
}
