package directory

import (
	"context"
	"maps"
	"slices"
	"time"

	"muster/feature/identity/peers"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
)

// Peers often share one LDAP directory. A peer's user who is renamed there looks like a new user here, so the peers
// are asked for the entry IDs before accounts are created.

// methodAccounts takes LDAP entry IDs, and returns the JIDs of those with an account.
const methodAccounts rpc.Peer[[]string, map[string]string] = "directory.accounts"

const (
	idsPerCall  = 2000
	peerTimeout = 15 * time.Second // for one call
)

func (f *Feature) serveAccounts(ctx context.Context, _ peers.Peer, ids []string) (map[string]string, error) {
	if len(ids) > idsPerCall {
		return nil, fault.New(fault.BadRequest, string(methodAccounts), "", "a peer cluster sent a malformed lookup of LDAP accounts; check that both clusters run compatible releases")
	}
	if barrier := f.router.Executor().Barrier; barrier != nil {
		if err := barrier(ctx); err != nil {
			return nil, err
		}
	}
	slices.Sort(ids)
	accounts := map[string]string{}
	user.Scan(f.router.State(), "", "", func(u user.User) bool {
		if _, asked := slices.BinarySearch(ids, u.Directory.ID); asked && u.Directory.ID != "" {
			accounts[u.Directory.ID] = u.Name
		}
		return true
	})
	return accounts, nil
}

// peerAccounts returns the JIDs that the users have on a peer, by entry ID.
func (f *Feature) peerAccounts(ctx context.Context, peerID string, users []user.User) (map[string]string, error) {
	accounts := map[string]string{}
	for batch := range slices.Chunk(users, idsPerCall) {
		var ids []string
		for _, u := range batch {
			ids = append(ids, u.Directory.ID)
		}
		ctx, cancel := context.WithTimeout(ctx, peerTimeout)
		found, err := methodAccounts.Call(ctx, f.mesh, peerID, ids)
		cancel()
		if err != nil {
			return nil, err
		}
		maps.Copy(accounts, found)
	}
	return accounts, nil
}

// dropPeerUsers skips the creation of users who have an account on a peer. After an error the plan has no creations.
func (f *Feature) dropPeerUsers(ctx context.Context, pl *userPlan) error {
	if f.router.Live().Bool(setMatchByName) {
		return nil
	}
	for _, peer := range f.mesh.Peers() {
		accounts, err := f.peerAccounts(ctx, peer.ID, pl.creations)
		if err != nil {
			pl.creations = nil
			return fault.New(fault.Unavailable, "directory.users", peer.Name, textUsersPeerFailed.Text(peer.Name, fault.Public(err)))
		}
		pl.creations = slices.DeleteFunc(pl.creations, func(u user.User) bool {
			name, exists := accounts[u.Directory.ID]
			if exists {
				pl.skip(u.Name, textUsersPeerAccount.Text(name, peer.Name))
			}
			return exists
		})
	}
	return nil
}

// RecordEntryID links an account that arrives from a peer to its LDAP entry, so that a rename right after the move is
// recognized. The source's ID is not used, because it may come from another directory. A failure is left to the next poll.
func (f *Feature) RecordEntryID(ctx context.Context, who jid.JID) {
	if u, ok := user.Get(f.router.State(), who.String()); !ok || !u.FollowsDirectory() || !f.recordsAccounts() || !f.accounts.Polls(who.Domain) {
		return
	}
	lookup, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	if states, err := f.accounts.Accounts(lookup, []jid.JID{who}); err == nil && states[who].ID != "" {
		f.Observe(ctx, who, states[who])
	}
}
