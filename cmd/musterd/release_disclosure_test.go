package main

import (
	"net/http"
	"path/filepath"
	"slices"
	"testing"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/node"
	"muster/cmd/internal/nodetest"
	"muster/feature/contacts/visible"
	files "muster/feature/filetransfer/files/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/monitor/health"
	"muster/replication/backup"
)

// onRelease19 runs a test on that release's data directory, and on its backup.
func onRelease19(t *testing.T, test func(*testing.T, *rig)) {
	folder := filepath.Join(release, "format9")
	nodetest.Subtest(t, "directory", func(t *testing.T) {
		r, _ := startOnDirectory(t, filepath.Join(folder, "data.tar.gz"))
		test(t, r)
	})
	nodetest.Subtest(t, "backup", func(t *testing.T) {
		r, _ := startOnBackup(t, backup.Input{Path: filepath.Join(folder, "backup.mbk")})
		test(t, r)
	})
}

func TestDownloadsThatRelease19Ended(t *testing.T) {
	slow.Test(t)
	onRelease19(t, func(t *testing.T, r *rig) {
		nodetest.Stop(t, r.nodes[0])
		withEdges := node.Options{Config: r.confs[0], Release: version, Features: features(), Edges: modules.Edges(), Logger: nodetest.Logger()}
		r.nodes[0] = nodetest.Start(t, node.Open, withEdges)
		t.Cleanup(func() { nodetest.Stop(t, r.nodes[0]) })
		r.ready(0)

		s := r.nodes[0].State()
		quin := user.DeletedWith(s, "quin@"+domain)[0]
		file := files.Of(s, jid.MustParse(quin.Alias))[0]
		expect := func(when string, want ...int) {
			t.Helper()
			if _, status := r.get(0, "/files/"+file.ID+"/"+file.Name); !slices.Contains(want, status) {
				t.Errorf("%s, the download has the status %d, want %v", when, status, want)
			}
		}

		expect("after the upgrade", http.StatusNotFound)
		if err := r.nodes[0].Router().Propose(t.Context(), user.RestoreEntry(quin.Alias, "")); err != nil {
			t.Fatal(err)
		}
		expect("after its owner was restored", http.StatusOK, http.StatusServiceUnavailable) // the backup has no uploaded files
	})
}

func TestGroupsOfRelease19StayHidden(t *testing.T) {
	slow.Test(t)
	onRelease19(t, func(t *testing.T, r *rig) {
		n := r.nodes[0]
		if err := n.Router().Propose(t.Context(), groups.RosterEntry("support", "Support group", []string{"bob@" + domain}, nil)); err != nil {
			t.Fatal(err)
		}
		expect := func(wantVisible bool) {
			t.Helper()
			var cache visible.Groups
			cache.Use(func() fsm.Reader { return n.State() })
			_, isVisible := cache.ByPublicID(groups.PublicID("support"))

			var report health.Report
			r.call(0, http.MethodGet, "/check", nil, &report)
			warned := slices.ContainsFunc(report.Results, func(one health.Result) bool {
				return one.Name == "groups-undecided" && one.Status == health.Warning
			})
			if isVisible != wantVisible || warned == wantVisible {
				t.Errorf("the group is visible: %v; muster check warns: %v", isVisible, warned)
			}
		}

		expect(false)
		r.call(0, http.MethodPut, "/settings/search.groups", map[string]string{"value": "@contacts"}, nil)
		expect(true)
	})
}
