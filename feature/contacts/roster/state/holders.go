package state

import (
	"iter"
	"slices"

	"google.golang.org/protobuf/types/known/emptypb"

	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

// remoteHolders indexes the items of contacts without a local account, who have no roster here that would lead to them.
// IndexEntry builds it in steps, and every write updates it from the first step on.
var (
	holderTable   = fsm.NewTable[string, string]("roster.holders", fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(user.SinceHandover)
	remoteHolders = holderTable.As[holderKey, fsm.None]()
)

// progressKey is the row of holderTable with the owner of the next roster to index. It is empty when all are indexed.
const progressKey = "/built"

const indexStep = 1000 // an IndexEntry ends with the roster that reaches this many rows

// IndexEntry adds the next rosters to the index of remote contacts.
func IndexEntry() *log.Entry { return log.New(log.RosterIndex, &emptypb.Empty{}) }

// Indexed reports whether the index of remote contacts is complete. Until then, renaming or deleting a peer cluster's
// user costs one read for each remaining roster.
func Indexed(r fsm.Reader) bool {
	next, started := holderTable.Get(r, progressKey)
	return started && next == ""
}

// unindexed iterates over the owners of the rosters that the index does not cover yet.
func unindexed(tx *fsm.Tx) iter.Seq[string] {
	if Indexed(tx) {
		return func(func(string) bool) {}
	}
	return rosterTable.Range(tx).From(holderTable.Value(tx, progressKey)).Keys()
}

func indexHolders(tx *fsm.Tx, _ *log.Entry) error {
	next, rows := "", 0
	for owner := range unindexed(tx) {
		rows++
		if rows > indexStep {
			next = owner
			break
		}

		for key := range Rosters.Keys(tx, owner) {
			if !user.Exists(tx, key.Contact) {
				remoteHolders.Add(tx, key.byContact())
			}
			rows++
		}
	}
	holderTable.Put(tx, progressKey, next)
	return nil
}

func indexStarted(tx *fsm.Tx) bool { return holderTable.Has(tx, progressKey) }

func indexHolder(tx *fsm.Tx, owner, contact jid.JID) {
	if indexStarted(tx) && !user.Exists(tx, contact.String()) {
		remoteHolders.Add(tx, keyOf(owner, contact).byContact())
	}
}

// deleteItem deletes an item's row and its index entries.
func deleteItem(tx *fsm.Tx, owner jid.JID, i Item) {
	Rosters.Delete(tx, keyOf(owner, i.Contact))
	indexApproval(tx, owner, i.Contact, i.Approved, false)
	if indexStarted(tx) {
		remoteHolders.Delete(tx, keyOf(owner, i.Contact).byContact())
	}
}

// holdersOf returns the local users who have a subscription, request or pre-approval with a peer cluster's user.
func holdersOf(tx *fsm.Tx, name string) (all []string) {
	if tx.Version() < user.SinceHandover {
		return nil
	}
	contact := mustParse(name)
	check := func(holder string) {
		if item, _ := Own(tx, mustParse(holder), contact); item.State() != (State{}) {
			all = append(all, holder)
		}
	}
	for holder := range unindexed(tx) {
		check(holder)
	}
	for key := range remoteHolders.Keys(tx, name) {
		check(key.User)
	}
	for key := range approvals.Keys(tx, name) {
		check(key.User)
	}
	slices.Sort(all)
	return slices.Compact(all)
}
