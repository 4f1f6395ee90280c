package peering

import (
	"bytes"
	"context"
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	"muster/feature/identity/peers/state"
	"muster/feature/identity/peers/state/peeringpb"
	moves "muster/feature/peering/move/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/rpc"
)

const methodPull rpc.Peer[pullRequest, pullReply] = "directory.pull"

type (
	pullRequest = protobuf[*peeringpb.PullRequest]
	pullReply   = protobuf[*peeringpb.PullReply]
)

const (
	pullWait    = 30 * time.Second       // for a change, before a pull is answered with none
	pullUsers   = 5000                   // a reply ends with the bucket that reaches this many
	confirmPoll = 100 * time.Millisecond // between checks of whether the peer has confirmed all deletions
)

// localDirectory is this cluster's users by bucket. A node builds it when a peer first pulls from it.
type localDirectory struct {
	mu      sync.Mutex
	buckets []localBucket // nil: not built
	changed chan struct{} // closed at the next change; nil if nobody waits
}

type localBucket struct {
	digest         uint64
	users          []string // sorted
	displayNames   []string // of users
	identities     []uint64 // of users
	identityDigest uint64
}

// set is idempotent, because the change feed may repeat what the initial scan saw.
func (d *localDirectory) set(r fsm.Reader, name string) (changed bool) {
	u, exists := user.Get(r, name)
	n, term := state.Hash(name)
	b := &d.buckets[n]
	before, identitiesBefore := b.digest, b.identityDigest
	i, found := slices.BinarySearch(b.users, name)
	if found {
		b.identityDigest -= state.IdentityTerm(name, b.identities[i])
		b.identities = slices.Delete(b.identities, i, i+1)
		b.digest -= term + state.NameTerm(name, b.displayNames[i])
		b.users, b.displayNames = slices.Delete(b.users, i, i+1), slices.Delete(b.displayNames, i, i+1)
	}
	if exists {
		b.identities = slices.Insert(b.identities, i, state.Identity(r, name))
		b.identityDigest += state.IdentityTerm(name, b.identities[i])
		b.digest += term + state.NameTerm(name, u.DisplayName)
		b.users, b.displayNames = slices.Insert(b.users, i, name), slices.Insert(b.displayNames, i, u.DisplayName)
	}
	return b.digest != before || b.identityDigest != identitiesBefore
}

func (d *localDirectory) update(r fsm.Reader, c fsm.Change) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.buckets != nil && d.set(r, user.Table.KeyOf(c)) {
		d.notify()
	}
}

func (d *localDirectory) notify() {
	if d.changed != nil {
		close(d.changed)
		d.changed = nil
	}
}

// wake makes waiting pulls compare again.
func (d *localDirectory) wake() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.notify()
}

func (d *localDirectory) drop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.buckets = nil
	d.notify()
}

// compare returns the buckets whose digests differ, and a channel that is closed at the next change.
func (d *localDirectory) compare(r fsm.Reader, req *peeringpb.PullRequest, withIdentities bool) (*peeringpb.PullReply, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.buckets == nil {
		d.buckets = make([]localBucket, state.Buckets)
		for _, name := range slices.Collect(user.Table.Keys(r)) {
			d.set(r, name)
		}
	}
	if d.changed == nil {
		d.changed = make(chan struct{})
	}
	reply, users := new(peeringpb.PullReply), 0
	for n, b := range d.buckets {
		if b.digest == req.Digests[n] && (!withIdentities || b.identityDigest == req.IdentityDigests[n]) {
			continue
		}
		if reply.More = users >= pullUsers; reply.More {
			break
		}
		reply.Buckets = append(reply.Buckets, &peeringpb.Bucket{Number: uint32(n), Users: slices.Clone(b.users), DisplayNames: slices.Clone(b.displayNames)})
		users += len(b.users)
	}
	return reply, d.changed
}

// differences is compare for a peer. It adds the identities, unless the peer has renames or deletions to apply first:
// it would take a renamed user for a replaced one.
func (f *Feature) differences(peerID string, req *peeringpb.PullRequest) (*peeringpb.PullReply, <-chan struct{}) {
	r := f.router.State()
	current := func() bool { return len(moves.RenamesAfter(r, peerID, req.RenameCursor, 1, 1)) == 0 }
	withIdentities := len(req.IdentityDigests) > 0 && current()
	reply, changed := f.local.compare(r, req, withIdentities)
	if withIdentities {
		for _, b := range reply.Buckets {
			for _, name := range b.Users {
				b.Identities = append(b.Identities, state.Identity(r, name)) // f.local may lag behind the journal
			}
		}
		reply.Identified = current()
	}
	return reply, changed
}

func fingerprint(c *peeringpb.Cluster) []byte {
	sum := sha256.Sum256(fsm.Encode(c))
	return sum[:]
}

// servePull answers a peer's sync agent. It holds the request until something differs, so changes arrive at once.
func (f *Feature) servePull(ctx context.Context, from Peer, in pullRequest) (pullReply, error) {
	req := in.message
	if len(req.Digests) != state.Buckets || len(req.IdentityDigests) != 0 && len(req.IdentityDigests) != state.Buckets {
		return pullReply{}, fault.New(fault.BadRequest, "peer.pull", from.Name, "the peer's directory sync request is malformed: it has the wrong number of digests, so it was rejected; check that both clusters run compatible releases")
	}
	if err := f.barrier(ctx); err != nil {
		return pullReply{}, err
	}
	if req.Cluster != nil { // a probe sends none
		if err := f.learn(ctx, from.ID, req.Cluster); err != nil {
			return pullReply{}, err
		}
	}
	for deadline := time.Now().Add(pullWait); ; {
		reply, changed := f.differences(from.ID, req)
		if len(reply.Buckets) > 0 && state.DeletionsUnconfirmed(f.router.State(), from.ID) {
			if !time.Now().Before(deadline) || !sleep(ctx, confirmPoll, nil) {
				return pullReply{}, fault.New(fault.Unavailable, "peer.pull", from.Name, "the cluster "+f.Self().Name+" has not finished notifying its peers of deleted users; check muster status peer there")
			}
			continue
		}
		reply.Cluster = f.describe() // after the users, so that it has their domains
		staleCursor := len(req.IdentityDigests) > 0 && !reply.Identified
		if !req.Wait || staleCursor || len(reply.Buckets) > 0 || !bytes.Equal(req.Known, fingerprint(reply.Cluster)) || !time.Now().Before(deadline) {
			return pullReply{reply}, nil
		}
		if !sleep(ctx, time.Until(deadline), changed) {
			return pullReply{}, errNotReady
		}
	}
}
