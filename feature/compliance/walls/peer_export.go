package walls

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"time"

	"muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	"muster/feature/peering"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
)

const (
	// methodPull takes the digest of the caller's last export, and returns the current export, or nothing if it is the same.
	methodPull = "walls.pull"
	pullWait   = 30 * time.Second // for a change, before a pull is answered with nothing
)

// export is what a cluster reports to its peers. It never includes another cluster's walls.
type export struct {
	Walls []state.Wall
	// Members has, by party key, the members of the wall groups in Walls, and this cluster's members of the other groups of any wall in the mesh.
	Members  map[string][]string
	Enforces bool // the cluster applies its peers' walls
}

func storesPeerWalls(r fsm.Reader) bool {
	return cluster.AtLeast(r, state.SincePeerWalls)
}

func exportOf(r fsm.Reader) export {
	out := export{Walls: state.AllWalls(r), Members: map[string][]string{}, Enforces: storesPeerWalls(r)}
	for _, w := range meshWalls(r) {
		for _, p := range slices.Concat(w.Sides[0], w.Sides[1]) {
			if _, done := out.Members[p.Key()]; !done && isLocalParty(&w, p) {
				out.addMembers(r, p)
			}
		}
	}
	return out
}

// presumedKey is the key in export.Members that repeats a party's presumed members. Earlier releases store and ignore it.
func presumedKey(p state.Party) string { return p.Key() + "\npresumed" }

func (e export) addMembers(r fsm.Reader, p state.Party) {
	var all []string
	groups.EachMember(r, p.GroupID(), "", func(m groups.Member) bool {
		all = append(all, m.JID)
		if m.Presumed() {
			e.Members[presumedKey(p)] = append(e.Members[presumedKey(p)], m.JID)
		}
		return true
	})
	e.Members[p.Key()] = all
}

func digestOf(body []byte) string {
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:])
}

// servePull holds a peer's request until the export differs from the peer's copy, so that changes arrive at once.
func (f *Feature) servePull(ctx context.Context, _ peering.Peer, known []byte) ([]byte, error) {
	if barrier := f.r.Executor().Barrier; barrier != nil { // a node that is behind would lift the newest walls
		if err := barrier(ctx); err != nil {
			return nil, err
		}
	}
	timeout := time.NewTimer(pullWait)
	defer timeout.Stop()
	for {
		changed := f.compiled.next()
		body, err := json.Marshal(exportOf(f.r.State()))
		if err != nil || digestOf(body) != string(known) {
			return body, err
		}
		select {
		case <-changed:
		case <-timeout.C:
			return nil, nil
		case <-ctx.Done():
			return nil, fault.New(fault.Unavailable, methodPull, "", "the peer's node is stopping; try again shortly")
		}
	}
}
