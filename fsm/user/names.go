package user

import (
	"crypto/sha256"
	"encoding/binary"

	"muster/fsm"
	"muster/fsm/user/userpb"
	"muster/log"
)

// SinceAccountIDs is the cluster version from which an account keeps its ID through renames.
const SinceAccountIDs log.ClusterVersion = 7

var (
	names           = fsm.NewTable("user.names").Since(SinceAccountIDs) // ReleaseKey, log index of the rename or deletion → Tenure
	renamedAccounts = fsm.NewTable("user.ids").Since(SinceAccountIDs)   // ID of an account that was renamed → its JID
)

// ID identifies a local account: 16 bytes that no other account has.
type ID string

// ID returns the account's ID. It is derived from the first JID, so accounts of earlier releases need no migration.
func (u User) ID() ID {
	if u.id != "" {
		return u.id
	}
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte(u.Name), uint64(u.Created.UnixNano())), u.generation))
	return ID(sum[:16])
}

// PreviousHolder reports whether a JID has belonged to a local account other than its present one, if any. It returns
// the present JID of the latest such account, or "" if that was deleted or has moved to a peer cluster.
func PreviousHolder(r fsm.Reader, name string) (renamedTo string, found bool) {
	present, held := Get(r, name)
	r.ScanBack(names, ReleaseKey(name), nil, func(_, v []byte) bool {
		var row userpb.Tenure
		fsm.Decode(names, v, &row)
		if found = !held || ID(row.Account) != present.ID(); found {
			to, _ := r.Get(renamedAccounts, row.Account)
			renamedTo = string(to)
		}
		return !found
	})
	return renamedTo, found
}

// endTenure records that an account gives up its JID.
func endTenure(tx *fsm.Tx, name string) {
	if u, _ := Get(tx, name); tx.Version() >= SinceAccountIDs {
		tx.Save(names, binary.BigEndian.AppendUint64(ReleaseKey(name), tx.Index()), &userpb.Tenure{Account: []byte(u.ID()), Until: tx.Time().UnixNano()})
	}
}

// keepID stores an account's ID in the row that it gets under a new JID.
func keepID(tx *fsm.Tx, row *userpb.UserRow, from, to string) {
	if u, _ := Get(tx, from); tx.Version() >= SinceAccountIDs {
		row.Id = []byte(u.ID())
		tx.Put(renamedAccounts, row.Id, []byte(to))
	}
}

func deleteAccount(tx *fsm.Tx, name string) {
	if u, _ := Get(tx, name); u.id != "" {
		tx.Delete(renamedAccounts, []byte(u.id))
	}
	tx.Delete(Table, []byte(name))
}
