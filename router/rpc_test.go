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
	"muster/internal/rpc"
	"muster/log"
	"muster/router/homes"
)

// routerWithPeer returns a router with two known nodes.
func routerWithPeer(t *testing.T) *Router {
	g := fsmtest.New(t, cluster.Module(), config.Module())
	g.Must(cluster.InitEntry(cluster.Init{ID: "c1", Name: "test", CACert: []byte("x"), Node: cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}}))
	token := cluster.HashToken([]byte("token"))
	g.Must(cluster.TokenEntry(token, time.Now().Add(time.Hour)))
	g.Must(cluster.JoinEntry(token, cluster.Member{Name: "n2", ClusterAddr: "n2:1", NewestVersion: log.NewestVersion}))
	return &Router{node: 1, homes: homes.New(g.M)}
}

// TestCallOnAStoppedRouter checks that the error is not Timeout, which callers would retry in a busy loop.
func TestCallOnAStoppedRouter(t *testing.T) {
	r := routerWithPeer(t)
	r.ctx, r.cancel = context.WithCancel(t.Context())
	r.cancel()
	if _, err := r.Call(r.ctx, addr("bob"), rpc.Actor[[]byte, []byte]("q"), nil); !errors.Is(err, ErrStopped) {
		t.Errorf("a new RPC: %v", err)
	}
	if a := r.awaitResponse(t.Context(), nil, "q"); !errors.Is(a.err, ErrStopped) {
		t.Errorf("a pending RPC: %v", a.err)
	}
}

func TestResponseLargerThanAFrame(t *testing.T) {
	simulate(t, 2, func(g *rig) {
		want := strings.Repeat("abcde", maxReplyPart) + "end"
		g.nodes[2].r.reg.OnCallNode(rpc.Node[[]byte, []byte]("large"), func([]byte) []byte { return []byte(want) })
		time.Sleep(time.Second) // a node fails its RPCs to another until it has applied that node's start
		if got, err := g.nodes[1].r.CallNode(context.Background(), 2, rpc.Node[[]byte, []byte]("large"), nil); err != nil || string(got) != want {
			t.Errorf("got %d of %d bytes: %v", len(got), len(want), err)
		}
	})
}
