package walls

import (
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"time"

	"muster/feature/contacts/blocking/state"
	"muster/feature/peering"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
	"muster/router"
	"muster/router/jobs"
)

// One node pulls each peer's walls and stores them in the control log. It compares contents and keeps no cursor, so
// an interrupted update, or a restore on either side, is repaired by the next pull.

const (
	pullPause       = 250 * time.Millisecond // between pulls, which coalesces bulk changes
	pullRetry       = 2 * time.Second
	membersPerEntry = 2000
)

func (f *Feature) setupPeers(reg *router.Registry) {
	methodPull.Handle(f.mesh, f.servePull)
	reg.Schedule(f.mesh.PerPeer(router.Job{Name: "peer-walls", Where: jobs.ControlLeader}, f.pullJob))
}

// pullJob keeps the copy of one peer's walls current.
func (f *Feature) pullJob(p peering.Peer) router.Job {
	var digest string // of the stored export
	return router.Job{Every: pullPause, MaxRetry: pullRetry, Step: func(ctx context.Context) (bool, error) {
		known := digest
		digest = "" // after an error or a panic, the next pull fetches everything
		peer, ok := f.mesh.PeerByID(p.ID)
		if !ok {
			return false, jobs.ErrSkipped
		}

		next, err := f.pull(ctx, peer, known)
		if err != nil {
			return false, fault.New(fault.Unavailable, string(methodPull), peer.Name, "cannot update the ethical walls of peer "+peer.Name+", so the last copy applies: "+fault.Public(err))
		}
		digest = next
		return false, nil
	}}
}

// pull stores a peer's export unless it has the known digest, and returns its digest.
func (f *Feature) pull(ctx context.Context, peer peering.Peer, known string) (string, error) {
	body, err := methodPull.Call(ctx, f.mesh, peer.ID, known)
	if err != nil || len(body) == 0 {
		return known, err
	}

	var in export
	if err := json.Unmarshal(body, &in); err != nil {
		return "", &fault.Error{Code: fault.BadRequest, Op: string(methodPull), Subject: peer.Name, Text: "malformed reply", Err: err}
	}
	return digestOf(body), f.proposeEach(ctx, updates(f.r.State(), state.PeerCopy{ID: peer.ID, Name: peer.Name, Walls: in.Walls}, in.Members))
}

func (f *Feature) proposeEach(ctx context.Context, entries []*log.Entry) error {
	for _, e := range entries {
		if err := f.propose(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

// updates returns the entries that make the stored copy equal to a peer's report. Additions come first and removals
// last, so that users whom both versions separate are never in contact.
func updates(r fsm.Reader, next state.PeerCopy, members map[string][]string) (entries []*log.Entry) {
	wanted := map[state.PeerMember]bool{}
	for party, jids := range members {
		for _, j := range jids {
			wanted[state.PeerMember{Party: party, JID: j}] = true
		}
	}
	add := maps.Clone(wanted)
	var remove []state.PeerMember
	state.EachPeerMember(r, func(peerID string, m state.PeerMember, former []string) {
		switch {
		case peerID != next.ID:
		case wanted[m] && len(former) == 0:
			delete(add, m)
		case !m.Confirmed(former, wanted):
			remove = append(remove, m)
		}
	})
	for part := range slices.Chunk(followedLast(add), membersPerEntry) {
		entries = append(entries, state.PeerMembersEntry(next.ID, part, nil))
	}
	stored := state.PeerCopy{ID: next.ID}
	if len(next.Walls) == 0 {
		next = stored
	}
	for _, c := range state.PeerCopies(r) {
		if c.ID == next.ID {
			stored = c
		}
	}
	if !reflect.DeepEqual(stored, next) {
		entries = append(entries, state.PeerWallsEntry(next))
	}
	for part := range slices.Chunk(remove, membersPerEntry) {
		entries = append(entries, state.PeerMembersEntry(next.ID, nil, part))
	}
	return entries
}

// followedLast orders additions so that a restore between two entries never finds state.Followed without the account's
// memberships.
func followedLast(additions map[state.PeerMember]bool) []state.PeerMember {
	var members, followed []state.PeerMember
	for m := range additions {
		if m.IsFollowed() {
			followed = append(followed, m)
		} else {
			members = append(members, m)
		}
	}
	return append(members, followed...)
}
