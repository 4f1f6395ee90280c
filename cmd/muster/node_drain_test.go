package main

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/alecthomas/kong"

	"muster/edges/http/adminapi"
	"muster/monitor"
)

func TestNodeDrainCallTimeout(t *testing.T) {
	loads := []struct{ clients, calls int }{{1, 2}, {0, 2}, {0, 0}} // one for each poll
	for name, c := range map[string]struct {
		args, want    string
		polls, status int
	}{
		"by default it waits for the calls":               {"n2", "n2 is drained", 3, 0},
		"the timeout applies once the clients have moved": {"n2 --call-timeout 0s", "n2 still has 2 softphone calls", 2, partStatus},
	} {
		t.Run(name, func(t *testing.T) {
			var polls atomic.Int64
			mux := http.NewServeMux()
			mux.HandleFunc("/admin/nodes/n2/drain", func(w http.ResponseWriter, r *http.Request) {
				if r.Method != http.MethodPost {
					t.Error("the drain was cancelled")
				}
				_ = json.NewEncoder(w).Encode(adminapi.Done{})
			})
			mux.HandleFunc("GET /admin/upgrade", func(w http.ResponseWriter, _ *http.Request) {
				load := loads[polls.Add(1)-1]
				node := monitor.UpgradeNode{Node: "n2", Draining: true, Clients: &load.clients, Calls: load.calls}
				_ = json.NewEncoder(w).Encode(monitor.UpgradePlan{Nodes: []monitor.UpgradeNode{node}})
			})

			var cmd nodeDrainCmd
			if _, err := kong.Must(&cmd).Parse(strings.Fields(c.args)); err != nil {
				t.Fatal(err)
			}
			var out strings.Builder
			err := cmd.Run(&app{ctx: t.Context(), out: &out, errs: &out, node: fakeNode(t, mux)})

			result := &outcome{}
			if err != nil && !errors.As(err, &result) {
				t.Fatal(err)
			}
			if result.status != c.status || int(polls.Load()) != c.polls {
				t.Errorf("exit status %d after %d polls", result.status, polls.Load())
			}
			contains(t, out.String()+result.text, "1 client and 2 softphone calls left", c.want)
		})
	}
}
