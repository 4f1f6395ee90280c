package relay

import (
	"cmp"
	"context"
	"sync"

	"muster/feature/peering"
)

// Handle implements rpc.PeerLink.
func (f *Feature) Handle(method string, h func(ctx context.Context, peerID string, req []byte) ([]byte, error)) {
	f.mesh.Handle(method, func(ctx context.Context, from peering.Peer, req []byte) ([]byte, error) { return h(ctx, from.ID, req) })
}

// BeforeRemove registers fn to refuse the removal of a peer.
func (f *Feature) BeforeRemove(fn func(ctx context.Context, peerID string) error) {
	f.mesh.BeforeRemove(fn)
}

// PeerName returns the name of a peer, or its ID once it is removed.
func (f *Feature) PeerName(peerID string) string {
	peer, _ := f.mesh.PeerByID(peerID)
	return cmp.Or(peer.Name, peerID)
}

// Call implements rpc.PeerLink.
func (f *Feature) Call(ctx context.Context, peerID, method string, req []byte) ([]byte, error) {
	return f.mesh.Call(ctx, peerID, method, req)
}

// CallAll implements rpc.PeerLink. Peers to which this node has no stream are not waited for.
func (f *Feature) CallAll(ctx context.Context, method string, req []byte, take func(string, []byte) bool) (complete bool, unreachable []string) {
	peers := f.mesh.Peers()
	if len(peers) == 0 {
		return true, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		mu       sync.Mutex
		wg       sync.WaitGroup
		answered int
		reached  = map[string]bool{}
	)
	for _, p := range peers {
		if connected, _ := f.linkTo(p).state(); !connected {
			continue
		}
		wg.Go(func() {
			answer, err := f.mesh.Call(ctx, p.ID, method, req)
			mu.Lock()
			defer mu.Unlock()
			reached[p.ID] = err == nil && ctx.Err() == nil
			if !reached[p.ID] {
				return
			}
			answered++
			if !take(p.ID, answer) {
				cancel()
			}
		})
	}
	wg.Wait()
	for _, p := range peers {
		if !reached[p.ID] {
			unreachable = append(unreachable, p.Domains...)
		}
	}
	return answered == len(peers), unreachable
}
