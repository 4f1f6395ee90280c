package membership

import (
	"context"
	"slices"
	"time"

	"muster/feature/identity/peers"
	"muster/feature/messaging/membership/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/jobs"
)

// The room's cluster sends updates to the user's cluster, and writes its own records once that has confirmed them. The
// user's cluster has records too, so a repeated call does not restore a bookmark that the user has deleted meanwhile.

// methodUpdate returns the users whose updates must be sent again later.
const methodUpdate rpc.Peer[[]update, []string] = "membership.update"

// peerRetry is the interval for updates that a peer has postponed.
const peerRetry = 30 * time.Second

func (f *Feature) peerJob(p peers.Peer) router.Job {
	var postponed []pair
	var due time.Time
	return router.Job{Every: peerRetry, Step: func(ctx context.Context) (more bool, err error) {
		b := f.backlog.Load()
		if b == nil || !f.mesh.Reachable(p.ID) {
			return false, jobs.ErrSkipped
		}
		q := b.peer(p.ID)
		if !time.Now().Before(due) {
			q.add(true, postponed...)
			postponed, due = nil, time.Now().Add(peerRetry)
		}
		batch, _ := q.take(state.MaxChanges)
		later, err := f.send(ctx, p.ID, batch)
		if err != nil {
			q.add(true, batch...)
			return false, fault.New(fault.Unavailable, string(methodUpdate), p.Name, "cannot update the room bookmarks of the users of peer "+p.Name+"; retrying: "+fault.Public(err))
		}
		postponed = append(postponed, later...)
		return q.len() > 0, nil
	}}
}

// send compares the pairs again, because they may have waited for long. It returns those that the peer has postponed.
func (f *Feature) send(ctx context.Context, peerID string, batch []pair) (postponed []pair, err error) {
	updates := slices.DeleteFunc(f.compare(batch), func(u update) bool { return u.peer != peerID })
	if len(updates) == 0 {
		return nil, nil
	}
	outward := slices.Clone(updates)
	for i := range outward {
		outward[i].Room = f.routes.MapJID(outward[i].Room, true)
	}
	later, err := methodUpdate.Call(ctx, f.mesh, peerID, outward)
	if err != nil {
		return nil, err
	}
	var changes []state.Change
	for _, u := range updates {
		if slices.Contains(later, u.User) {
			postponed = append(postponed, u.pair)
		} else {
			changes = append(changes, state.Change{Room: u.Room, User: u.User, Record: u.Record})
		}
	}
	return postponed, f.write(ctx, changes)
}

// serveUpdate accepts updates only for the calling peer's own rooms.
func (f *Feature) serveUpdate(ctx context.Context, from peers.Peer, updates []update) ([]string, error) {
	if len(updates) > state.MaxChanges {
		return nil, fault.New(fault.BadRequest, string(methodUpdate), from.Name, "malformed request")
	}
	var accepted []update
	var later []string
	for _, u := range updates {
		if !user.IsAccountJID(u.User) || !user.IsAccountJID(u.Room) {
			return nil, fault.New(fault.BadRequest, string(methodUpdate), from.Name, "malformed JID")
		}
		room := jid.MustParse(u.Room)
		if !f.r.IsPeerService(room) || f.routes.PeerID(room) != from.ID {
			return nil, fault.New(fault.Forbidden, string(methodUpdate), u.Room, "the room "+u.Room+" is not routed to the calling cluster")
		}
		if f.settled(u.User) && !f.mesh.Withheld(from.ID, jid.MustParse(u.User)) {
			accepted = append(accepted, u)
		} else {
			later = append(later, u.User)
		}
	}
	if err := f.apply(ctx, accepted, true); err != nil {
		return nil, err
	}
	return later, nil
}
