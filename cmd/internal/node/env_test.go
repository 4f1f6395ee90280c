package node

import (
	"encoding/hex"
	"testing"

	"muster/auth"
	"muster/cmd/internal/modules"
	"muster/edges"
	"muster/edges/http/console"
	"muster/monitor"
	"muster/replication/pki"
)

// TestOneFeatureFillsEachRole: the compiler does not notice when a feature stops matching an interface that the node looks for.
func TestOneFeatureFillsEachRole(t *testing.T) {
	n := &Node{o: Options{Features: modules.Features("")}}
	for role, found := range map[string]int{
		"accountPolicy": len(partsAs[accountPolicy](n)), "peerGuest": len(partsAs[peerGuest](n)), "uploadStore": len(partsAs[uploadStore](n)),
		"tracer": len(partsAs[tracer](n)), "roleBook": len(partsAs[roleBook](n)), "auth.Bearers": len(partsAs[auth.Bearers](n)),
		"console.SAML": len(partsAs[console.SAML](n)), "console.Backups": len(partsAs[console.Backups](n)),
		"SyncFacts":     len(partsAs[interface{ SyncFacts() monitor.SyncFacts }](n)),
		"FilesBackedUp": len(partsAs[interface{ FilesBackedUp(int64) }](n)),
		"edges.Hears, besides authentication and the name and search indexes": len(partsAs[edges.Hears](n)) - 3,
	} {
		if found != 1 {
			t.Errorf("%d parts are a %s", found, role)
		}
	}
}

// TestDerivedKeysNeverChange: nodes of two releases must accept each other's sessions and links.
func TestDerivedKeysNeverChange(t *testing.T) {
	n := &Node{identity: &pki.Identity{ClusterKey: make([]byte, 32)}}
	if got := hex.EncodeToString(n.key("muster console")); got != "fbbeacf410e7625fa65135f770abe2191973fa51e4972812a942fb4f9a5b87c8" {
		t.Error(got)
	}
}
