package state

import (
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
	remoteHolders = fsm.NewTable[[]byte, []byte]("roster.holders", fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(user.SinceHandover) // contact, user → empty
	holdersKey    = []byte("/built")                                                                                                    // → key in rosterTable of the next roster to index; empty when all are
)

const indexStep = 1000 // an IndexEntry ends with the roster that reaches this many rows

// IndexEntry adds the next rosters to the index of remote contacts.
func IndexEntry() *log.Entry { return log.New(log.RosterIndex, &emptypb.Empty{}) }

// Indexed reports whether the index of remote contacts is complete. Until then, renaming or deleting a peer cluster's
// user costs one read for each remaining roster.
func Indexed(r fsm.Reader) bool {
	next, started := r.Get(remoteHolders, holdersKey)
	return started && len(next) == 0
}

// eachUnindexed calls fn for the owners of the rosters that the index does not cover yet, until it returns false.
func eachUnindexed(tx *fsm.Tx, fn func(owner jid.JID) bool) {
	if next, _ := tx.Get(remoteHolders, holdersKey); !Indexed(tx) {
		tx.Scan(rosterTable, nil, next, func(k, _ []byte) bool { return fn(mustParse(string(k))) })
	}
}

func indexHolders(tx *fsm.Tx, _ *log.Entry) error {
	var next []byte
	rows := 0
	eachUnindexed(tx, func(owner jid.JID) bool {
		if rows++; rows > indexStep {
			next = rosterKey(owner)
			return false
		}
		for _, key := range fsm.Keys(tx, Rosters, rosterPrefix(owner)) {
			if p := fsm.SplitKey(key); !user.Exists(tx, p[1]) {
				tx.Put(remoteHolders, fsm.Key(p[1], p[0]), nil)
			}
			rows++
		}
		return true
	})
	tx.Put(remoteHolders, holdersKey, next)
	return nil
}

func indexStarted(tx *fsm.Tx) bool {
	_, ok := tx.Get(remoteHolders, holdersKey)
	return ok
}

func indexHolder(tx *fsm.Tx, owner, contact jid.JID) {
	if indexStarted(tx) && !user.Exists(tx, contact.String()) {
		tx.Put(remoteHolders, itemKey(contact, owner), nil)
	}
}

// deleteItem deletes an item's row and its index entries.
func deleteItem(tx *fsm.Tx, owner jid.JID, i Item) {
	tx.Delete(Rosters, itemKey(owner, i.Contact))
	indexApproval(tx, owner, i.Contact, i.Approved, false)
	if indexStarted(tx) {
		tx.Delete(remoteHolders, itemKey(i.Contact, owner))
	}
}

// holdersOf returns the local users who have a subscription, request or pre-approval with a peer cluster's user.
func holdersOf(tx *fsm.Tx, name string) (all []string) {
	if tx.Version() < user.SinceHandover {
		return nil
	}
	contact := mustParse(name)
	check := func(holder jid.JID) bool {
		if item, _ := Own(tx, holder, contact); item.State() != (State{}) {
			all = append(all, holder.String())
		}
		return true
	}
	eachUnindexed(tx, check)
	for _, key := range slices.Concat(fsm.Keys(tx, remoteHolders, fsm.Prefix(name)), fsm.Keys(tx, approvals, fsm.Prefix(name))) {
		_, holder := splitItemKey(key)
		check(holder)
	}
	slices.Sort(all)
	return slices.Compact(all)
}
