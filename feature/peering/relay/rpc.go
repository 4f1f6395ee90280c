package relay

import (
	"cmp"
	"context"
	"sync"

	"muster/feature/peering"
)

// Handle registers the handler of a call from peers.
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

// Call calls one peer.
func (f *Feature) Call(ctx context.Context, peerID, method string, req []byte) ([]byte, error) {
	return f.mesh.Call(ctx, peerID, method, req)
}

// CallAll calls all peers at once and passes their answers to take, one at a time, until it returns false or ctx ends.
// It reports whether every peer has answered. Peers to which this node has no stream are not waited for.
func (f *Feature) CallAll(ctx context.Context, method string, req []byte, take func(peerID string, answer []byte) (more bool)) (complete bool) {
	complete, _ = f.callAll(ctx, method, req, take)
	return complete
}

// QueryAll is like CallAll, but returns the IM domains of the peers that failed to answer.
// A peer whose release lacks the method has not failed.
func (f *Feature) QueryAll(ctx context.Context, method string, req []byte, take func(peerID string, answer []byte) (more bool)) (unreachable []string) {
	_, unreachable = f.callAll(ctx, method, req, take)
	return unreachable
}

func (f *Feature) callAll(ctx context.Context, method string, req []byte, take func(string, []byte) bool) (complete bool, unreachable []string) {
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
			if answered++; !take(p.ID, answer) {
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
