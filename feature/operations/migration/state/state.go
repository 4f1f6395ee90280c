// Package state records fingerprints of the items that were imported into each account, so that a repeated import does
// not restore what the user has removed or changed since. It also records the JIDs that such accounts have vacated, so
// that a repeated import does not give their data to the JID's next holder.
//
// Callers: the migration feature proposes and reads. Invariants: only users have fingerprints, which are deleted with
// them; a vacated JID is stored as a hash, and permanently.
package state

import (
	"crypto/sha256"
	"slices"

	"muster/feature/operations/migration/state/transferpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Since is the cluster version that records imported items.
const Since = 5

// MaxItems is how many fingerprints are stored per account (800 KB). Further items are not recorded.
const MaxItems = 100_000

var (
	imported = fsm.NewTable[string, *transferpb.RecordRow]("transfer.imported", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(Since)
	vacated  = fsm.NewTable[[16]byte, fsm.None]("transfer.vacated", fsm.Naming(fsm.NeverDeleted, fsm.Internal)).Since(Since) // by hash of a JID
)

// Module returns the module of import records.
func Module() fsm.Module {
	return fsm.Module{
		Name:        "feature/operations/migration/state",
		Tables:      []fsm.AnyTable{imported, vacated},
		Handlers:    map[log.Kind]fsm.Handler{log.ImportRecord: fsm.Handle(record)},
		UserDeleted: deleteUser,
		UserRenamed: renameUser,
	}
}

// RecordEntry adds fingerprints to a user's record. Fault: NotFound.
func RecordEntry(u jid.JID, items []uint64) *log.Entry {
	return log.New(log.ImportRecord, &transferpb.Record{User: u.Bare().String(), Items: items})
}

// Imported returns a user's fingerprints in ascending order.
func Imported(r fsm.Reader, u jid.JID) []uint64 {
	return imported.Value(r, u.Bare().String()).Items
}

func record(tx *fsm.Tx, body *transferpb.Record) error {
	if !user.Exists(tx, body.User) {
		return fault.New(fault.NotFound, "import.record", body.User, "there is no such user")
	}
	row := imported.Value(tx, body.User)
	row.Items = append(row.Items, body.Items[:min(len(body.Items), MaxItems-len(row.Items))]...)
	slices.Sort(row.Items)
	row.Items = slices.Compact(row.Items)
	imported.Put(tx, body.User, row)
	return nil
}

// Vacated reports whether an account with imported data once had this JID and was deleted or renamed.
func Vacated(r fsm.Reader, u jid.JID) bool {
	return vacated.Has(r, vacatedKey(u.Bare().String()))
}

func vacatedKey(name string) [16]byte {
	sum := sha256.Sum256([]byte(name))
	return [16]byte(sum[:16])
}

func renameUser(tx *fsm.Tx, from, to string) error {
	if imported.Has(tx, from) {
		imported.Move(tx, from, to)
		vacated.Add(tx, vacatedKey(from))
	}
	return nil
}

func deleteUser(tx *fsm.Tx, name string) error {
	if imported.Has(tx, name) {
		imported.Delete(tx, name)
		vacated.Add(tx, vacatedKey(name))
	}
	return nil
}
