package peering

import (
	"context"
	"sync"
	"time"

	"muster/feature/identity/peers/state"
	"muster/feature/identity/peers/state/peeringpb"
	"muster/fsm"
	"muster/internal/operation"
)

// Test is the input of peer.test.
type Test struct {
	Peer string `json:"peer" label:"Peer" arg:"" optional:"" help:"Name of the peer. Default: all peers."`
}

// Tested is the result of peer.test.
type Tested struct {
	operation.Remark
	operation.Verdict
	Probes []Probe `json:"probes"`
}

// Probe is a test connection from this node to one node of a peer.
type Probe struct {
	Peer    string `json:"peer"`
	Node    string `json:"node"`
	Address string `json:"address"`
	DNS     string `json:"dns"`
	TCP     string `json:"tcp"`
	TLS     string `json:"tls"`
	Sync    string `json:"sync"` // ok: that node's directory digests equal the stored ones
	MS      int64  `json:"ms"`
	Problem string `json:"problem"`
}

func (f *Feature) test(ctx context.Context, in *Test) (*Tested, error) {
	f.refresh()
	peers := f.Peers()
	if in.Peer != "" {
		p, err := f.find(in.Peer)
		if err != nil {
			return nil, err
		}
		peers = []Peer{p}
	}
	out := &Tested{Probes: []Probe{}}
	if len(peers) == 0 {
		out.Text = textNoPeers.Text()
		return out, nil
	}
	if err := f.ready(); err != nil {
		return nil, err
	}
	var probes []func()
	for _, p := range peers {
		for _, n := range p.Nodes {
			if l, i := f.view.Load().links[p.ID], len(out.Probes); l != nil {
				out.Probes = append(out.Probes, Probe{})
				probes = append(probes, func() { out.Probes[i] = l.probe(ctx, n) })
			}
		}
	}
	var running sync.WaitGroup
	for _, probe := range probes {
		running.Go(probe)
	}
	running.Wait()
	for _, p := range out.Probes {
		out.Failed = out.Failed || p.Problem != ""
	}
	return out, nil
}

// probe opens a new connection to a node and compares directories without storing anything.
func (l *link) probe(ctx context.Context, n Node) Probe {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	peer, start, sync := l.peer.Load(), time.Now(), StateUnknown
	c, stage, err := l.connect(ctx, &endpoint{Node: n}, openCalls, nil)
	if err == nil {
		defer c.Close()
		defer context.AfterFunc(ctx, func() { _ = c.Close() })()
		sync, err = l.compare(c, n)
	} else if stage == stageAccess {
		sync = StateFailed
	}
	a := attemptOf(stage, err)
	return Probe{Peer: peer.Name, Node: n.Name, Address: n.Address, DNS: stateOf(stageDNS, a), TCP: stateOf(stageTCP, a), TLS: stateOf(stageTLS, a),
		Sync: sync, MS: time.Since(start).Milliseconds(), Problem: a.Error}
}

func (l *link) compare(c *conn, n Node) (string, error) {
	req := &peeringpb.PullRequest{Digests: state.Digests(l.f.router.State(), l.peer.Load().ID)}
	body, failure, err := exchange(c, string(methodPull), fsm.Encode(req))
	if err != nil {
		failure = lost(n.Address, err)
	}
	var reply peeringpb.PullReply
	if failure == nil {
		failure = decode(body, &reply)
	}
	switch {
	case failure != nil:
		return StateFailed, failure
	case len(reply.Buckets) > 0:
		return StateSyncing, nil
	}
	return StateOK, nil
}
