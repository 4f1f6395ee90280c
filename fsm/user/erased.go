package user

import (
	"time"

	"muster/fsm"
	"muster/log"
)

// ErasedTable lists the accounts that were erased at log.OwnedContent or later. Jobs erase their content from the tables
// that are too large to search in one log entry.
var ErasedTable = fsm.NewTable[[]byte, []byte]("user.erased", fsm.Naming(fsm.NeverDeleted, fsm.Internal)).Since(log.OwnedContent) // ReleaseKey of the alias → empty

// Erased returns the alias of the account that had a JID at a time, if that account is deleted and cannot be restored.
func Erased(r fsm.Reader, name string, at time.Time) (alias string, erased bool) {
	name = Follow(r, name, uint64(at.UnixNano()))
	alias = OwnerName(r, name)
	if !IsAlias(alias) || Exists(r, name) {
		return "", false
	}

	_, restorable := r.Get(DeletedTable, []byte(alias))
	return alias, !restorable
}

// ErasesContent reports whether ErasedTable lists an account.
func ErasesContent(r fsm.Reader, alias string) bool {
	_, listed := r.Get(ErasedTable, ReleaseKey(alias))
	return listed
}

func noteErased(tx *fsm.Tx, alias string) {
	if tx.Version() >= log.OwnedContent {
		tx.Put(ErasedTable, ReleaseKey(alias), nil)
	}
}
