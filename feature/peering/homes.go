package peering

import (
	"slices"
	"strings"
	"sync"
	"time"

	"muster/feature/identity/peers/state"
	"muster/fsm/user"
	"muster/internal/jid"
)

// maxCachedHomes bounds the cache of HomeOf, at about 100 bytes each.
const maxCachedHomes = 1 << 16

// homeCache holds the routes of recently addressed users. The directory itself stays on disk.
type homeCache struct {
	mu      sync.RWMutex
	version uint64 // counts invalidations: a route read before one is not cached after it
	links   map[jid.JID]*link
}

func (h *homeCache) get(j jid.JID) (*link, uint64) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.links[j], h.version
}

func (h *homeCache) put(j jid.JID, l *link, version uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.version != version {
		return
	}
	if h.links == nil || len(h.links) >= maxCachedHomes {
		h.links = map[jid.JID]*link{}
	}
	h.links[jid.JID{Local: strings.Clone(j.Local), Domain: strings.Clone(j.Domain)}] = l // a copy: j may point into a stanza's buffer
}

func (h *homeCache) forget(j jid.JID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.version++
	delete(h.links, j)
}

func (h *homeCache) clear() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.version++
	h.links = nil
}

// HomeOf returns the peer to which a user is routed. A local account takes precedence;
// among peers, the one that listed the JID first does.
func (f *Feature) HomeOf(j jid.JID) (Peer, bool) {
	if j.Local == "" || !f.HasDomain(j.Domain) {
		return Peer{}, false
	}
	j = j.Bare()
	l, version := f.homes.get(j)
	if l != nil {
		return *l.peer.Load(), true
	}
	r, name := f.router.State(), j.String()
	if ids := state.Homes(r, name); len(ids) > 0 { // a removed peer's JID has no route until the purge has revoked its rights
		if l := f.view.Load().links[ids[0]]; l != nil && !user.Exists(r, name) {
			f.homes.put(j, l, version)
			return *l.peer.Load(), true
		}
	}
	return Peer{}, false
}

// Lists reports whether a peer's directory has the user, even if the JID is routed elsewhere as a duplicate.
func (f *Feature) Lists(peerID string, j jid.JID) bool {
	return slices.Contains(state.Homes(f.router.State(), j.Bare().String()), peerID)
}

func (f *Feature) moved(name string) {
	j, err := jid.Parse(name)
	if err != nil {
		return
	}
	f.homes.forget(j)
	for _, fn := range hooks(f, &f.onMoved) {
		fn(j)
	}
}

// Withheld reports whether a peer would still give a local user the rights of an earlier account with the same JID.
func (f *Feature) Withheld(peerID string, j jid.JID) bool {
	r, name := f.router.State(), j.Bare().String()
	return state.Unconfirmed(r, peerID, name) && user.Exists(r, name)
}

// LatestRestore returns when this cluster or a peer was last restored from a backup, or the Unix epoch if neither was.
func (f *Feature) LatestRestore(peerID string) time.Time {
	r := f.router.State()
	return time.Unix(max(generation(r), state.Peer(r, peerID).GetGeneration()), 0)
}
