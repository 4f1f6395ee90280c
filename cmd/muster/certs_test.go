package main

import (
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/internal/fault"
	"muster/internal/security/certs"
)

// TestCertsCheck: files are judged before they are put in place, without a node.
func TestCertsCheck(t *testing.T) { nodetest.Run(t, testCertsCheck) }

func testCertsCheck(t *testing.T) {
	ca, err := certs.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := ca.Issue(time.Now(), "corp.test")
	if err != nil {
		t.Fatal(err)
	}
	s := newShell(t)
	both := s.file(string(key) + string(cert) + string(ca.PEM()))
	contains(t, s.must("certs", "test", both, "--domain", "corp.test"), "corp.test")
	contains(t, s.must("certs", "test", s.file(string(key)), s.file(string(cert)+string(ca.PEM())), "--domain", "corp.test"), "note: the files are swapped")
	s.fails(fault.NotAcceptable, "clients would reject", "certs", "test", both, "--domain", "other.test")
	s.fails(fault.NotAcceptable, "clients would reject", "certs", "test", both) // by the domain of the node that runs
	s.fails(fault.BadRequest, "holds no private key", "certs", "test", s.file(string(cert)))
}
