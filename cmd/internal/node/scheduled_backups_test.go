package node

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	"muster/feature/operations/backups"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/router"
)

// TestKeptBackups: a node writes backups by itself, says whether one can be restored and what is in it, and what is wrong with others.
func TestKeptBackups(t *testing.T) { nodetest.Run(t, testKeptBackups) }

func testKeptBackups(t *testing.T) {
	c, _ := nodetest.NewCluster(t)
	features := modules.Features("7.7")
	f := features[slices.IndexFunc(features, func(f router.Feature) bool { _, ok := f.(*backups.Feature); return ok })].(*backups.Feature)
	n := nodetest.Start(t, Open, Options{Config: c, Logger: nodetest.Logger(), Release: "7.7", Features: features})
	defer nodetest.Stop(t, n)
	nodetest.AwaitReady(t, n)
	if err := f.WriteNow(""); !fault.Is(err, fault.NotAcceptable) {
		t.Errorf("without a passphrase: %v", err)
	}
	if _, err := n.propose(t.Context(), config.SetEntry("backup.daily", "", 0)); err != nil {
		t.Fatal(err)
	}
	if err := storePassphrase(t.Context(), f, "correct horse"); err != nil {
		t.Fatal(err)
	}
	if err := f.WriteNow(""); err != nil {
		t.Fatal(err)
	}
	list := func() []backupfile.File { return backupfile.Latest(f.Folders(t.Context())) }
	nodetest.Await(t, "no backup is written", func() bool { all := list(); return len(all) == 1 && !all[0].Partial })
	good := list()[0]

	content, err := os.ReadFile(filepath.Join(c.Data+"-backups", good.Name))
	if err != nil {
		t.Fatal(err)
	}
	other := "other" + backupfile.Ending
	if err := os.WriteFile(filepath.Join(c.Data+"-backups", other), []byte("this is no backup, whatever its name says"), 0o600); err != nil {
		t.Fatal(err)
	}
	result := func(name string) *backupfile.Check {
		var last *backupfile.Check
		nodetest.Await(t, name+": the check does not end", func() bool {
			all := list()
			i := slices.IndexFunc(all, func(f backupfile.File) bool { return f.Name == name })
			last = all[i].Check
			return last != nil && last.Result != backupfile.Running
		})
		return last
	}
	for _, tc := range []struct {
		name, passphrase string
		want             backupfile.Result
	}{{good.Name, "another one", backupfile.Locked}, {good.Name, "", backupfile.Whole}, {other, "", backupfile.Damaged}} {
		if err := f.Check(t.Context(), "n1", tc.name, tc.passphrase); err != nil {
			t.Fatal(err)
		}
		if got := result(tc.name); got.Result != tc.want || (got.Problem == "") != (tc.want == backupfile.Whole) {
			t.Errorf("%s with %q: %+v, want %s", tc.name, tc.passphrase, got, tc.want)
		}
	}
	holds := result(good.Name).Contents
	if holds == nil || holds.Cluster != "test" || holds.Release != "7.7" || !holds.Messages || len(holds.Counts) == 0 || holds.Counts[0].Name != "users" {
		t.Errorf("it holds %+v", holds)
	}
	for _, name := range []string{"none" + backupfile.Ending, "../data/identity" + backupfile.Ending, "/etc/passwd"} {
		if err := f.Check(t.Context(), "n1", name, ""); !fault.Is(err, fault.NotFound) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if done, err := f.CheckHanded(t.Context(), "from-home.mbk", bytes.NewReader(content), ""); err != nil {
		t.Error(err)
	} else if <-done; result("from-home.mbk").Result != backupfile.Whole {
		t.Errorf("what was handed over: %+v", result("from-home.mbk"))
	}

	// A backup of every day is written when the folder lacks it.
	if err := os.Remove(filepath.Join(c.Data+"-backups", good.Name)); err != nil {
		t.Fatal(err)
	}
	if _, err := n.propose(t.Context(), config.SetEntry("backup.daily", "02:30", 0)); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "no daily backup is written", func() bool {
		return slices.ContainsFunc(list(), func(f backupfile.File) bool { return backupfile.Named(f.Name, "test") && !f.Partial })
	})
}
