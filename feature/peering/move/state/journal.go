package state

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	roster "muster/feature/contacts/roster/state"
	peering "muster/feature/identity/peers/state"
	"muster/feature/peering/move/state/movepb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

// The journal lists renames and deletions. A row's position is its time in Unix nanoseconds, so that positions keep rising after a restore from backup.
var (
	JournalTable = fsm.NewTable[[]byte, []byte]("move.renames", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(peering.Since)           // position → Rename
	successors   = fsm.NewTable[[]byte, []byte]("move.successors", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(peering.Since)        // old JID → position of its latest rename
	releases     = fsm.NewTable[[]byte, []byte]("move.releases", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(user.SinceHandover)     // old JID → position of its latest rename or deletion
	acquisitions = fsm.NewTable[[]byte, []byte]("move.acquisitions", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(user.SinceHandover) // new JID → position of the latest rename to it
)

// maxSuccessors is how many consecutive renames of one user Successors follows.
const maxSuccessors = 8

// RenamesAfter returns the renames after a position that concern a peer: limit at most, and about maxBytes.
func RenamesAfter(r fsm.Reader, peerID string, position uint64, limit, maxBytes int) (all []user.RemoteRename) {
	r.Scan(JournalTable, nil, binary.BigEndian.AppendUint64(nil, position+1), func(k, v []byte) bool {
		var row movepb.Rename
		if fsm.Decode(JournalTable, v, &row); slices.Contains(row.Peers, peerID) {
			all = append(all, user.RemoteRename{Position: binary.BigEndian.Uint64(k), From: row.From, To: row.To, Contacts: row.Contacts,
				Account: row.Account, Retained: row.Retained})
			maxBytes -= len(v)
		}
		return len(all) < limit && maxBytes > 0
	})
	return all
}

// LatestUserRestore returns when a deleted user was last restored, or the zero time if the journal has no such row.
func LatestUserRestore(r fsm.Reader) (at time.Time) {
	r.ScanBack(JournalTable, nil, nil, func(k, v []byte) bool {
		var row movepb.Rename
		if fsm.Decode(JournalTable, v, &row); row.To != "" && user.IsAlias(row.From) {
			at = time.Unix(0, int64(binary.BigEndian.Uint64(k)))
		}
		return at.IsZero()
	})
	return at
}

// ReleasePosition returns the position of the latest rename or deletion of a JID if it concerns a peer, and otherwise 0.
func ReleasePosition(r fsm.Reader, peerID, name string) uint64 {
	return positionIn(r, releases, peerID, name)
}

// AcquisitionPosition is ReleasePosition for the latest rename to a JID.
func AcquisitionPosition(r fsm.Reader, peerID, name string) uint64 {
	return positionIn(r, acquisitions, peerID, name)
}

func positionIn(r fsm.Reader, index fsm.AnyTable, peerID, name string) uint64 {
	key, ok := r.Get(index, []byte(name))
	if !ok {
		return 0
	}
	var row movepb.Rename
	if fsm.Load(r, JournalTable, key, &row); !slices.Contains(row.Peers, peerID) {
		return 0
	}
	return binary.BigEndian.Uint64(key)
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

// nextReleaseReach is how many journal rows LaterJIDs searches for a JID's next release before it assumes the latest.
const nextReleaseReach = 200

// LaterJIDs returns the JID that an account got at a position, and those that it has had since. The last is "" if it was deleted.
func LaterJIDs(r fsm.Reader, name string, position uint64) []string {
	all := []string{name}
	for name != "" && len(all) <= maxSuccessors {
		key, ok := r.Get(releases, []byte(name))
		if !ok {
			key, ok = r.Get(successors, []byte(name)) // before cluster version 6
		}
		if !ok || binary.BigEndian.Uint64(key) <= position {
			break
		}
		var row movepb.Rename
		left := nextReleaseReach
		r.Scan(JournalTable, nil, binary.BigEndian.AppendUint64(nil, position+1), func(k, v []byte) bool {
			if fsm.Decode(JournalTable, v, &row); row.From == name {
				key = slices.Clone(k)
			}
			left--
			return row.From != name && left > 0
		})
		fsm.Load(r, JournalTable, key, &row)
		name, position, all = row.To, binary.BigEndian.Uint64(key), append(all, row.To)
	}
	return all
}

// ConfirmEntry records that a peer has applied the journal up to a position.
func ConfirmEntry(peerID string, position uint64) *log.Entry {
	return log.New(log.MoveConfirm, &movepb.Confirm{Peer: peerID, Position: position})
}

func confirm(tx *fsm.Tx, body *movepb.Confirm) error {
	peering.Confirm(tx, body.Peer, body.Position)
	return nil
}

// journalRename runs after the roster has moved to the new JID.
func journalRename(tx *fsm.Tx, from, to string) error {
	journal(tx, &movepb.Rename{From: from, To: to})
	return nil
}

// journalDeletion runs while the user still has a roster.
func journalDeletion(tx *fsm.Tx, name string) error {
	id := user.VacatedBy(tx, name)
	_, retained := user.DeletedOwner(tx, name)
	journal(tx, &movepb.Rename{From: name, Account: []byte(id), Retained: retained})
	return nil
}

// peerContacts returns the users of peers who may have a user in their rosters.
func peerContacts(tx *fsm.Tx, owner jid.JID, deleted bool) (names []string) {
	var all []jid.JID
	if deleted { // the stanzas that end these subscriptions may still be queued
		all = roster.Removed(tx, owner)
	}
	for _, i := range append(roster.OwnItems(tx, owner), roster.Pending(tx, owner)...) {
		all = append(all, i.Contact)
	}
	for _, contact := range all {
		if name := contact.String(); !user.Exists(tx, name) && !roster.Federated(tx, contact) {
			names = append(names, name)
		}
	}
	return names
}

// journal records a rename or a deletion for the present peers.
func journal(tx *fsm.Tx, row *movepb.Rename) {
	for _, id := range fsm.Keys(tx, peering.PeerTable, nil) {
		row.Peers = append(row.Peers, string(id))
	}
	if len(row.Peers) == 0 {
		return
	}
	deleted := row.To == ""
	row.Contacts = peerContacts(tx, jid.MustParse(cmp.Or(row.To, row.From)), deleted)
	position := uint64(tx.Time().UnixNano())
	tx.ScanBack(JournalTable, nil, nil, func(k, _ []byte) bool {
		position = max(position, binary.BigEndian.Uint64(k)+1)
		return false
	})
	expire(tx)
	key := binary.BigEndian.AppendUint64(nil, position)
	tx.Save(JournalTable, key, row)
	if tx.Version() >= user.SinceHandover {
		tx.Put(releases, []byte(row.From), key)
		if !deleted {
			tx.Put(acquisitions, []byte(row.To), key)
		}
	}
	if deleted {
		tx.Delete(successors, []byte(row.From))
	} else {
		tx.Put(successors, []byte(row.From), key)
	}
	for _, id := range row.Peers {
		peering.AwaitConfirmation(tx, id, row.From, position, deleted || user.IsReserved(tx, row.From), row.Account) // a restored user must be listed with the rights back
	}
}

// expire deletes old rows, up to the first that a peer has not confirmed.
func expire(tx *fsm.Tx) {
	oldest, seen := uint64(tx.Time().Add(-Retention).UnixNano()), 0
	tx.Scan(JournalTable, nil, nil, func(k, v []byte) bool {
		if seen++; seen > sweep || binary.BigEndian.Uint64(k) >= oldest {
			return false
		}
		var row movepb.Rename
		fsm.Decode(JournalTable, v, &row)
		if slices.ContainsFunc(row.Peers, func(id string) bool { return peering.Unconfirmed(tx, id, row.From) }) {
			return false
		}
		unindex := func(t fsm.AnyTable, name string) {
			if latest, _ := tx.Get(t, []byte(name)); slices.Equal(latest, k) {
				tx.Delete(t, []byte(name))
			}
		}
		unindex(successors, row.From)
		unindex(releases, row.From)
		unindex(acquisitions, row.To)
		tx.Delete(JournalTable, slices.Clone(k))
		return true
	})
}

// refuseRedate refuses if the journal has a position after now. Peers have stored it.
func refuseRedate(tx *fsm.Tx, now time.Time) (_ bool, err error) {
	tx.Scan(JournalTable, nil, binary.BigEndian.AppendUint64(nil, uint64(now.UnixNano())+1), func(_, _ []byte) bool {
		err = tx.CannotRedate(user.HolderChangeAhead)
		return false
	})
	return false, err
}
