package config_test

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/internal/security/certs"
	"muster/log"
)

var (
	serverCAs = config.Certificates("test.server_cas", "CAs of servers.")
	peerCAs   = config.Certificates("test.peer_cas", "CAs of peers.").AdmitsPeers()
)

func clusterAt(t *testing.T, version log.ClusterVersion) *fsmtest.Rig {
	r := fsmtest.New(t, cluster.Module(), config.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", Version: version, CACert: []byte("x"), Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}))
	return r
}

// issue returns a new CA and its certificate for host.test.
func issue(t *testing.T, name string) (ca, leaf string) {
	issuer, err := certs.NewCA(name, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	chain, _, err := issuer.Issue(time.Now(), "host.test")
	if err != nil {
		t.Fatal(err)
	}
	return string(issuer.PEM()), string(chain)
}

func TestTrustStore(t *testing.T) {
	company, server := issue(t, "company")
	other, _ := issue(t, "other")
	clusterAt(t, 6).Refused(config.SetEntry("tls.trusted_cas", company, 0), fault.NotFound)

	for _, c := range []struct {
		name, store, own, host string
		setting                *config.StringSetting
		trusted                bool
	}{
		{"nothing is set", "", "", "host.test", serverCAs, false},
		{"default", company, "", "host.test", serverCAs, true},
		{"wrong host", company, "", "other.test", serverCAs, false},
		{"own value replaces it", company, other, "host.test", serverCAs, false},
		{"peers do not use it", company, "", "host.test", peerCAs, false},
		{"own value pins a server", "", server, "other.test", serverCAs, true},
		{"the store pins no server", server, "", "other.test", serverCAs, false},
	} {
		r := clusterAt(t, 7)
		r.Must(config.SetEntry("tls.trusted_cas", c.store, 0), config.SetEntry(c.setting.Name(), c.own, 0))
		verify := certs.Recognise(c.host, config.NewLive(r.M, 1).String(c.setting), "").VerifyConnection
		if err := verify(tls.ConnectionState{PeerCertificates: certs.Trusted(server)}); (err == nil) != c.trusted {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestTrustStoreKeepsTheSystemCAs(t *testing.T) {
	company, _ := issue(t, "company")
	want, err := x509.SystemCertPool()
	if err != nil {
		t.Skip(err)
	}
	want.AppendCertsFromPEM([]byte(company))
	live := config.NewLive(clusterAt(t, 7).M, 1).With(map[string]string{"tls.trusted_cas": company})
	if !live.Pool(serverCAs).Equal(want) {
		t.Error("the pool is not the system's CAs plus the trust store")
	}
}
