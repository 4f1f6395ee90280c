package main

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/feature/identity/peers/state"
	"muster/feature/peering"
	"muster/fsm/cluster"
	"muster/internal/network/peerlink"
	"muster/internal/testutil/slow"
)

func TestPeeringCARotation(t *testing.T) {
	slow.Test(t)
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 3), m.Add("b", 1)
		m.Peer(a, b)
		near, far := peeringOf(a.AnyReady()), peeringOf(b.AnyReady())
		awaitRotations := func(want int) {
			b.Until("the new CA", time.Minute, func() bool {
				return peerlink.Chain(state.Peers(b.AnyReady().Node().State())[0].CaChain).Rotations() == want
			})
		}
		rotate := func(confirmed bool) {
			var got peering.Rotated
			if a.MustDo("peer.rotate-ca", nil, &got); len(got.Peers) != 1 || got.Peers[0].Confirmed != confirmed {
				t.Fatalf("rotation: %+v", got)
			}
		}
		var outages atomic.Int32
		for _, h := range append(a.Hosts(), b.Hosts()...) {
			peeringOf(h).OnPeer(func(_ peering.Peer, up bool) {
				if !up {
					outages.Add(1)
				}
			})
		}
		far.HandleStream("echo", func(_ peering.Peer, c net.Conn) { _, _ = io.Copy(c, c) })
		stream, err := near.Dial(t.Context(), far.Self().ID, "echo")
		if err != nil {
			t.Fatal(err)
		}
		rotate(true)
		rotate(true)
		b.MustDo("peer.rotate-ca", nil, nil)
		time.Sleep(20 * time.Second)
		if _, err = stream.Write([]byte{1}); err == nil {
			_, err = stream.Read(make([]byte, 1))
		}
		if err != nil || outages.Load() > 0 {
			t.Errorf("the stream from before the rotations: %v; %d outages", err, outages.Load())
		}

		m.Cut(a, b) // the peer misses two rotations
		rotate(false)
		rotate(false)
		m.Heal(a, b)
		awaitRotations(4)

		leaving := a.Hosts()[2]
		if !a.Remove(leaving) {
			t.Fatal("the node was not removed")
		}
		awaitRotations(5)
		if n := leaving.Node(); n != nil {
			held, _ := cluster.Secret(n.State(), "peering.ca")
			if current, _ := cluster.Secret(a.Leader().Node().State(), "peering.ca"); string(held) == string(current) {
				t.Error("the removed node has the new key")
			}
		}
		a.CreateUsers("ann")
		m.Settle(a, b)
	})
}
