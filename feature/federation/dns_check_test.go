package federation

import (
	"context"
	"net"
	"strings"
	"testing"

	"muster/fsm/cluster"
)

// srvTargets is a DNS server with these hosts in every SRV answer.
type srvTargets string

func (s srvTargets) LookupSRV(context.Context, string, string, string) (_ string, all []*net.SRV, _ error) {
	if s == "" || s == "timeout" {
		return "", nil, &net.DNSError{Err: string(s), Name: "corp", IsNotFound: s == ""}
	}
	for host := range strings.FieldsSeq(string(s)) {
		all = append(all, &net.SRV{Target: host + ".corp.", Port: 5222})
	}
	return "", all, nil
}

func (srvTargets) LookupHost(_ context.Context, host string) ([]string, error) {
	return map[string][]string{"im1.corp": {"192.0.2.1"}, "both.corp": {"192.0.2.1", "192.0.2.4"}}[host], nil
}

func TestRecordsAreComparedWithNodes(t *testing.T) {
	wanted := records([]string{"corp"}, func(string) bool { return true }, []cluster.Node{
		{Name: "im1", Addrs: map[string]string{"client": "im1.corp:5222"}},
		{Name: "im4", Addrs: map[string]string{"client": "192.0.2.4:5222"}},
	})
	accepts := func(_ context.Context, address string) bool { return address != "im2.corp:5222" }
	for published, want := range map[srvTargets]string{
		"IM1 im4":          "ok list every node",
		"both":             "ok list every node",
		"im1 im3":          "warning lack im4.corp:5222",
		"im1 im2 im4":      "ok list every node" + "warning also list im2.corp:5222, which is not a node",
		"im1 im4 balancer": "ok list every node",
		"timeout":          "skipped were not compared with the nodes: lookup corp: timeout",
		"balancer":         "",
		"":                 "",
	} {
		got := ""
		for _, r := range compareRecords(t.Context(), published, accepts, wanted) {
			got += string(r.Status) + strings.TrimPrefix(r.Title, "The SRV records _xmpp-client._tcp.corp")
		}
		if got != want {
			t.Errorf("%q: %q, want %q", published, got, want)
		}
	}
}
