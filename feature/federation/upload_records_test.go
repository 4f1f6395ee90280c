package federation

import (
	"context"
	"net/netip"
	"strings"
	"testing"

	"muster/fsm/cluster"
)

func TestUploadRecords(t *testing.T) {
	lookup := func(_ context.Context, _, host string) ([]netip.Addr, error) {
		return map[string][]netip.Addr{"10.0.0.2": {netip.MustParseAddr("10.0.0.2")}, "im1.example.com": {netip.MustParseAddr("2001:db8::1")}}[host], nil
	}
	var nodes []cluster.Node
	for _, address := range []string{"im1.example.com:8443", "10.0.0.2:8443", "new.example.com:8443", "example.com:8443", ""} {
		n := cluster.Node{}
		n.Addrs = map[string]string{"https": address}
		nodes = append(nodes, n)
	}
	got := uploadRecords(t.Context(), "example.com", nodes, lookup)
	want := []string{"; File upload URLs", "example.com. 3600 IN AAAA 2001:db8::1", "example.com. 3600 IN A 10.0.0.2", "; new.example.com does not resolve"}
	if len(got) != len(want) {
		t.Fatalf("%q", got)
	}
	for i := range want {
		if !strings.HasPrefix(got[i].Record, want[i]) {
			t.Errorf("%q, want %q", got[i].Record, want[i])
		}
	}
}

func TestPublicRecordsOmitLoopback(t *testing.T) {
	lookup := func(context.Context, string, string) ([]netip.Addr, error) {
		return []netip.Addr{netip.MustParseAddr("127.0.1.1")}, nil
	}
	for host, want := range map[string]string{
		"im1.example.com": "; im1.example.com has only a loopback address",
		"localhost":       "chat.example.com. 3600 IN A 127.0.1.1",
	} {
		nodes := make([]cluster.Node, 1)
		nodes[0].Addrs = map[string]string{"https": host + ":8443"}
		if got := publicRecords(t.Context(), "chat.example.com", nodes, lookup); len(got) != 2 || !strings.HasPrefix(got[1].Record, want) {
			t.Errorf("%s: %q", host, got)
		}
	}
}
