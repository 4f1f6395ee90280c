package walls

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	"muster/feature/peering"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/rpc"
)

const (
	// methodPull takes the digest of the caller's last export, and returns the current export, or nothing if it is the same.
	// The export stays encoded, because the digest is that of its bytes.
	methodPull rpc.Peer[string, []byte] = "walls.pull"

	pullWait = 30 * time.Second // for a change, before a pull is answered with nothing
)

// export is what a cluster reports to its peers. It never includes another cluster's walls.
type export struct {
	Walls []state.Wall
	// Members has, by party key, the members of the wall groups in Walls, and this cluster's members of the other groups of any wall in the mesh.
	// Deleted members who can be restored are listed by alias, so that a restore puts them behind the walls at once.
	// It also has state.Followed for the predecessors of each member.
	Members map[string][]string
}

func exportOf(r fsm.Reader) export {
	out := export{Walls: state.AllWalls(r), Members: map[string][]string{}}
	all := meshWalls(r)
	restorable := sync.OnceValue(func() map[string][]groups.Member { return groups.RestorableMembers(r) })

	for _, w := range all {
		for _, p := range slices.Concat(w.Sides[0], w.Sides[1]) {
			if _, done := out.Members[p.Key()]; !done && isLocalParty(&w, p) {
				out.addMembers(r, p, restorable()[p.GroupID()])
			}
		}
	}

	out.addFollowed(r)
	return out
}

func (e export) addFollowed(r fsm.Reader) {
	jids := slices.Concat(slices.Collect(maps.Values(e.Members))...)
	slices.Sort(jids) // for a stable digest

	for _, name := range slices.Compact(jids) {
		user.Predecessors(r, name, func(alias, present string) {
			m := state.Followed(alias, present)
			e.Members[m.Party] = append(e.Members[m.Party], m.JID)
		})
	}
}

// encodeExport reads one state, because a deletion or a restore in between could drop the account from the export.
func (f *Feature) encodeExport() ([]byte, error) {
	view, release, err := fsm.Consistent(f.r.State())
	if err != nil {
		return nil, err
	}
	defer release()
	return json.Marshal(exportOf(view))
}

// presumedKey is the key in export.Members of a party's presumed members.
func presumedKey(p state.Party) string { return p.Key() + state.PresumedSuffix }

func digestOf(body []byte) string {
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:])
}

// servePull holds a peer's request until the export differs from the peer's copy, so that changes arrive at once.
func (f *Feature) servePull(ctx context.Context, _ peering.Peer, known string) ([]byte, error) {
	if barrier := f.r.Executor().Barrier; barrier != nil { // a node that is behind would lift the newest walls
		if err := barrier(ctx); err != nil {
			return nil, err
		}
	}
	timeout := time.NewTimer(pullWait)
	defer timeout.Stop()
	for {
		changed := f.compiled.next()
		body, err := f.encodeExport()
		if err != nil || digestOf(body) != known {
			return body, err
		}
		select {
		case <-changed:
		case <-timeout.C:
			return nil, nil
		case <-ctx.Done():
			return nil, fault.New(fault.Unavailable, string(methodPull), "", "the peer's node is stopping; try again shortly")
		}
	}
}

// addMembers reports a party's members on this cluster.
func (e export) addMembers(r fsm.Reader, p state.Party, deleted []groups.Member) {
	e.Members[p.Key()] = nil
	add := func(m groups.Member) bool {
		key := p.Key()
		if m.Presumed() {
			key = presumedKey(p)
		}
		e.Members[key] = append(e.Members[key], m.JID)
		return true
	}

	groups.EachMember(r, p.GroupID(), "", add)
	for _, m := range deleted {
		add(m)
	}
}
