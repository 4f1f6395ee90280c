package node

import (
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/node/operate"
	"muster/cmd/internal/nodetest"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/security/certs"
	"muster/internal/testutil/testca"
	"muster/monitor"
	"muster/monitor/health"
	"muster/replication"
)

func TestOpenSaysWhatIsMissing(t *testing.T) { nodetest.Run(t, testOpenSaysWhatIsMissing) }

func testOpenSaysWhatIsMissing(t *testing.T) {
	good, _ := nodetest.NewCluster(t)
	for _, tc := range []struct {
		name   string
		change func(*bootstrap.Config)
		code   fault.Code
		want   string
	}{
		{"no identity", func(c *bootstrap.Config) { c.Data = filepath.Join(t.TempDir(), "none") }, fault.NotFound, ""},
		{"no certificate", func(c *bootstrap.Config) { c.Cert, c.Key = "", "" }, fault.BadRequest, "certificates.cert"},
		{"no certificate file", func(c *bootstrap.Config) { c.Cert += ".old" }, 0, ".old"},
	} {
		nodetest.Step(t, tc.name, func() {
			c := good
			tc.change(&c)
			_, err := nodetest.Open(t, Open, Options{Config: c, Logger: nodetest.Logger()})
			if err == nil {
				t.Fatal("it opens")
			}
			if tc.code != 0 && !fault.Is(err, tc.code) || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %v", err)
			}
		})
	}
	n, err := nodetest.Open(t, Open, Options{Config: good, Logger: nodetest.Logger()}) // nothing that failed left a lock behind
	if err != nil {
		t.Fatal(err)
	}
	n.stopped.Do(func() { err = n.close() })
	if err != nil {
		t.Error(err)
	}
}

func TestLife(t *testing.T) { nodetest.Run(t, testLife) }

func testLife(t *testing.T) {
	c, ca := nodetest.NewCluster(t)
	nodetest.Readdress(t, &c) // the node must announce the new addresses
	c.ClientTLSListen, c.CertFolder = "", t.TempDir()
	n := nodetest.StartReady(t, Open, Options{Config: c, Logger: nodetest.Logger(), Release: "7.7"})
	me, _ := cluster.NodeByID(n.State(), n.Identity().NodeID)
	if !me.Up || me.Incarnation == 0 || me.Software != "7.7" {
		t.Errorf("the log says of it %+v", me)
	}
	nodetest.Await(t, "its addresses are not announced", func() bool {
		me, _ := cluster.NodeByID(n.State(), n.Identity().NodeID)
		return me.ClusterAddr == c.ClusterAdvertise && me.Addrs["client"] == c.ClientListen
	})
	if n.HTTPS() == "" || len(n.Clients().Addresses()) != 1 || n.Group() == nil || n.Router() == nil || len(n.Alarms().Active()) != 0 {
		t.Errorf("it listens at %q and %v, alarms %v", n.HTTPS(), n.Clients().Addresses(), n.Alarms().Active())
	}
	for log, want := range map[string]int{"control": 20, "message": 20} {
		got := 0
		for _, s := range n.samples() {
			if len(s.Labels) > 0 && s.Labels[0].Name == "log" && s.Labels[0].Value == log {
				got++
			}
		}
		if got != want {
			t.Errorf("%d metrics of the %s log, want %d", got, log, want)
		}
	}
	if s := n.Messages().Status(); s.DiskBytes == 0 || s.Role != "leader" {
		t.Errorf("the message log: %+v", s)
	}
	for _, s := range n.samples() {
		if s.Name == "" || s.Help == "" || s.Counter != strings.HasSuffix(s.Name, "_total") {
			t.Errorf("a bad sample: %+v", s)
		}
	}
	checkFolder(t, n, ca, c)
	checkClientCertificate(t, n, c)
	checkReload(t, n, ca, c)
	if err := n.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	if err := n.Stop(t.Context()); err != nil {
		t.Errorf("the second stop: %v", err)
	}
	n.Kill() // and this does nothing any more
}

// checkClientCertificate: a client certificate in the folder raises no alarm, and no listener presents it.
func checkClientCertificate(t *testing.T, n *Node, c bootstrap.Config) {
	t.Helper()
	ca, file := testca.New(t, "CA"), filepath.Join(c.CertFolder, "client.pem")
	server := ca.Issue("server.test", x509.ExtKeyUsageServerAuth).Leaf
	if notes := operate.ClientAuthNotes(server, nil, n.certs); len(notes) != 1 {
		t.Errorf("without a client certificate, the notes are %q", notes)
	}

	text, err := certs.PEM(ca.Issue("client.test", x509.ExtKeyUsageClientAuth))
	if err := errors.Join(err, os.WriteFile(file, append(text, ca.PEM()...), 0o600), n.ReloadCertificates()); err != nil {
		t.Fatal(err)
	}
	if shown := n.shownCertificates()[1]; shown.For != "mutual TLS" || shown.Problem != "" {
		t.Errorf("it is listed as %+v", shown)
	}
	if n.certs.For("client.test") != n.certs.Certificate() || operate.ClientAuthNotes(server, nil, n.certs) != nil {
		t.Error("it is not used as a client certificate only")
	}
	if err := errors.Join(os.Remove(file), n.ReloadCertificates()); err != nil {
		t.Fatal(err)
	}
}

// checkFolder: a domain's own certificate is taken up, listed and watched like that for everybody.
func checkFolder(t *testing.T, n *Node, ca *certs.CA, c bootstrap.Config) {
	t.Helper()
	c.Cert, c.Key = filepath.Join(c.CertFolder, "sales.crt"), filepath.Join(c.CertFolder, "sales.key")
	nodetest.WriteCert(t, ca, c, "sales.test")
	if err := n.ReloadCertificates(); err != nil {
		t.Error(err)
	}
	if got := n.certs.For("sales.test").Leaf.DNSNames; got[0] != "sales.test" {
		t.Errorf("sales.test gets the certificate of %v", got)
	}
	if all := n.shownCertificates(); len(all) != 4 || all[1].Names[0] != "sales.test" || all[1].Problem != "" {
		t.Errorf("listed are %+v", all)
	}
	bad := filepath.Join(c.CertFolder, "bad.pem")
	if err := os.WriteFile(bad, []byte("garbage"), 0o600); err != nil {
		t.Fatal(err)
	}
	raised := func() bool {
		return slices.ContainsFunc(n.Alarms().Active(), func(a health.Alarm) bool { return a.Name == monitor.AlarmCertificate.Name+"/bad.pem" })
	}
	nodetest.Await(t, "a bad certificate of the folder raises no alarm", raised)
	if err := os.Remove(bad); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "the alarm stays when the file is gone", func() bool { return !raised() })
}

func checkReload(t *testing.T, n *Node, ca *certs.CA, c bootstrap.Config) {
	t.Helper()
	nodetest.WriteCert(t, ca, c, "y.test")
	if err := n.ReloadCertificates(); err != nil {
		t.Error(err)
	}
	if got := n.certs.Certificate().Leaf.DNSNames; got[0] != "y.test" {
		t.Errorf("after the reload the names are %v", got)
	}
	if err := os.WriteFile(c.Cert, []byte("garbage"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := n.ReloadCertificates(); err == nil {
		t.Error("garbage is taken for a certificate")
	}
	if got := n.certs.Certificate().Leaf.DNSNames; got[0] != "y.test" {
		t.Errorf("a bad file changed the names to %v", got)
	}
	nodetest.Await(t, "a bad certificate raises no alarm", func() bool {
		for _, a := range n.Alarms().Active() {
			if a.Name == monitor.AlarmCertificate.Name {
				return true
			}
		}
		return false
	})
}

// TestFounderWithoutMessageLog: what the log held is lost, which must not pass for an empty archive.
func TestFounderWithoutMessageLog(t *testing.T) { nodetest.Run(t, testFounderWithoutMessageLog) }

func testFounderWithoutMessageLog(t *testing.T) {
	c, _ := nodetest.NewCluster(t)
	if err := os.RemoveAll(replication.LogDir(c.Data, replication.MessageLog)); err != nil {
		t.Fatal(err)
	}
	n, err := nodetest.Open(t, Open, Options{Config: c, Logger: nodetest.Logger()})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "message log directory") {
		t.Errorf("it starts: %v", err)
	}
}

func TestTwoOnOneFolder(t *testing.T) { nodetest.Run(t, testTwoOnOneFolder) }

func testTwoOnOneFolder(t *testing.T) {
	c, _ := nodetest.NewCluster(t)
	nodetest.Start(t, Open, Options{Config: c, Logger: nodetest.Logger()})
	if _, err := nodetest.Open(t, Open, Options{Config: c, Logger: nodetest.Logger()}); err == nil {
		t.Error("a second node opens the same folder")
	}
}

func TestKillAndStartAgain(t *testing.T) { nodetest.Run(t, testKillAndStartAgain) }

func testKillAndStartAgain(t *testing.T) {
	c, _ := nodetest.NewCluster(t)
	incarnation := uint64(0)
	for range 2 {
		n := nodetest.StartReady(t, Open, Options{Config: c, Logger: nodetest.Logger()})
		if got := n.incarnation(); got <= incarnation {
			t.Errorf("the incarnation is %d after %d", got, incarnation)
		}
		incarnation = n.incarnation()
		n.Kill()
		n.Kill()
	}
}
