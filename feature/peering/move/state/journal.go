package state

import (
	"encoding/binary"
	"slices"

	"muster/feature/peering/move/state/movepb"
	peering "muster/feature/peering/state"
	roster "muster/feature/roster/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
)

// A rename's position is its time in Unix nanoseconds, so that positions keep rising after a restore from backup.
var (
	JournalTable = fsm.NewTable("move.renames").Since(peering.Since)    // position → Rename
	successors   = fsm.NewTable("move.successors").Since(peering.Since) // old JID → position of its latest rename
)

// maxSuccessors is how many consecutive renames of one user Successors follows.
const maxSuccessors = 8

// RenamesAfter returns the renames after a position that concern a peer: limit at most, and about maxBytes.
func RenamesAfter(r fsm.Reader, peerID string, position uint64, limit, maxBytes int) (all []user.RemoteRename) {
	r.Scan(JournalTable, nil, binary.BigEndian.AppendUint64(nil, position+1), func(k, v []byte) bool {
		var row movepb.Rename
		if fsm.Decode(JournalTable, v, &row); slices.Contains(row.Peers, peerID) {
			all = append(all, user.RemoteRename{Position: binary.BigEndian.Uint64(k), From: row.From, To: row.To, Contacts: row.Contacts})
			maxBytes -= len(v)
		}
		return len(all) < limit && maxBytes > 0
	})
	return all
}

// Successors returns a JID and those that its user got by recent renames. A peer may know the user by any of them.
func Successors(r fsm.Reader, name string) []string {
	all := []string{name}
	for len(all) <= maxSuccessors {
		var row movepb.Rename
		key, ok := r.Get(successors, []byte(all[len(all)-1]))
		if !ok || !fsm.Load(r, JournalTable, key, &row) || slices.Contains(all, row.To) {
			break
		}
		all = append(all, row.To)
	}
	return all
}

// journal records a rename for the peers. It runs after the roster has moved to the new JID.
func journal(tx *fsm.Tx, from, to string) error {
	row := &movepb.Rename{From: from, To: to}
	for _, id := range fsm.Keys(tx, peering.PeerTable, nil) {
		row.Peers = append(row.Peers, string(id))
	}
	if len(row.Peers) == 0 {
		return nil
	}
	owner := jid.MustParse(to)
	for _, i := range append(roster.OwnItems(tx, owner), roster.Pending(tx, owner)...) {
		if name := i.Contact.String(); !user.Exists(tx, name) && !roster.Federated(tx, i.Contact) {
			row.Contacts = append(row.Contacts, name)
		}
	}
	position := uint64(tx.Time().UnixNano())
	tx.ScanBack(JournalTable, nil, nil, func(k, _ []byte) bool {
		position = max(position, binary.BigEndian.Uint64(k)+1)
		return false
	})
	expire(tx)
	key := binary.BigEndian.AppendUint64(nil, position)
	tx.Save(JournalTable, key, row)
	tx.Put(successors, []byte(from), key)
	return nil
}

func expire(tx *fsm.Tx) {
	oldest, seen := uint64(tx.Time().Add(-Retention).UnixNano()), 0
	tx.Scan(JournalTable, nil, nil, func(k, v []byte) bool {
		if seen++; seen > sweep || binary.BigEndian.Uint64(k) >= oldest {
			return false
		}
		var row movepb.Rename
		fsm.Decode(JournalTable, v, &row)
		if latest, _ := tx.Get(successors, []byte(row.From)); slices.Equal(latest, k) {
			tx.Delete(successors, []byte(row.From))
		}
		tx.Delete(JournalTable, slices.Clone(k))
		return true
	})
}
