package state

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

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
	JournalTable = fsm.NewTable[uint64, *movepb.Rename]("move.renames", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(peering.Since)   // by position
	successors   = fsm.NewTable[string, uint64]("move.successors", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(peering.Since)        // old JID → position of its latest rename
	releases     = fsm.NewTable[string, uint64]("move.releases", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(user.SinceHandover)     // old JID → position of its latest rename or deletion
	acquisitions = fsm.NewTable[string, uint64]("move.acquisitions", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(user.SinceHandover) // new JID → position of the latest rename to it
)

// maxSuccessors is how many consecutive renames of one user Successors follows.
const maxSuccessors = 8

// RenamesAfter returns the renames after a position that concern a peer: limit at most, and about maxBytes.
func RenamesAfter(r fsm.Reader, peerID string, position uint64, limit, maxBytes int) (all []user.RemoteRename) {
	for at, row := range JournalTable.Range(r).From(position + 1).All() {
		if slices.Contains(row.Peers, peerID) {
			all = append(all, user.RemoteRename{Position: at, From: row.From, To: row.To, Contacts: row.Contacts,
				Account: row.Account, Retained: row.Retained})
			maxBytes -= proto.Size(row)
		}
		if len(all) >= limit || maxBytes <= 0 {
			break
		}
	}
	return all
}

// LatestUserRestore returns when a deleted user was last restored, or the zero time if the journal has no such row.
func LatestUserRestore(r fsm.Reader) time.Time {
	for position, row := range JournalTable.Range(r).Backward().All() {
		if row.To != "" && user.IsAlias(row.From) {
			return time.Unix(0, int64(position))
		}
	}
	return time.Time{}
}

// ReleasePosition returns the position of the latest rename or deletion of a JID if it concerns a peer, and otherwise 0.
func ReleasePosition(r fsm.Reader, peerID, name string) uint64 {
	return positionIn(r, releases, peerID, name)
}

// AcquisitionPosition is ReleasePosition for the latest rename to a JID.
func AcquisitionPosition(r fsm.Reader, peerID, name string) uint64 {
	return positionIn(r, acquisitions, peerID, name)
}

func positionIn(r fsm.Reader, index *fsm.Table[string, uint64], peerID, name string) uint64 {
	position, ok := index.Get(r, name)
	if !ok || !slices.Contains(JournalTable.Value(r, position).Peers, peerID) {
		return 0
	}
	return position
}

// Successors returns a JID and those that its user got by recent renames. A peer may know the user by any of them.
func Successors(r fsm.Reader, name string) []string {
	all := []string{name}
	for len(all) <= maxSuccessors {
		position, renamed := successors.Get(r, all[len(all)-1])
		if !renamed {
			break
		}
		row, ok := JournalTable.Get(r, position)
		if !ok || slices.Contains(all, row.To) {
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
		next, ok := releases.Get(r, name)
		if !ok {
			next = successors.Value(r, name) // before cluster version 6
		}
		if next <= position {
			break
		}

		for at, row := range JournalTable.Range(r).After(position).Limit(nextReleaseReach).All() {
			if row.From == name {
				next = at
				break
			}
		}
		name, position = JournalTable.Value(r, next).To, next
		all = append(all, name)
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
	row.Peers = slices.AppendSeq(row.Peers, peering.PeerTable.Keys(tx))
	if len(row.Peers) == 0 {
		return
	}
	deleted := row.To == ""
	row.Contacts = peerContacts(tx, jid.MustParse(cmp.Or(row.To, row.From)), deleted)
	position := uint64(tx.Time().UnixNano())
	if last, _, ok := JournalTable.Range(tx).Backward().First(); ok {
		position = max(position, last+1)
	}
	expire(tx)
	JournalTable.Put(tx, position, row)
	if tx.Version() >= user.SinceHandover {
		releases.Put(tx, row.From, position)
		if !deleted {
			acquisitions.Put(tx, row.To, position)
		}
	}
	if deleted {
		successors.Delete(tx, row.From)
	} else {
		successors.Put(tx, row.From, position)
	}
	for _, id := range row.Peers {
		peering.AwaitConfirmation(tx, id, row.From, position, deleted || user.IsReserved(tx, row.From), row.Account) // a restored user must be listed with the rights back
	}
}

// expire deletes old rows, up to the first that a peer has not confirmed.
func expire(tx *fsm.Tx) {
	oldest := uint64(tx.Time().Add(-Retention).UnixNano())
	for position, row := range JournalTable.Range(tx).Before(oldest).Limit(sweep).All() {
		if slices.ContainsFunc(row.Peers, func(id string) bool { return peering.Unconfirmed(tx, id, row.From) }) {
			return
		}

		unindex := func(t *fsm.Table[string, uint64], name string) {
			if latest, ok := t.Get(tx, name); ok && latest == position {
				t.Delete(tx, name)
			}
		}
		unindex(successors, row.From)
		unindex(releases, row.From)
		unindex(acquisitions, row.To)
		JournalTable.Delete(tx, position)
	}
}

// refuseRedate refuses if the journal has a position after now. Peers have stored it.
func refuseRedate(tx *fsm.Tx, now time.Time) (bool, error) {
	if !JournalTable.Range(tx).After(uint64(now.UnixNano())).Empty() {
		return false, tx.CannotRedate(user.HolderChangeAhead)
	}
	return false, nil
}
