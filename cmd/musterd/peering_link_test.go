package main

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"

	"muster/cmd/internal/simnode"
	"muster/feature/peering"
	"muster/internal/fault"
)

// inMesh runs a test in a bubble with a mesh that has no clusters yet.
func inMesh(t *testing.T, test func(t *testing.T, m *simnode.Mesh)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := simnode.NewMesh(t, simnode.Options{Seed: 1, Features: features, Cert: simCert(t), Raft: simTiming})
		defer m.Close()
		test(t, m)
	})
}

func peeringOf(h *simnode.Host) *peering.Feature { return simnode.FeatureOf[*peering.Feature](h) }

func TestPeerCallsAndStreams(t *testing.T) {
	inMesh(t, func(t *testing.T, m *simnode.Mesh) {
		a, b := m.Add("a", 1), m.Add("b", 1)
		b.CreateUsers("bob")
		m.Peer(a, b)
		from, to := peeringOf(a.AnyReady()), peeringOf(b.AnyReady())
		to.Handle("greet", func(_ context.Context, p peering.Peer, req []byte) ([]byte, error) {
			if len(req) == 0 {
				return nil, fault.New(fault.Gone, "greet", "", "nobody to greet")
			}
			return append(req, p.Name...), nil
		})
		to.HandleStream("echo", func(_ peering.Peer, c net.Conn) { _, _ = io.Copy(c, c) })
		home, ok := from.HomeOf(simnode.User("bob"))
		if !ok || home.Name != "b" {
			t.Fatalf("home of bob: %v", home)
		}
		if got, err := from.Call(t.Context(), home.ID, "greet", []byte("from ")); string(got) != "from a" {
			t.Errorf("call: %q, %v", got, err)
		}
		if _, err := from.Call(t.Context(), home.ID, "greet", nil); !fault.Is(err, fault.Gone) || fault.Public(err) != "nobody to greet" {
			t.Errorf("failing call: %v", err)
		}
		if _, err := from.Call(t.Context(), home.ID, "unknown", nil); !fault.Is(err, fault.NotSupported) {
			t.Errorf("unknown method: %v", err)
		}
		c, err := from.Dial(t.Context(), home.ID, "echo")
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		got := make([]byte, 2)
		_, _ = c.Write([]byte("hi"))
		if _, err := io.ReadFull(c, got); string(got) != "hi" {
			t.Errorf("stream: %q, %v", got, err)
		}
		bob := b.Login("bob", "phone", nil)
		bob.Send("<message to='bob@sim.test' type='chat' id='1'><body>note</body></message>")
		bob.Expect("<body>note</body>")
	})
}
