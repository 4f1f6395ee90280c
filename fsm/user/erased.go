package user

import (
	"time"

	"muster/fsm"
	"muster/log"
)

// ErasedTable lists the accounts that were erased at log.OwnedContent or later. Jobs erase their content from the tables
// that are too large to search in one log entry.
var ErasedTable = fsm.NewTable[[]byte, fsm.None]("user.erased", fsm.Naming(fsm.NeverDeleted, fsm.Internal)).Since(log.OwnedContent) // by ReleaseKey of the alias

// Erased returns the alias of the account that had a JID at a time, if that account is deleted and cannot be restored.
func Erased(r fsm.Reader, name string, at time.Time) (alias string, erased bool) {
	name = Follow(r, name, uint64(at.UnixNano()))
	alias = OwnerName(r, name)
	if !IsAlias(alias) || Exists(r, name) {
		return "", false
	}

	return alias, !DeletedTable.Has(r, alias)
}

// ErasesContent reports whether ErasedTable lists an account.
func ErasesContent(r fsm.Reader, alias string) bool { return ErasedTable.Has(r, ReleaseKey(alias)) }

func noteErased(tx *fsm.Tx, alias string) {
	if tx.Version() >= log.OwnedContent {
		ErasedTable.Add(tx, ReleaseKey(alias))
	}
}
