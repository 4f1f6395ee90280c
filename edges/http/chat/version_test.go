package chat

import (
	"fmt"
	"net/http/httptest"
	"testing"

	"muster/fsm/cluster"
	"muster/log"
)

func TestVersionWaitsForAllNodes(t *testing.T) {
	r := rig(t)
	upgraded := New(Options{State: r.M, Release: "1.9.0"})

	for release, upgrading := range map[string]bool{"1.8.0": true, "1.9.0": false} {
		r.Must(cluster.StartEntry(1, release, log.NewestVersion))
		w := httptest.NewRecorder()
		upgraded.serveVersion(w, nil)

		want := fmt.Sprintf(`{"files":"/chat/%s/","upgrading":%t}`+"\n", version(), upgrading)
		if got := w.Body.String(); got != want {
			t.Errorf("with a node of release %s: got %s, want %s", release, got, want)
		}
	}
}
