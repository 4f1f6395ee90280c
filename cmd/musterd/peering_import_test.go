package main

import (
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/fsm/audit"
)

func TestPeerAuditsImportedSubscriptions(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 1), m.Add("b", 1)
		a.CreateUsers("alice")
		b.CreateUsers("bob")
		m.Peer(a, b)
		awaitHome(a, "bob", "b", time.Minute)
		awaitHome(b, "alice", "a", time.Minute)

		alice, bob := nodetest.User("alice").String(), nodetest.User("bob").String()
		a.MustDo("roster.import", map[string]any{"body": []adminapi.Pair{{User: alice, Contact: bob}}}, nil)

		var subjects string
		audit.ScanAll(controlOf(b), 0, audit.Filter{}, func(e audit.Event) bool {
			if e.Operation == "roster.import" && e.Actor == "peer a" {
				subjects += e.Subject
			}
			return true
		})
		mustContain(t, "the peer's audit entry", subjects, alice+" to "+bob+", "+bob+" to "+alice)
	})
}
