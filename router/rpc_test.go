package router

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/log"
	"muster/router/homes"
)

// routerWithOlderPeer returns a router with two known nodes: n1 of this release, and n2, which supports only the given
// cluster version.
func routerWithOlderPeer(t *testing.T, version log.ClusterVersion) *Router {
	g := fsmtest.New(t, cluster.Module(), config.Module())
	g.Must(cluster.InitEntry(cluster.Init{ID: "c1", Name: "test", CACert: []byte("x"), Version: version, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}}))
	token := cluster.HashToken([]byte("token"))
	g.Must(cluster.TokenEntry(token, time.Now().Add(time.Hour)))
	g.Must(cluster.JoinEntry(token, cluster.Member{Name: "n2", ClusterAddr: "n2:1", NewestVersion: version}))
	return &Router{node: 1, homes: homes.New(g.M)}
}

// TestCallNodeOfTheFirstRelease checks that an RPC fails immediately if the target node would drop it.
func TestCallNodeOfTheFirstRelease(t *testing.T) {
	if _, err := routerWithOlderPeer(t, 1).CallNode(t.Context(), 2, "q", nil); !fault.Is(err, fault.NotSupported) || !strings.Contains(fault.Public(err), "node n2") {
		t.Errorf("got %v", err)
	}
}

// TestBatchFramesForAnOlderNode checks that a release without frame.Batch is sent the stanzas individually.
func TestBatchFramesForAnOlderNode(t *testing.T) {
	r := routerWithOlderPeer(t, 2)
	if r.supportsBatchFrames(2) || !r.supportsBatchFrames(1) {
		t.Errorf("the older node takes them: %v, the other one: %v", r.supportsBatchFrames(2), r.supportsBatchFrames(1))
	}
}

// TestCallOnAStoppedRouter checks that the error is not Timeout, which callers would retry in a busy loop.
func TestCallOnAStoppedRouter(t *testing.T) {
	r := routerWithOlderPeer(t, log.NewestVersion)
	r.ctx, r.cancel = context.WithCancel(t.Context())
	r.cancel()
	if _, err := r.Call(r.ctx, addr("bob"), "q", nil); !errors.Is(err, ErrStopped) {
		t.Errorf("a new RPC: %v", err)
	}
	if a := r.awaitResponse(t.Context(), nil, "q"); !errors.Is(a.err, ErrStopped) {
		t.Errorf("a pending RPC: %v", a.err)
	}
}

func TestResponseLargerThanAFrame(t *testing.T) {
	simulate(t, 2, func(g *rig) {
		want := strings.Repeat("abcde", maxReplyPart) + "end"
		g.nodes[2].r.reg.OnCallNode("large", func([]byte) []byte { return []byte(want) })
		time.Sleep(time.Second) // a node fails its RPCs to another until it has applied that node's start
		if got, err := g.nodes[1].r.CallNode(context.Background(), 2, "large", nil); err != nil || string(got) != want {
			t.Errorf("got %d of %d bytes: %v", len(got), len(want), err)
		}
	})
}
