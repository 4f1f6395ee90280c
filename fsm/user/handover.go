package user

import (
	"math"
	"time"

	"muster/fsm"
	"muster/log"
)

// Rights and queued messages name a JID, but belong to an account. A peer cluster's user can leave the directory
// without being deleted, for example when the peer is removed. The rights stay, because the user may return. They are
// revoked in the entry that hands the JID over to another account.

// SinceHandover is the cluster version from which a JID's next holder inherits nothing from a peer cluster's user.
const SinceHandover log.ClusterVersion = 6

// Tables of handovers.
var (
	former        = fsm.NewTable[string, string]("user.former", fsm.Naming(fsm.WithPeer, fsm.Internal)).Since(SinceHandover)         // JID that no peer lists any more → ID of the peer that it was routed to
	HandoverTable = fsm.NewTable[string, handover]("user.handovers", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(SinceHandover) // a JID's latest handover
)

type handover struct {
	At    int64  // Unix nanoseconds
	Local string // takenLocally or empty
}

// takenLocally marks a handover to a local account.
const takenLocally = "\x01"

// Unlisted records that the last peer cluster that listed a JID no longer does.
func Unlisted(tx *fsm.Tx, name, peerID string) {
	if !Exists(tx, name) || shelved.Has(tx, name) { // else the rights are the local account's
		former.Put(tx, name, peerID)
	}
}

// FormerPeer returns the peer ID that Unlisted has recorded, or "".
func FormerPeer(r fsm.Reader, name string) string { return former.Value(r, name) }

// TakeFormerPeer deletes the record of Unlisted and returns its peer ID, or "" if there is none.
func TakeFormerPeer(tx *fsm.Tx, name string) string {
	id, ok := former.Get(tx, name)
	if ok {
		former.Delete(tx, name)
	}
	if journalState(tx, name) != "" {
		former.Delete(tx, journalKey(name))
	}
	return id
}

// From cluster version 7, former also records what the peer's journal of renames and deletions says about the JID.
const (
	journalAwaited  = "awaited"  // the peer had renames outstanding, and the user's may be among them
	journalReported = "reported" // the user was renamed or deleted
)

func journalKey(name string) string { return name + "\x00journal" }

func journalState(r fsm.Reader, name string) string { return former.Value(r, journalKey(name)) }

func setJournalState(tx *fsm.Tx, name, state string) {
	if tx.Version() >= SinceAccountIDs && FormerPeer(tx, name) != "" {
		former.Put(tx, journalKey(name), state)
	}
}

// AwaitJournal records that an unlisted user may have been renamed, which the peer has yet to report.
func AwaitJournal(tx *fsm.Tx, name string) { setJournalState(tx, name, journalAwaited) }

// RevokePeerUser revokes the rights of the peer cluster's user who had a JID, as the deletion of that user would.
// A local account with the JID is not affected.
func RevokePeerUser(tx *fsm.Tx, name string) error {
	switch h := HooksOf(tx.Modules()...); {
	case !Exists(tx, name):
		return h.deletePeerUser(tx, name, nil)
	case shelved.Has(tx, name):
		return h.deleteShelved(tx, name, nil)
	}
	return nil
}

// takeOver runs before a new or renamed account gets a JID. It revokes the rights of a former peer user with that JID.
func (h Hooks) takeOver(tx *fsm.Tx, name string, local bool) error {
	journal := journalState(tx, name)
	if local && journal == journalAwaited { // the rights must be able to follow the rename
		return h.shelve(tx, name)
	}
	if TakeFormerPeer(tx, name) == "" {
		return nil
	}
	var err error
	if journal == journalReported {
		err = h.deleteContact(tx, name, nil)
	} else {
		err = h.deletePeerUser(tx, name, nil)
	}
	putHandover(tx, name, tx.Time().UnixNano(), local)
	return err
}

// vacate runs before the rights of a peer cluster's user move to a new JID. It revokes those of that JID's earlier holder.
func (h Hooks) vacate(tx *fsm.Tx, from, to string) error {
	if err := runRename(tx, from, to, h.RenamingContact); err != nil {
		return err
	}
	if !Exists(tx, to) {
		return h.takeOver(tx, to, false)
	}
	if TakeFormerPeer(tx, to) != "" {
		return h.deleteShelved(tx, to, nil)
	}
	return nil
}

func handoverOf(r fsm.Reader, name string) (at int64, local bool) {
	row := HandoverTable.Value(r, name)
	return row.At, row.Local != ""
}

func putHandover(tx *fsm.Tx, name string, at int64, local bool) {
	if tx.Version() < SinceHandover || at == 0 {
		return
	}
	row := handover{At: at}
	if local {
		row.Local = takenLocally
	}
	HandoverTable.Put(tx, name, row)
}

// copyHandover runs at a rename, which takes along the whole queue of the old JID, including stanzas for other accounts.
func copyHandover(tx *fsm.Tx, from, to string) {
	at, local := handoverOf(tx, from)
	if Exists(tx, from) && shelved.Has(tx, from) {
		at, local = tx.Time().UnixNano(), true
	}
	other, otherLocal := handoverOf(tx, to)
	putHandover(tx, to, max(at, other), local || otherLocal)
}

// QueueCutoff returns the time until which stanzas that were queued for a peer cluster were meant for another account
// than the JID's present holder. It returns the zero time if the JID has had no other holder.
func QueueCutoff(r fsm.Reader, name string) time.Time {
	switch at, local := handoverOf(r, name); {
	case (local || shelved.Has(r, name)) && Exists(r, name):
		return time.Unix(0, math.MaxInt64)
	case at != 0:
		return time.Unix(0, at)
	}
	return time.Time{}
}

// HeldByPeer reports whether a JID's present or latest holder is a peer cluster's user.
func HeldByPeer(r fsm.Reader, name string) bool {
	return former.Has(r, name) || RemoteTable.Value(r, name) == PeerTransport
}
