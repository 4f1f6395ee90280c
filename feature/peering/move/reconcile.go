package move

import (
	"cmp"
	"context"
	"slices"
	"time"

	roster "muster/feature/contacts/roster/state"
	peers "muster/feature/identity/peers/state"
	"muster/feature/peering"
	"muster/feature/peering/move/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/jobs"
)

// After a restore from backup, or that of a deleted user beside a peer of release 1.6, a subscription can be in one
// cluster's roster only. Each cluster asks the other about its users' subscriptions, and cancels those without a
// counterpart, as the answer to a probe would (RFC 6121 section 4.3.2).
// Rosters are comparable only while each cluster has applied all renames and deletions of the other.

const (
	batchPairs     = 1000           // in one call
	reconcileEvery = 24 * time.Hour // for state.Retention after a restore, for users who were duplicates or moving before
)

// reconciled is the last complete comparison with a peer.
type reconciled struct{ restore, at time.Time }

func (f *Feature) reconcileJob() router.Job {
	wake, done := jobs.NewSignal(), map[string]reconciled{}
	f.mesh.OnPeer(func(peering.Peer, bool) { wake.Send() })
	return router.Job{Name: "peer-subscriptions", Every: time.Hour, Wake: wake, Tables: []fsm.AnyTable{peers.PeerTable, cluster.InfoTable, user.DeletedTable},
		Step: func(ctx context.Context) (_ bool, failure error) {
			if f.indexing() {
				err := f.propose(ctx, roster.IndexEntry())
				return err == nil, err
			}
			userRestore := state.LatestUserRestore(f.r.State())
			for _, p := range f.mesh.Peers() {
				restore, last := slices.MaxFunc([]time.Time{f.mesh.LatestRestore(p.ID), userRestore}, time.Time.Compare), done[p.ID]
				if time.Since(restore) > state.Retention || !f.mesh.Reachable(p.ID) || last.restore.Equal(restore) && time.Since(last.at) < reconcileEvery {
					continue
				}
				if err := f.Reconcile(ctx, p.ID); err == nil {
					done[p.ID] = reconciled{restore, time.Now()}
				} else {
					failure = cmp.Or(failure, err)
				}
			}
			return false, failure
		}}
}

// indexing reports whether the index of remote contacts has yet to be completed. Only a cluster with peers needs it.
func (f *Feature) indexing() bool {
	r := f.r.State()
	return !roster.Indexed(r) && len(peers.Peers(r)) > 0
}

// Reconcile cancels the local users' subscriptions that have no counterpart on a peer.
func (f *Feature) Reconcile(ctx context.Context, peerID string) error {
	if err := f.mesh.Sync(ctx, peerID); err != nil {
		return err
	}
	r := f.r.State()
	var pairs []rosterPair
	owners := slices.Collect(user.Table.Keys(r))
	for i, owner := range owners {
		for _, item := range roster.OwnItems(r, jid.MustParse(owner)) {
			if item.Sub != roster.None && f.lastListedBy(peerID, item.Contact) {
				pairs = append(pairs, rosterPair{owner, item.Contact.String(), item.Revision})
			}
		}
		if len(pairs) < batchPairs && i < len(owners)-1 {
			continue
		}
		for part := range slices.Chunk(pairs, batchPairs) {
			if err := f.reconcilePairs(ctx, peerID, part); err != nil {
				return err
			}
		}
		pairs = nil
	}
	return nil
}

// lastListedBy reports whether a JID is routed to a peer, or was until it left the directory.
func (f *Feature) lastListedBy(peerID string, j jid.JID) bool {
	home, _ := f.mesh.HomeOf(j)
	return home.ID == peerID || !f.r.IsUser(j) && user.FormerPeer(f.r.State(), j.String()) == peerID
}

func (f *Feature) reconcilePairs(ctx context.Context, peerID string, pairs []rosterPair) error {
	r := f.r.State()
	reply, err := f.call(ctx, peerID, methodCompare, rosterPairs{user.RenameCursor(r, peerID), pairs})
	if err != nil {
		return err
	}
	if len(reply.Missing) != len(pairs) {
		return fault.New(fault.BadRequest, string(methodCompare), peerID, "the peer cluster sent a malformed peering message; check that both clusters run compatible releases")
	}
	if err := f.checkJournalApplied(peerID, reply.Position); err != nil {
		return err
	}
	for i, pair := range pairs {
		owner, contact := jid.MustParse(pair.User), jid.MustParse(pair.Contact)
		item, _ := roster.Own(r, owner, contact)
		missing := item.Sub & reply.Missing[i] & roster.Both
		if missing == roster.None || item.Revision != pair.revision || user.Moving(r, pair.User) || !f.lastListedBy(peerID, contact) {
			continue
		}
		var entries []*log.Entry
		if missing.HasTo() {
			entries = append(entries, roster.SubscriptionEntry(roster.Request{From: owner, To: contact, Type: roster.Unsubscribe}))
		}
		if missing.HasFrom() {
			entries = append(entries, roster.SubscriptionEntry(roster.Request{From: owner, To: contact, Type: roster.Unsubscribed}))
		}
		if err := f.propose(ctx, entries...); err != nil {
			return err
		}
		f.r.Logger().Info("peer_subscription_cancelled", "user", pair.User, "contact", pair.Contact, "subscription", missing.String())
	}
	return nil
}

// compare reports which subscriptions of a peer's users have no counterpart here. It reports none for a pair in which
// either JID may name another account than the peer means.
func (f *Feature) compare(_ context.Context, from peering.Peer, in *rosterPairs) (comparison, error) {
	r := f.r.State()
	if len(in.Pairs) > batchPairs {
		return comparison{}, fault.New(fault.TooLarge, string(methodCompare), from.Name, "the peer cluster sent more subscriptions in one request than the protocol allows, so it was rejected; check that both clusters run compatible releases")
	}
	out := comparison{user.RenameCursor(r, from.ID), make([]roster.Sub, len(in.Pairs))}
	for i, pair := range in.Pairs {
		if !user.IsAccountJID(pair.User) || !user.IsAccountJID(pair.Contact) {
			return comparison{}, fault.New(fault.BadRequest, string(methodCompare), from.Name, "the user must be a normalized JID of the form name@domain")
		}
		theirs := jid.MustParse(pair.User)
		item, _ := roster.Get(r, jid.MustParse(pair.Contact), theirs)
		elsewhere := !user.Exists(r, pair.Contact) && (user.HeldByPeer(r, pair.Contact) || state.Finished(r, pair.Contact) != nil)
		if !f.mayName(from, theirs) || user.Exists(r, pair.User) || elsewhere || user.Moving(r, pair.Contact) {
			continue
		}
		if !item.Sub.HasFrom() {
			out.Missing[i] |= roster.To
		}
		if !item.Sub.HasTo() && !item.Ask { // the approval may be in transit
			out.Missing[i] |= roster.From
		}
	}
	return out, f.checkJournalApplied(from.ID, in.Position)
}

// checkJournalApplied fails if this cluster has renames or deletions beyond the position that a peer has applied.
func (f *Feature) checkJournalApplied(peerID string, position uint64) error {
	if len(state.RenamesAfter(f.r.State(), peerID, position, 1, batchBytes)) == 0 {
		return nil
	}
	f.renamed.Send()
	return fault.New(fault.Unavailable, string(methodCompare), peerID, "subscriptions cannot be compared until the cluster "+f.mesh.Self().Name+" has delivered its renames and deletions of users; check muster status peer there")
}
