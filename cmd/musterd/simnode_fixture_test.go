package main

import (
	"crypto/tls"
	"testing"
	"time"

	"muster/cmd/internal/simnode"
	"muster/internal/security/certs"
	"muster/replication"
)

// simTiming makes snapshots frequent, so that nodes that were away need one, and
// idle leaders quieter than they are: most of a simulation was their empty messages.
var simTiming = replication.Timing{SnapshotInterval: 2 * time.Second, SnapshotThreshold: 48, TrailingLogs: 24}

// simCert is a certificate in the bubble's year.
func simCert(t *testing.T) tls.Certificate {
	t.Helper()
	ca, err := certs.NewCA("sim", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := ca.Issue(time.Now(), simnode.Domain)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	return pair
}
