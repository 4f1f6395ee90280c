package move

import (
	"context"
	"slices"
	"sync"
	"time"

	"muster/feature/peering"
	"muster/feature/peering/move/state"
	roster "muster/feature/roster/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/stanza"
)

const (
	batchRenames = 20               // each rewrites the rosters of all contacts
	maxPending   = 200              // renames whose messages are still to be rewritten here
	domainWait   = 10 * time.Minute // for a peer's description to list the domain of a new JID
	renameRetry  = time.Second
)

// runRenames keeps each peer's copy of the rename journal current. A peer stores how far it has applied the journal and
// is asked for that whenever it becomes reachable, so a peer that was restored from backup receives the renames again.
func (f *Feature) runRenames(ctx context.Context) {
	var workers sync.WaitGroup
	defer workers.Wait()
	wakes := map[string]chan struct{}{}
	for {
		for id, wake := range wakes { // order: independent
			if _, ok := f.mesh.PeerByID(id); !ok {
				close(wake)
				delete(wakes, id)
			}
		}
		for _, p := range f.mesh.Peers() {
			if wakes[p.ID] == nil {
				wake := make(chan struct{}, 1)
				wakes[p.ID] = wake
				workers.Go(func() { f.r.Guard("peer-renames", func() { f.tellRenames(ctx, p.ID, wake) }) })
			}
			signal(wakes[p.ID])
		}
		select {
		case <-f.renamed:
		case <-ctx.Done():
			return
		}
	}
}

func (f *Feature) tellRenames(ctx context.Context, peerID string, wake <-chan struct{}) {
	for {
		select {
		case _, open := <-wake:
			if !open {
				return
			}
		case <-ctx.Done():
			return
		}
		for f.mesh.Reachable(peerID) && ctx.Err() == nil && !f.sendRenames(ctx, peerID) {
			sleep(ctx, renameRetry)
		}
	}
}

// sendRenames reports whether the peer has applied all renames.
func (f *Feature) sendRenames(ctx context.Context, peerID string) bool {
	r := f.r.State()
	if len(state.RenamesAfter(r, peerID, 0, 1, batchBytes)) == 0 {
		return true
	}
	for batch := (renameBatch{}); ; {
		var position uint64
		if err := f.call(ctx, peerID, methodRenames, batch, &position); err != nil {
			f.r.Logger().Debug("peer_renames_interrupted", "peer", peerID, "error", err)
			return false
		}
		if n := len(batch.Renames); n > 0 && position < batch.Renames[n-1].Position {
			return false
		}
		if batch.Renames = state.RenamesAfter(r, peerID, position, batchRenames, batchBytes); len(batch.Renames) == 0 {
			return true
		}
	}
}

// takeRenames applies a peer's renames. It ignores those of JIDs that belong to another cluster or to a domain that the peer does not have.
func (f *Feature) takeRenames(ctx context.Context, from peering.Peer, in *renameBatch) (uint64, error) {
	r := f.r.State()
	if len(in.Renames) > batchRenames {
		return 0, fault.New(fault.TooLarge, methodRenames, from.Name, "too many renames in one call")
	}
	var renames []user.RemoteRename
	for _, one := range in.Renames {
		if !user.IsAccountJID(one.From) || !user.IsAccountJID(one.To) {
			return 0, fault.New(fault.BadRequest, methodRenames, from.Name, "a user is a normalized name@domain")
		}
		old, next := jid.MustParse(one.From), jid.MustParse(one.To)
		if !slices.Contains(from.Domains, next.Domain) && time.Since(time.Unix(0, int64(one.Position))) < domainWait {
			break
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
	if len(renames) == 0 || len(user.PendingRenames(r)) >= maxPending {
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

// mayName reports whether a JID is, or until a moment ago may have been, one of a peer's users.
func (f *Feature) mayName(peer peering.Peer, j jid.JID) bool {
	home, routed := f.mesh.HomeOf(j)
	return (!routed || home.ID == peer.ID) && (slices.Contains(peer.Domains, j.Domain) || f.r.IsLocalDomain(j.Domain))
}

// probe asks for a renamed user's presence on behalf of the online contacts, in case it arrived before the rename.
func (f *Feature) probe(one user.RemoteRename) {
	to, err := jid.Parse(one.To)
	if _, routed := f.mesh.HomeOf(to); err != nil || !routed {
		return
	}
	for _, name := range one.Contacts {
		contact, err := jid.Parse(name)
		if item, _ := roster.Own(f.r.State(), contact, to); err == nil && item.Sub.HasTo() && len(f.r.Hot().Heads(contact)) > 0 {
			f.r.RoutePacket(stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, "", contact, to, nil))
		}
	}
}
