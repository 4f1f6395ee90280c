package node

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/internal/network/sockets"
	"muster/monitor/health"
	"muster/replication"
)

// startResult returns a function that gives the status with which the node's start ended; "" until then.
func startResult(n *Node) func() string {
	var first atomic.Pointer[string]
	n.ReportStatus(func(status string, started bool) {
		if started {
			first.CompareAndSwap(nil, &status)
		}
	})
	return func() string { return textOf(&first) }
}

func TestStartEndsOnlyWhenNodeServes(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		c, _ := nodetest.NewCluster(t)
		occupied, err := sockets.Listen("tcp", c.ClientListen)
		if err != nil {
			t.Fatal(err)
		}

		result := startResult(nodetest.Start(t, Open, Options{Config: c, Logger: nodetest.Logger()}))
		time.Sleep(startupLeaderless + startupAlone)
		if result() != "" {
			t.Errorf("without its client port, the start ended with %q", result())
		}

		occupied.Close()
		nodetest.Await(t, "the start does not end", func() bool { return result() == "Serving clients" })
	})
}

func TestNextStart(t *testing.T) { nodetest.Run(t, testNextStart) }

func testNextStart(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, ca := nodetest.NewCluster(t)
	o := Options{Config: c, ConfigFile: filepath.Join(t.TempDir(), "musterd.yaml"), Logger: nodetest.Logger()}
	valid := fmt.Appendf(nil, "data: %s\ncertificates: {cert: %s, key: %s}\n", c.Data, c.Cert, c.Key)
	check(os.WriteFile(o.ConfigFile, valid, 0o600))

	n := nodetest.StartReady(t, Open, o)
	blocked := func(cause string) bool {
		return slices.ContainsFunc(n.Alarms().Active(), func(a health.Alarm) bool {
			return a.Is(alarmStartBlocked) && strings.Contains(a.Reason, cause)
		})
	}
	check(os.WriteFile(o.ConfigFile, []byte("typo: 1"), 0o600))
	nodetest.Await(t, "no alarm for musterd.yaml", func() bool { return blocked("unknown key typo") })

	check(os.WriteFile(o.ConfigFile, valid, 0o600))
	check(os.Remove(c.Cert))
	check(os.Remove(c.Key))
	nodetest.Await(t, "no alarm for the only certificate", func() bool { return blocked(c.Cert) })

	cert, key, err := ca.Issue(time.Now(), n.certs.Certificate().Leaf.DNSNames...)
	check(err)
	installed, err := tls.X509KeyPair(cert, key)
	check(err)
	_, err = n.Operator().InstallCertificate(t.Context(), adminapi.NewCertificate{Certificate: append(cert, ca.PEM()...), Key: key})
	check(err)
	nodetest.Await(t, "unused files raise the alarm", func() bool { return !blocked("") })

	nodetest.Await(t, "the certificate is not served", func() bool { return n.certs.Certificate().Leaf.Equal(installed.Leaf) })
	state, crashed := replication.StateDir(c.Data, replication.ControlLog), t.TempDir()
	check(os.CopyFS(crashed, os.DirFS(state))) // without what only a clean stop writes

	for _, files := range []string{"missing", "damaged"} {
		nodetest.Stop(t, n)
		check(os.RemoveAll(state))
		check(os.CopyFS(state, os.DirFS(crashed)))

		n = nodetest.StartReady(t, Open, o)
		if !n.certs.Certificate().Leaf.Equal(installed.Leaf) {
			t.Errorf("with %s files, the installed certificate is not served", files)
		}
		check(os.WriteFile(c.Cert, []byte("garbage"), 0o600))
	}
}
