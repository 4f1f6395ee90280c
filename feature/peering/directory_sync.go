package peering

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"muster/feature/identity/peers/state"
	"muster/feature/identity/peers/state/peeringpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/admin/peeringapi"
	"muster/internal/fault"
	"muster/router"
	"muster/router/jobs"
)

const (
	syncJobName  = "peer-sync"
	purgeEvery   = time.Minute            // between checks for users of removed peers
	pullInterval = 200 * time.Millisecond // minimum time between pulls once in sync, which batches bulk imports
)

// syncProgress says how current the copy of a peer's directory is.
type syncProgress struct {
	Complete bool      // the digests were equal at the last pull
	Verified time.Time // when they were last equal
}

// syncStatus is the state of the directory sync with one peer. Nodes exchange it as JSON.
type syncStatus struct {
	syncProgress
	Error        string
	FailingSince time.Time // valid while Error is set
}

// syncJob returns the sync agent, which pulls the directory of each peer and deletes those of removed peers.
func (f *Feature) syncJob() router.Job {
	job := f.PerPeer(router.Job{Name: syncJobName, Where: jobs.ControlLeader}, f.pullJob)
	pulls := job.Keys
	job.Keys = func() map[string]router.Job {
		keys := pulls()
		keys["purge"] = router.Job{Name: "removed peers", Every: purgeEvery, Step: f.purgeOrphans, Event: "peer_purge_failed"}
		return keys
	}
	return job
}

// pullJob keeps the copy of one peer's directory current. Its alarms are peer-unreachable and peer-sync-failed.
func (f *Feature) pullJob(p Peer) router.Job {
	var progress syncProgress
	return router.Job{Every: pullInterval, FirstRetry: minRetry, MaxRetry: maxRetry, Event: "peer_sync_failed", OwnAlarm: true,
		Begin: func() func() { return func() { f.synced.Delete(p.ID) } },
		Step: func(ctx context.Context) (bool, error) {
			l := f.view.Load().links[p.ID]
			if l == nil || l.ctx.Err() != nil {
				return false, jobs.ErrSkipped
			}
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(l.ctx, cancel)()
			more, changes, err := f.pull(ctx, p.ID, state.Digests(f.router.State(), p.ID), progress.Complete)
			if progress.Complete = err == nil && !more; progress.Complete {
				progress.Verified = time.Now()
			}
			f.synced.Store(p.ID, progress)
			if l.ctx.Err() != nil { // the peer was removed, or the node is stopping
				return false, jobs.ErrSkipped
			}
			return more && changes > 0, err
		}}
}

// syncStatus returns the sync status of a peer; false if this node does not pull its directory.
func (f *Feature) syncStatus(id string) (s syncStatus, here bool) {
	job := f.router.Jobs().KeyStatus(syncJobName, id)
	if progress, ok := f.synced.Load(id); ok {
		s.syncProgress = progress.(syncProgress)
	}
	if err := job.Failure(); err != nil {
		s.Error, s.FailingSince = fault.Public(err), job.FailingSince
	}
	return s, job.Running && !job.Held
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
	req.IdentityDigests, req.RenameCursor = state.IdentityDigests(r, id), user.RenameCursor(r, id)
	pulled, err := methodPull.Call(ctx, f, id, pullRequest{req})
	if err != nil {
		return false, 0, err
	}
	reply := pulled.message
	if err := f.learn(ctx, id, reply.Cluster); err != nil {
		return false, 0, err
	}
	add, remove, invalid := diff(r, id, reply, digests)
	if listed := len(remove); !reply.Identified { // renames are outstanding, and must take the users' rights along first
		remove = slices.DeleteFunc(remove, func(name string) bool { return state.PassesToDuplicate(r, id, name) })
		reply.More = reply.More || len(remove) < listed
	}
	if err := f.store(ctx, id, add, remove, details(reply, req.RenameCursor)); err != nil {
		return false, 0, err
	}
	if changes = len(add) + len(remove); invalid > 0 && (!reply.More || changes == 0) {
		return false, changes, fault.New(fault.BadRequest, "peer.pull", id, fmt.Sprintf("ignored %d entries of the peer's user list that are not valid JIDs in the peer's IM domains; check the peer's user names and IM domains", invalid))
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

func (f *Feature) purgeOrphans(ctx context.Context) (_ bool, err error) {
	for _, id := range state.Orphans(f.router.State()) {
		err = cmp.Or(f.purge(ctx, id), err)
	}
	return false, err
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

// resync fetches every bucket, whatever its stored digest.
func (f *Feature) resync(ctx context.Context, in *peeringapi.Named) (*peeringapi.Synced, error) {
	p, err := f.find(in.Peer)
	if err != nil {
		return nil, err
	}
	digests := slices.Repeat([]uint64{1}, state.Buckets) // matches no bucket, not even an empty one
	out := &peeringapi.Synced{Peer: p.Name}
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
			sleep(ctx, pullInterval, nil)
		}
		more, changes, err = f.pull(ctx, peerID, state.Digests(f.router.State(), peerID), false)
	}
	return err
}
