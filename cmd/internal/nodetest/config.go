package nodetest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/fsm/cluster"
	"muster/internal/security/certs"
	"muster/log"
)

// Domain is the IM domain of NewCluster.
const Domain = "x.test"

// NewCluster creates a cluster and returns the configuration of its only node, n1, and the CA of its server certificate.
func NewCluster(tb testing.TB) (bootstrap.Config, *certs.CA) {
	tb.Helper()
	ca := NewCA(tb)
	c := Config(tb, "n1", Domain, ca)
	Init(tb, c, Domain)
	return c, ca
}

// NewCA returns a CA for server certificates.
func NewCA(tb testing.TB) *certs.CA {
	tb.Helper()
	ca, err := certs.NewCA("test", time.Now())
	check(tb, err)
	return ca
}

// Dir is tb.TempDir with a path that is short enough for the admin socket.
func Dir(tb testing.TB) string {
	tb.Helper()
	dir, err := os.MkdirTemp("", "node")
	check(tb, err)
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// Config returns the configuration of a node with free ports and a server certificate. Its data directory, "data" in a
// new Dir, does not exist yet.
func Config(tb testing.TB, name, domain string, ca *certs.CA) bootstrap.Config {
	tb.Helper()
	c := bootstrap.Default()
	c.Name = name
	Readdress(tb, &c)
	return withFiles(tb, c, domain, ca)
}

func withFiles(tb testing.TB, c bootstrap.Config, domain string, ca *certs.CA) bootstrap.Config {
	tb.Helper()
	dir := Dir(tb)
	c.Data = filepath.Join(dir, "data")
	c.Cert, c.Key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	WriteCert(tb, ca, c, domain)
	// Newer files override an uploaded certificate, and the virtual clock can be behind the file system's.
	for _, file := range []string{c.Cert, c.Key} {
		check(tb, os.Chtimes(file, time.Time{}, time.Now().Add(-time.Second)))
	}
	return c
}

// Readdress moves the cluster, client and HTTPS listeners to new ports.
func Readdress(tb testing.TB, c *bootstrap.Config) {
	tb.Helper()
	c.ClusterListen, c.ClientListen, c.ClientTLSListen, c.HTTPSListen = Address(tb), Address(tb), Address(tb), Address(tb)
	c.ClusterAdvertise = c.ClusterListen
}

// WriteCert writes a new server certificate for a domain to the files that c names.
func WriteCert(tb testing.TB, ca *certs.CA, c bootstrap.Config, domain string) {
	tb.Helper()
	cert, key, err := ca.Issue(time.Now(), domain)
	check(tb, err)
	check(tb, certs.WriteFiles(c.Cert, c.Key, append(cert, ca.PEM()...), key))
}

// Member describes a node to the cluster that it creates, joins or restores.
func Member(c bootstrap.Config) cluster.Member {
	return cluster.Member{Name: c.Name, ClusterAddr: c.ClusterAdvertise, Addrs: c.Listeners(), NewestVersion: log.NewestVersion}
}

// Init creates the cluster "test" in a node's data directory.
func Init(tb testing.TB, c bootstrap.Config, domain string) {
	tb.Helper()
	check(tb, (&Host{Config: c}).Init("test", domain))
}
