package peering

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"muster/feature/identity/peers/state"
	"muster/feature/identity/peers/state/peeringpb"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/network/peerlink"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/jobs"
)

const secretCA = "peering.ca"

// methodPinCA takes the caller's description, and succeeds when the peer has stored it.
const methodPinCA rpc.Peer[description, rpc.None] = "ca.pin"

type description = protobuf[*peeringpb.Cluster]

var (
	textCARotated = phrase.New("peer.ca-rotated", "The peering CA was replaced. Create a new backup: a cluster that is restored to an earlier moment must be paired again.")
	textCAPending = phrase.New("peer.ca-pending", "the peer accepts the previous CA until its next directory sync: %s")
)

// storedCA is the content of the secret. Before the first rotation there is none.
type storedCA struct {
	peerlink.Issuer
	RemovedNodes int `json:"removed_nodes"` // how many nodes had left the cluster when the key was created
}

// currentCA returns the CA that issues this cluster's peering certificates.
func (f *Feature) currentCA() (ca storedCA, err error) {
	text, err := f.secrets.Open(secretCA)
	if err == nil && text != "" {
		err = json.Unmarshal([]byte(text), &ca)
	}
	if err != nil || !peerlink.Chain(ca.Chain).BeginsWith(f.host.Identity.Fingerprint()) { // a new cluster key starts a new chain
		return storedCA{}, fault.Wrap(err, fault.Internal, "peer.ca", secretCA)
	}
	return ca, nil
}

// removedNodes returns the IDs of all former nodes, including those that a restore has replaced.
func removedNodes(r fsm.Reader) (ids []uint32) {
	info := cluster.InfoTable.Value(r, fsm.None{})
	for id := uint32(1); id <= info.LastNode; id++ {
		if _, member := cluster.NodeByID(r, id); !member {
			ids = append(ids, id)
		}
	}
	return ids
}

// rotationJob replaces the CA whenever a node that has its key leaves the cluster.
func (f *Feature) rotationJob() router.Job {
	return router.Job{Name: "peer-ca", Where: jobs.ControlLeader, AfterRestore: true, Event: "peer_ca_rotation_failed",
		Tables: []fsm.AnyTable{cluster.NodeTable, cluster.InfoTable, state.LocalTable},
		Step: func(ctx context.Context) (bool, error) {
			r := f.router.State()
			if f.host.Identity == nil || state.LocalName(r) == "" {
				return false, nil
			}
			if ca, err := f.currentCA(); err != nil || ca.RemovedNodes == len(removedNodes(r)) {
				return false, err
			}
			return false, f.replaceCA(ctx)
		}}
}

// replaceCA stores a successor of the current CA. Of two concurrent calls one fails, so that the chain never forks.
func (f *Feature) replaceCA(ctx context.Context) error {
	r := f.router.State()
	removed := removedNodes(r)
	if err := f.awaitDeparture(ctx, removed); err != nil {
		return err
	}
	unchanged := cluster.SecretTable.Unchanged(r, secretCA)
	old, err := f.currentCA()
	if err != nil {
		return err
	}
	next, err := f.host.Identity.Rotate(old.Issuer)
	if err != nil {
		return err
	}
	text, _ := json.Marshal(storedCA{next, len(removed)}) // plain data
	sealed, err := f.secrets.Seal(secretCA, string(text))
	if err != nil {
		return err
	}
	entry, err := fsm.If(unchanged, cluster.SecretEntry(secretCA, sealed))
	if err != nil {
		return err
	}
	if err := f.router.Propose(ctx, entry); err != nil {
		return err
	}
	f.router.Logger().Info("peer_ca_rotated", "rotations", peerlink.Chain(next.Chain).Rotations())
	return nil
}

// awaitDeparture waits until the removed nodes no longer receive the control log, from which they would get the new key.
func (f *Feature) awaitDeparture(ctx context.Context, removed []uint32) error {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	for _, id := range removed {
		for f.host.ReceivesLog != nil && f.host.ReceivesLog(id) {
			if !sleep(ctx, minRetry, nil) {
				return fault.New(fault.Unavailable, "peer.rotate-ca", "", fmt.Sprintf("the peering CA cannot be rotated while the removed node %d is still a Raft member; check muster status", id))
			}
		}
	}
	return nil
}

// Rotated is the result of peer.rotate-ca.
type Rotated struct {
	operation.Sentence
	Peers []PinnedCA `json:"peers"`
}

// PinnedCA says whether a peer refuses the previous CA.
type PinnedCA struct {
	Peer      string `json:"peer"`
	Confirmed bool   `json:"confirmed"`
	Problem   string `json:"problem"`
}

func (f *Feature) rotateCA(ctx context.Context, _ *struct{}) (*Rotated, error) {
	if err := f.barrier(ctx); err != nil {
		return nil, err
	}
	if f.host.Identity == nil {
		return nil, errNotReady
	}
	if err := f.ready(); err != nil {
		return nil, err
	}
	if err := f.replaceCA(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	peers, self := f.Peers(), description{f.describe()}
	out := &Rotated{Text: textCARotated.Text(), Peers: make([]PinnedCA, len(peers))}
	var calls sync.WaitGroup
	for i, p := range peers {
		calls.Go(func() {
			_, err := methodPinCA.Call(ctx, f, p.ID, self)
			out.Peers[i] = PinnedCA{Peer: p.Name, Confirmed: err == nil}
			if err != nil {
				out.Peers[i].Problem = textCAPending.Text(fault.Public(err))
			}
		})
	}
	calls.Wait()
	return out, nil
}

func (f *Feature) servePinCA(ctx context.Context, from Peer, d description) (rpc.None, error) {
	return rpc.None{}, f.learn(ctx, from.ID, d.message)
}
