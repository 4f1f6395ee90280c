package backupstore

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/internal/storage/backupfile"
)

func TestOwnership(t *testing.T) {
	s, ctx := Directory{Path: t.TempDir()}, t.Context()
	ours, namesake := Owner{Name: "acme", ID: strings.Repeat("a", 32)}, Owner{Name: "acme", ID: strings.Repeat("1", 32)}
	heir := Owner{Name: "abc", ID: strings.Repeat("c", 32), Sources: []string{ours.ID}}
	write := func(o Owner, day int) string {
		name := backupfile.TaggedName(o.Name, o.ID, time.Date(2026, 2, day, 2, 30, 0, 0, time.UTC))
		put(t, s, name, "")
		return name
	}
	left := func(want ...string) {
		t.Helper()
		if slices.Sort(want); !slices.Equal(names(t, s, "", false), want) {
			t.Fatalf("left %v, want %v", names(t, s, "", false), want)
		}
	}
	latest := func(want ...string) { // several: the candidates of a refusal
		t.Helper()
		all, _, err := Inventory(ctx, s)
		check(t, err)
		name, err := LatestBackup(ctx, s, all)
		for _, w := range want {
			if (err != nil) != (len(want) > 1) || err == nil && name != w || err != nil && !strings.Contains(err.Error(), w) {
				t.Errorf("got %s, %v; want %v", name, err, want)
			}
		}
	}
	const untagged, linked, manual = "muster-acme-20260101-023000.mbk", "muster-acme-20260102-023000.mbk", "muster-acme-by-hand.mbk"
	put(t, s, untagged, "")
	put(t, s, manual, "")
	latest(write(ours, 1))
	put(t, s, linked, "")
	put(t, s, Base{Timeline: NewTimeline(namesake.ID, ""), Backup: linked}.Name(), "")
	own, other := write(ours, 2), write(namesake, 2)
	latest(own, other)
	check(t, keepLatest(ctx, s, ours, 1, "pool", time.Now()))
	left(untagged, manual, linked, own, other)
	check(t, Thin(ctx, s, namesake, 1)) // a node has stored the linked one
	left(untagged, manual, linked, own, other)
	check(t, keepLatest(ctx, s, namesake, 1, "pool", time.Now()))
	left(untagged, manual, own, other)
	check(t, s.Delete(ctx, other))
	check(t, Thin(ctx, s, ours, 1))
	left(manual, own)

	inherited := write(heir, 3)
	latest(own, inherited)
	check(t, heir.RecordLineage(ctx, s))
	latest(inherited)
	check(t, keepLatest(ctx, s, heir, 1, "pool", time.Now()))
	left(manual, inherited, "muster-cccccccc-replaces-aaaaaaaa")
	latest(inherited, write(ours, 4)) // the original still runs

	sibling := Owner{Name: "abc", ID: strings.Repeat("d", 32), Sources: heir.Sources}
	check(t, sibling.RecordLineage(ctx, s))
	latest(write(sibling, 5))
	latest(write(heir, 6), write(sibling, 7)) // both restores run
	if check(t, keepLatest(ctx, s, sibling, 1, "pool", time.Now())); !slices.Contains(names(t, s, "", false), inherited) {
		t.Error("a cluster has deleted the backup of another restore")
	}
}

func TestSweep(t *testing.T) {
	s := Directory{Path: t.TempDir()}
	for _, name := range []string{".backup-1", ".muster-acme-20270101-023000.mbk.part-X", ".backup-notes", "a.mbk"} {
		put(t, s, name, "")
		check(t, os.Chtimes(filepath.Join(s.Path, name), time.Time{}, time.Now().Add(-2*abandonedTime)))
	}
	put(t, s, ".backup-2", "being written")
	if Sweep(t.Context(), s); !slices.Equal(names(t, s, "", false), []string{".backup-2", ".backup-notes", "a.mbk"}) {
		t.Errorf("left %v", names(t, s, "", false))
	}
}

func TestPostdatedBackupDisplacesNoOther(t *testing.T) {
	s, owner, now := Directory{Path: t.TempDir()}, Owner{Name: "acme"}, time.Now()
	var all []string
	for _, days := range []int{-1, 0, 40} {
		all = append(all, backupfile.Name(owner.Name, now.AddDate(0, 0, days)))
		put(t, s, all[len(all)-1], "")
	}
	check(t, keepLatest(t.Context(), s, owner, 1, "pool", now))
	if left := names(t, s, "", false); !slices.Equal(left, all[1:]) {
		t.Errorf("left %v, want %v", left, all[1:])
	}
	put(t, s, Base{Timeline: NewTimeline("", ""), From: now.Unix(), Backup: all[1]}.Name(), "")
	if name, err := Choose(t.Context(), s, now); name != all[1] {
		t.Errorf("for a given moment: %s, %v", name, err)
	}
	if name, err := Choose(t.Context(), s, time.Time{}); err == nil {
		t.Errorf("%s counts as the latest", name)
	}
}
