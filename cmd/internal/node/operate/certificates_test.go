package operate_test

import (
	"testing"

	"muster/cmd/internal/node/operate"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
)

func TestCertificateSecretNamesAreAccepted(t *testing.T) {
	r := fsmtest.New(t, cluster.Module())
	for _, node := range []string{"", "node1", "im-2.example.com"} {
		r.Must(cluster.SecretEntry(operate.GivenName(node), []byte("sealed for "+node)))
		if got, _ := cluster.Secret(r.M, operate.GivenName(node)); string(got) != "sealed for "+node {
			t.Errorf("node %q: stored %q", node, got)
		}
	}
}
