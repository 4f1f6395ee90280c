package checklist

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"slices"
	"strings"
	"testing"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/log"
)

// zone is a node with a fixed DNS zone.
type zone struct{ Host }

func (zone) LookupHost(_ context.Context, host string) ([]string, error) {
	if ip, ok := map[string]string{"im1.corp": "192.0.2.1", "files.corp": "192.0.2.1", "corp": "192.0.2.53", "balancer.corp": "192.0.2.80"}[host]; ok {
		return []string{ip}, nil
	}
	return nil, &net.DNSError{Name: host, IsNotFound: host != "timeout.corp"}
}

func (zone) CertificateNames(n cluster.Node) []string { return []string{"corp", n.Name + ".corp"} }

func oneNode(t *testing.T, certificates ...Certificate) facts {
	r := fsmtest.New(t, config.Module(), cluster.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Name: "test", Node: cluster.Member{
		Name: "im1", ClusterAddr: "im1.corp:7400", Addrs: map[string]string{"https": "im1.corp:8443"}, NewestVersion: log.NewestVersion}}))
	return facts{host: zone{}, state: r.M, certificates: func() map[string][]Certificate { return map[string][]Certificate{"im1": certificates} }}
}

func issued(by string, names ...string) *x509.Certificate {
	return &x509.Certificate{Issuer: pkix.Name{CommonName: by}, DNSNames: names}
}

func TestUploadAddress(t *testing.T) {
	f := oneNode(t, Certificate{Leaf: issued("CA", "corp", "im1.corp")})
	for _, c := range []struct {
		host       string
		configured bool
		want       string
	}{
		{"im1.corp", false, ""},
		{"balancer.corp", true, textElsewhere.Text("balancer.corp")},
		{"corp", true, textElsewhere.Text("corp")},
		{"corp", false, textElsewhere.Text("corp")},
		{"typo.corp", true, textUnresolved.Text("typo.corp")},
		{"files.corp", true, textUncovered.Text("files.corp", "im1")},
		{"", false, textNoHTTPS.Text()},
	} {
		f.UploadHosts = func() ([]string, bool) { return strings.Fields(c.host), c.configured }
		if got, err := f.uploads(t.Context()); got != c.want || err != nil {
			t.Errorf("%s: %q, %v; want %q", c.host, got, err, c.want)
		}
	}
	if _, err := f.uploadHost(t.Context(), "timeout.corp", "8443"); err == nil {
		t.Error("a DNS failure must leave the item unknown")
	}
}

func TestUploadPort(t *testing.T) {
	f := oneNode(t, Certificate{Leaf: issued("CA", "files.corp")})
	for port, want := range map[string]string{"8443": "", "443": textWrongPort.Text("443", "files.corp")} {
		if got, err := f.uploadHost(t.Context(), "files.corp", port); got != want || err != nil {
			t.Errorf("port %s: %q, %v; want %q", port, got, err, want)
		}
	}
}

func TestCertificates(t *testing.T) {
	for want, c := range map[string]Certificate{
		"":                        {Leaf: issued("CA", "corp")},
		"expired":                 {Leaf: issued("CA", "corp"), Problem: "expired"},
		textTemporary.Text("im1"): {Leaf: issued("Muster corp", "corp", "localhost")},
	} {
		if got, err := oneNode(t, c).serverCertificates(t.Context()); got != want || err != nil {
			t.Errorf("%q, %v; want %q", got, err, want)
		}
	}
	for _, up := range []bool{true, false} {
		if _, err := oneNode(t).judgeCertificates([]cluster.Node{{Name: "im1", Up: up}}, nil); err == nil {
			t.Errorf("a silent node (up: %v) must leave the item unknown", up)
		}
	}
}

func TestKnownProblemWinsOverSilentNode(t *testing.T) {
	f := oneNode(t, Certificate{Leaf: issued("CA", "corp")})
	nodes := []cluster.Node{{Name: "im0"}, {Name: "im1"}, {Name: "im2"}}
	got, err := f.judgeCertificates(nodes, func(n cluster.Node, _ []Certificate) string { return n.Name })
	if got != "im1" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}

func TestCertificateNames(t *testing.T) {
	outdated := Certificate{Leaf: issued("CA", "corp", "im3.corp")}
	for want, all := range map[string][]Certificate{
		textLacking.Text("im1", "im1.corp"): {outdated},
		"":                                  {outdated, {Leaf: issued("CA", "*.corp")}},
	} {
		if got, err := oneNode(t, all...).completeCertificates(t.Context()); got != want || err != nil {
			t.Errorf("%q, %v; want %q", got, err, want)
		}
	}
}

func TestEveryItemCanBeDismissed(t *testing.T) {
	choices := New(Sources{}).Operations()[1].Fields()[0].Values
	if !slices.EqualFunc(facts{}.steps(), choices, func(s step, name string) bool { return s.name == name }) {
		t.Errorf("the choices %q are not the items", choices)
	}
}
