package peering

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"muster/feature/peering/state"
	"muster/feature/peering/state/peeringpb"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/router"
	"muster/router/jobs"
)

const (
	purgeEvery   = time.Minute            // between checks for users of removed peers
	pullInterval = 200 * time.Millisecond // minimum time between pulls once in sync, which batches bulk imports
)

// agent pulls each peer's directory while this node leads the control log.
type agent struct {
	mu      sync.Mutex
	wakeJob jobs.Signal
	pullers map[string]*puller // by peer ID
}

// puller syncs one peer, independently of the others.
type puller struct {
	link   *link
	cancel context.CancelFunc
	retry  chan struct{}

	// Under agent.mu.
	status syncStatus
}

// syncStatus is the state of the directory sync with one peer.
type syncStatus struct {
	Complete     bool      // the digests were equal at the last pull
	Verified     time.Time // when they were last equal
	Error        string
	FailingSince time.Time // valid while Error is set
}

// job returns the agent's job.
func (a *agent) job(f *Feature) router.Job {
	return router.Job{Name: "peer-sync", Where: jobs.ControlLeader, Every: purgeEvery, Wake: a.wakeJob, Event: "peer_purge_failed",
		Begin: func() func() { return func() { a.assign(f, nil) } },
		Step: func(ctx context.Context) (_ bool, err error) {
			if !restore.Pending(f.router.State()) {
				a.assign(f, f.view.Load().links)
			}
			for _, id := range state.Orphans(f.router.State()) {
				err = cmp.Or(f.purge(ctx, id), err)
			}
			return false, err
		}}
}

// assign runs one puller for each link, and stops the others.
func (a *agent) assign(f *Feature, links map[string]*link) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, p := range a.pullers {
		if links[id] != p.link {
			p.cancel()
			delete(a.pullers, id)
		}
	}
	for id, l := range links {
		if a.pullers[id] != nil {
			continue
		}
		ctx, cancel := context.WithCancel(l.ctx)
		p := &puller{link: l, cancel: cancel, retry: make(chan struct{}, 1)}
		if a.pullers == nil {
			a.pullers = map[string]*puller{}
		}
		a.pullers[id] = p
		f.spawn(func() { a.follow(ctx, f, id, p) })
	}
}

// wake ends a puller's backoff when the peer's reachability changes. Failures until then were the link's.
func (a *agent) wake(id string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if p := a.pullers[id]; p != nil {
		p.status.FailingSince = time.Now()
		signal(p.retry)
	}
}

// status returns the sync status of a peer; false if the agent runs on another node.
func (a *agent) status(id string) (syncStatus, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if p := a.pullers[id]; p != nil {
		return p.status, true
	}
	return syncStatus{}, false
}

func (a *agent) follow(ctx context.Context, f *Feature, id string, p *puller) {
	for wait, backoff := false, minRetry; ctx.Err() == nil; {
		more, changes, err := f.pull(ctx, id, state.Digests(f.router.State(), id), wait)
		wait = err == nil && !more
		if a.record(p, wait, err) && ctx.Err() == nil {
			f.router.Logger().Warn("peer_sync_failed", "peer", p.link.peer.Load().Name, "error", err)
		}
		switch {
		case err != nil:
			pause(ctx, backoff, p.retry)
			backoff = min(2*backoff, maxRetry)
		case !more || changes == 0:
			backoff = minRetry
			pause(ctx, pullInterval, nil)
		}
	}
}

// record updates the status and reports whether err is the first of a series.
func (a *agent) record(p *puller, complete bool, err error) (first bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := &p.status
	if s.Complete = complete; complete {
		s.Verified = time.Now()
	}
	if err == nil {
		s.Error = ""
		return false
	}
	if first = s.Error == ""; first {
		s.FailingSince = time.Now()
	}
	s.Error = fault.Public(err)
	return first
}

// pull fetches and stores the peer's description and the buckets that differ from digests, which it updates.
// It reports whether more buckets differ, and how many users it added or removed.
func (f *Feature) pull(ctx context.Context, id string, digests []uint64, wait bool) (more bool, changes int, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*pullWait)
	defer cancel()
	if err := f.barrier(ctx); err != nil {
		return false, 0, err
	}
	r := f.router.State()
	req := &peeringpb.PullRequest{Cluster: f.describe(), Digests: digests, Known: fingerprint(state.Peer(r, id)), Wait: wait}
	if info, _ := cluster.Get(r); info.Version >= user.SinceHandover {
		req.IdentityDigests, req.RenameCursor = state.IdentityDigests(r, id), user.RenameCursor(r, id)
	}
	body, err := f.Call(ctx, id, methodPull, fsm.Encode(req))
	if err != nil {
		return false, 0, err
	}
	var reply peeringpb.PullReply
	if err := decode(body, &reply); err != nil {
		return false, 0, err
	}
	if err := f.learn(ctx, id, reply.Cluster); err != nil {
		return false, 0, err
	}
	add, remove, invalid := diff(r, id, &reply, digests)
	if listed := len(remove); !reply.Identified { // renames are outstanding, and must take the users' rights along first
		remove = slices.DeleteFunc(remove, func(name string) bool { return state.PassesToDuplicate(r, id, name) })
		reply.More = reply.More || len(remove) < listed
	}
	if err := f.store(ctx, id, add, remove, details(&reply, req.RenameCursor)); err != nil {
		return false, 0, err
	}
	if changes = len(add) + len(remove); invalid > 0 && (!reply.More || changes == 0) {
		return false, changes, fault.New(fault.BadRequest, "peer.pull", id, fmt.Sprintf("ignored %d directory entries that are not valid JIDs in the peer's IM domains", invalid))
	}
	return reply.More, changes, nil
}

// details returns the display names and identities in a reply.
func details(reply *peeringpb.PullReply, renameCursor uint64) state.Details {
	all := state.Details{DisplayNames: map[string]string{}, RenameCursor: renameCursor}
	if reply.Identified {
		all.Identities = map[string]uint64{}
	}
	for _, b := range reply.Buckets {
		for i, name := range b.Users {
			all.DisplayNames[name] = state.At(b.DisplayNames, i)
			if reply.Identified {
				all.Identities[name] = state.At(b.Identities, i)
			}
		}
	}
	return all
}

// diff compares the received buckets with the stored ones, and sets their digests. add includes users whose display name or identity has changed.
func diff(r fsm.Reader, id string, reply *peeringpb.PullReply, digests []uint64) (add, remove []string, invalid int) {
	for _, b := range reply.Buckets {
		if b.Number >= state.Buckets {
			invalid++
			continue
		}
		users := slices.Sorted(slices.Values(b.Users))
		stored := state.Bucket(r, id, int(b.Number))
		digests[b.Number] = 0
		for i, name := range b.Users {
			bucket, term := state.Hash(name)
			display := state.At(b.DisplayNames, i)
			digests[b.Number] += term + state.NameTerm(name, display)
			if _, found := slices.BinarySearch(stored, name); found {
				if old, _ := state.StoredName(r, id, name); old == display && (!reply.Identified || state.ListedIdentity(r, id, name) == state.At(b.Identities, i)) {
					continue
				}
			}
			if bucket == int(b.Number) && len(display) <= user.MaxDisplayName && state.ValidUser(name, reply.Cluster.Domains) {
				add = append(add, name)
			} else {
				invalid++
			}
		}
		for _, name := range stored {
			if _, found := slices.BinarySearch(users, name); !found {
				remove = append(remove, name)
			}
		}
	}
	return add, remove, invalid
}

// store proposes one entry at a time, so that other writes get their turn.
func (f *Feature) store(ctx context.Context, id string, add, remove []string, d state.Details) error {
	for names := range slices.Chunk(add, state.MaxChanges) {
		if err := f.router.Propose(ctx, state.UsersEntry(id, names, nil, d)); err != nil {
			return err
		}
	}
	for names := range slices.Chunk(remove, state.MaxChanges) {
		if err := f.router.Propose(ctx, state.UsersEntry(id, nil, names, d)); err != nil {
			return err
		}
	}
	return nil
}

// purge deletes the directory of a removed peer.
func (f *Feature) purge(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	r := f.router.State()
	var names []string
	for bucket := 0; bucket < state.Buckets && state.Peer(r, id) == nil; bucket++ {
		if names = append(names, state.Bucket(r, id, bucket)...); len(names) >= state.MaxChanges/2 || bucket == state.Buckets-1 {
			if err := f.store(ctx, id, nil, names, state.Details{}); err != nil {
				return err
			}
			names = nil
		}
	}
	return nil
}

// Synced is the result of peer.sync.
type Synced struct {
	Peer    string `json:"peer"`
	Users   int    `json:"users"`
	Changes int    `json:"changes"`
}

// resync fetches every bucket, whatever its stored digest.
func (f *Feature) resync(ctx context.Context, in *Named) (*Synced, error) {
	p, err := f.find(in.Peer)
	if err != nil {
		return nil, err
	}
	digests := slices.Repeat([]uint64{1}, state.Buckets) // matches no bucket, not even an empty one
	out := &Synced{Peer: p.Name}
	for more, rounds := true, 0; more && rounds < state.Buckets; rounds++ {
		var changes int
		if more, changes, err = f.pull(ctx, p.ID, digests, false); err != nil {
			return nil, err
		}
		out.Changes += changes
	}
	out.Users = state.Count(f.router.State(), p.ID)
	return out, nil
}

// Sync pulls a peer's pending directory changes now. When it returns, this node's state has
// every change that the peer's node had applied at the time of the call.
func (f *Feature) Sync(ctx context.Context, peerID string) (err error) {
	for more, changes := true, 1; more && err == nil; {
		if changes == 0 { // a removal waits for the peer's renames
			pause(ctx, pullInterval, nil)
		}
		more, changes, err = f.pull(ctx, peerID, state.Digests(f.router.State(), peerID), false)
	}
	return err
}
