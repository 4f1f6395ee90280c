package roster

import (
	"context"
	"fmt"
	"slices"

	"muster/feature/contacts/roster/state"
	peering "muster/feature/identity/peers/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/rpc"
	"muster/log"
)

// importMethod returns the reasons for refusals under the keys of their pairs.
const importMethod rpc.Peer[map[int]PeerPair, map[int]string] = "roster.import"

// ImportPeers reaches the peer clusters of imported contacts.
type ImportPeers interface {
	rpc.PeerLink
	Owns(peerID string, j jid.JID) bool
	PeerName(peerID string) string
}

// PeerPair is an imported subscription of a local user to a peer cluster's user.
type PeerPair struct {
	User    string `json:"user"`
	Contact string `json:"contact"`
	OneWay  bool   `json:"one_way"`
}

// UseImportPeers enables ImportAtPeers and serves the peers' imports. Call it before the router starts.
func (f *Feature) UseImportPeers(p ImportPeers) {
	f.importPeers = p
	importMethod.Handle(p, f.importFromPeer)
}

// ImportAtPeers writes the contacts' halves of the subscriptions, with one call per peer. It returns the failures
// under the keys of their pairs. A repeat changes nothing.
func (f *Feature) ImportAtPeers(ctx context.Context, pairs map[int]PeerPair) map[int]error {
	byPeer, failed := map[string]map[int]PeerPair{}, map[int]error{}
	for i, p := range pairs { // order: independent
		id := ""
		if homes := peering.Homes(f.reg.Router().State(), p.Contact); len(homes) > 0 {
			id = homes[0]
		}
		if byPeer[id] == nil {
			byPeer[id] = map[int]PeerPair{}
		}
		byPeer[id][i] = p
	}
	for id, some := range byPeer { // order: independent
		refused, err := importMethod.Call(ctx, f.importPeers, id, some)
		for i, p := range some { // order: independent
			why := refused[i]
			if err != nil {
				why = fault.Public(err)
			}
			if why != "" {
				failed[i] = fault.New(fault.NotAcceptable, string(importMethod), p.Contact,
					"the contact shows no presence, because peer "+f.importPeers.PeerName(id)+" did not store the subscription ("+why+"); check that peer and import the row again")
			}
		}
	}
	return failed
}

func (f *Feature) importFromPeer(ctx context.Context, peerID string, pairs map[int]PeerPair) (map[int]string, error) {
	r, refused := f.reg.Router(), map[int]string{}
	var entries []*log.Entry
	var rows []int
	var targets []string
	subscribe := func(row int, from, to jid.JID) {
		targets = append(targets, from.String()+" to "+to.String())
		for _, q := range []state.Request{{From: from, To: to, Type: state.Subscribe}, {From: to, To: from, Type: state.Subscribed}} {
			e := state.SubscriptionEntry(q)
			e.Idempotent = true
			entries, rows = append(entries, e), append(rows, row)
		}
	}
	for i, p := range pairs { // order: independent
		remote, err := jid.Parse(p.User)
		if err != nil || !f.importPeers.Owns(peerID, remote) || !user.Exists(r.State(), p.Contact) {
			refused[i] = "one of the users is unknown there"
			continue
		}
		local := jid.MustParse(p.Contact)
		have, _ := state.Own(r.State(), local, remote)
		if !have.Sub.HasFrom() {
			subscribe(i, remote, local)
		}
		if !p.OneWay && !have.Sub.HasTo() {
			subscribe(i, local, remote)
		}
	}
	if len(entries) > 0 {
		ctx = operation.As(ctx, operation.Caller{Name: "peer " + f.importPeers.PeerName(peerID), Surface: "system"})
		audited, done := r.Executor().Attach(ctx, string(importMethod), fmt.Sprintf("%d subscriptions", len(targets)))
		slices.Sort(targets)
		operation.NameTargets(audited, targets)

		results, err := r.Proposer().Propose(audited, entries...)
		done(err)
		if err != nil {
			return nil, err
		}
		for i, res := range results {
			if res.Err != nil {
				refused[rows[i]] = fault.Public(res.Err)
			}
		}
	}
	return refused, nil
}
