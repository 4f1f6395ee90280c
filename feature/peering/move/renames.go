package move

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	peers "muster/feature/identity/peers/state"
	"muster/feature/peering"
	"muster/feature/peering/move/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

const (
	batchRenames = 20               // each rewrites the rosters of all contacts
	maxPending   = 200              // renames whose messages are still to be rewritten here
	domainWait   = 10 * time.Minute // for a peer's description to list the domain of a new JID
	refreshWait  = 5 * time.Second
)

// renamesJob keeps a peer's copy of the rename journal current. A peer stores how far it has applied the journal and
// is asked for that whenever it becomes reachable, so a peer that was restored from backup receives the renames again.
func (f *Feature) renamesJob(p peering.Peer) router.Job {
	return router.Job{FirstRetry: firstRetry, MaxRetry: longestRetry, Event: "peer_renames_interrupted",
		Step: func(ctx context.Context) (bool, error) { return f.sendRenames(ctx, p.ID) }}
}

// sendRenames sends the journal to a peer, and records how far the peer has applied it.
func (f *Feature) sendRenames(ctx context.Context, peerID string) (more bool, err error) {
	r := f.r.State()
	if len(state.RenamesAfter(r, peerID, 0, 1, batchBytes)) == 0 || !f.mesh.Reachable(peerID) && f.allConfirmed(peerID) {
		return false, nil
	}
	position, more, err := f.sendJournal(ctx, peerID)
	if peers.Confirmable(r, peerID, position) {
		err = cmp.Or(err, f.propose(ctx, state.ConfirmEntry(peerID, position)))
	}
	return more, err
}

// allConfirmed reports whether a peer is known to have applied the whole journal.
func (f *Feature) allConfirmed(peerID string) bool {
	return !peers.Confirmable(f.r.State(), peerID, math.MaxUint64)
}

// sendJournal returns the position that the peer has reached, and whether it has postponed the rest. A peer paces a
// bulk rename that way, so postponing is a failure only if the peer has applied nothing.
func (f *Feature) sendJournal(ctx context.Context, peerID string) (position uint64, more bool, err error) {
	position, err = f.call(ctx, peerID, methodRenames, renameBatch{})
	if err != nil {
		return 0, false, err
	}
	for start := position; ; {
		renames := f.withCorrespondents(peerID, state.RenamesAfter(f.r.State(), peerID, position, batchRenames, batchBytes))
		if len(renames) == 0 {
			return position, false, nil
		}
		ready, err := f.awaitQueued(ctx, peerID, renames, position > start)
		if err != nil || ready == 0 {
			return position, err == nil, err
		}
		renames = renames[:ready]
		reached, err := f.call(ctx, peerID, methodRenames, renameBatch{Renames: renames})
		if err != nil {
			return position, false, err
		}

		position = reached
		switch {
		case position <= start:
			return position, false, fault.New(fault.Unavailable, string(methodRenames), peerID,
				"the peer cluster has not applied a user's rename or deletion yet, so its rosters still list the old JID; check muster job list and muster move status there")
		case position < renames[len(renames)-1].Position:
			return position, true, nil
		}
	}
}

// takeRenames applies a peer's renames and deletions. It ignores those of JIDs that belong to another cluster or to a domain that the peer does not have.
func (f *Feature) takeRenames(ctx context.Context, from peering.Peer, in *renameBatch) (uint64, error) {
	r := f.r.State()
	if len(in.Renames) > batchRenames {
		return 0, fault.New(fault.TooLarge, string(methodRenames), from.Name, "the peer cluster sent more renames in one request than the protocol allows, so it was rejected; check that both clusters run compatible releases")
	}
	var renames []user.RemoteRename
	synced := map[string]bool{from.ID: true}
	for _, one := range in.Renames {
		if !user.IsAccountJID(one.From) || one.To != "" && !user.IsAccountJID(one.To) {
			return 0, fault.New(fault.BadRequest, string(methodRenames), from.Name, "the user must be a normalized JID of the form name@domain")
		}
		old, next := jid.MustParse(one.From), jid.MustParse(cmp.Or(one.To, one.From))
		if one.To != "" && !slices.Contains(from.Domains, next.Domain) && time.Since(time.Unix(0, int64(one.Position))) < domainWait {
			break
		}
		if home, routed := f.mesh.HomeOf(old); routed && !synced[home.ID] {
			synced[home.ID] = true
			f.refreshRoutes(ctx, home.ID)
		}
		if !f.mayName(from, old) || !f.mayName(from, next) {
			f.r.Logger().Warn("peer_rename_ignored", "peer", from.Name, "from", one.From, "to", one.To)
			one = user.RemoteRename{Position: one.Position}
		}
		var contacts []string
		for _, name := range one.Contacts {
			contacts = append(contacts, state.Successors(r, name)...)
		}
		one.Contacts = contacts
		renames = append(renames, one)
	}
	before := user.RenameCursor(r, from.ID)
	if len(renames) == 0 || f.indexing() || len(user.PendingRenames(r)) >= maxPending {
		return before, nil
	}
	if err := f.propose(ctx, user.RemoteRenamesEntry(from.ID, renames)); err != nil {
		return 0, err
	}
	position := user.RenameCursor(r, from.ID)
	for _, one := range renames {
		if before < one.Position && one.Position <= position {
			f.probe(one)
		}
	}
	return position, nil
}

// refreshRoutes pulls a peer's directory if it can, because a user whom it lists may have moved away since.
func (f *Feature) refreshRoutes(ctx context.Context, peerID string) {
	if !f.mesh.Reachable(peerID) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, refreshWait)
	defer cancel()
	if err := f.mesh.Sync(ctx, peerID); err != nil {
		f.r.Logger().Debug("peer_renames_interrupted", "peer", peerID, "error", err)
	}
}

// mayName reports whether a JID is, or until a moment ago may have been, one of a peer's users.
func (f *Feature) mayName(peer peering.Peer, j jid.JID) bool {
	for _, id := range peers.Homes(f.r.State(), j.String()) { // unlike HomeOf, also behind a local duplicate
		if _, ok := f.mesh.PeerByID(id); ok {
			return id == peer.ID
		}
	}
	return slices.Contains(peer.Domains, j.Domain) || f.r.IsLocalDomain(j.Domain)
}

// probe asks for a renamed user's presence on behalf of the online contacts, in case it arrived before the rename.
func (f *Feature) probe(one user.RemoteRename) {
	to, err := jid.Parse(one.To)
	if _, routed := f.mesh.HomeOf(to); err != nil || !routed {
		return
	}
	for _, name := range one.Contacts {
		if contact, err := jid.Parse(name); err == nil && f.rosters.Subscribed(f.r.State(), contact, to) && len(f.r.PresenceStore().Heads(contact)) > 0 {
			f.r.RoutePacket(stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, "", contact, to, nil))
		}
	}
}
