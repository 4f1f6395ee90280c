package backupstore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/internal/storage/backupfile"
)

const day = 24 * time.Hour

var acme = Owner{Name: "acme", ID: strings.Repeat("a", 32)}

func expire(ctx context.Context, s Store, p Policy, pool Pool) (Outcome, error) {
	plan, err := p.Plan(ctx, s)
	if err != nil {
		return Outcome{}, err
	}
	return plan.Apply(ctx, s, pool, p.Now)
}

// keepLatest expires a location that has no catalog by backup.keep.
func keepLatest(ctx context.Context, s Store, o Owner, keep int, pool Pool, now time.Time) error {
	_, err := expire(ctx, s, Policy{Owner: o, Keep: keep, Now: now, Unadopted: true}, pool)
	return err
}

// stock stores backups such as s20, a scheduled one of 20 days ago. m is manual, a adopted, and f a file without a
// record. The archived log continues the first two kinds. It returns the labels by name.
func stock(t *testing.T, s Store, now time.Time, labels string) map[string]string {
	timeline, byName := NewTimeline(acme.ID, ""), map[string]string{}
	check(t, timeline.WriteHead(t.Context(), s, Head{Point: Point{From: now.Unix()}, Written: now}))
	for label := range strings.FieldsSeq(labels) {
		var days time.Duration
		_, _ = fmt.Sscan(label[1:], &days)
		r := Record{Owner: backupfile.Tag(acme.ID), Taken: now.Add(-days * day), Kind: map[byte]backupfile.Kind{'s': backupfile.Scheduled, 'm': backupfile.Manual, 'a': backupfile.Adopted}[label[0]]}
		r.Backup = backupfile.TaggedName(acme.Name, acme.ID, r.Taken)
		if put(t, s, r.Backup, ""); r.Kind != "" {
			check(t, r.Write(t.Context(), s))
		}
		if byName[r.Backup] = label; label[0] == 's' || label[0] == 'm' {
			put(t, s, Base{Timeline: timeline, From: r.Taken.Unix(), Backup: r.Backup}.Name(), "")
		}
	}
	return byName
}

func TestRetention(t *testing.T) {
	for name, tc := range map[string]struct {
		stored, damaged string
		keep, min       int
		deleted         string
	}{
		"the backup before the period stays":       {stored: "s29 s22 s15 s8 s1", deleted: "s29 s22"},
		"the last backup stays":                    {stored: "s90 s80", deleted: "s90"},
		"only scheduled backups expire":            {stored: "m60 a50 f40 s30 s20", deleted: "s30"},
		"a damaged backup replaces none":           {stored: "s29 s22 s15", damaged: "s15", deleted: "s29"},
		"extra backups do not shorten backup.keep": {stored: "s22 s15 s8 s4 s3 m2 f1", keep: 3, deleted: "s22"},
		"a pause expires only the surplus":         {stored: "m95 s90 s80 s70 s1", min: 3, deleted: "s90"},
		"backup.keep is a minimum":                 {stored: "a70 a60 s50 s1", keep: 3, deleted: "a70"},
		"backup.keep limits manual backups":        {stored: "s15 m4 m3 m2", keep: 2, deleted: "m4"},
		"also adopted ones, without a schedule":    {stored: "a3 a2 m1", keep: 2, deleted: "a3"},
		"unless the period needs them":             {stored: "m4 m3 m2 s1", keep: 2},
		"a backup without a log replaces no base":  {stored: "s20 a15 s1", keep: 2},
	} {
		t.Run(name, func(t *testing.T) {
			s, p := Directory{Path: t.TempDir()}, Policy{Owner: acme, Now: time.Now(), Period: 14 * day, Keep: tc.keep, MinBackups: tc.min, Unscheduled: !strings.Contains(tc.stored, "s")}
			labels := stock(t, s, p.Now, tc.stored)
			for name, label := range labels {
				if label == tc.damaged {
					check(t, Verification{Damaged: map[string]Damage{name: {Broken: true}}}.Write(t.Context(), s, acme.ID))
				}
			}
			s.Spare = 1 << 60 // the disk is full
			out, err := expire(t.Context(), s, p, "pool")
			var deleted []string
			for _, name := range out.Deleted {
				deleted = append(deleted, labels[name])
				if left := fmt.Sprint(names(t, s, "", true)); strings.Contains(left, strings.TrimSuffix(name, backupfile.Ending)) {
					t.Errorf("parts of %s are left: %s", name, left)
				}
			}
			if err != nil || strings.Join(deleted, " ") != tc.deleted {
				t.Errorf("deleted %v, want %q: %v", deleted, tc.deleted, err)
			}
		})
	}
}

type lockedStore struct{ Store }

func (lockedStore) Delete(context.Context, string) error { return ErrLocked }

func TestLockedObjectsExpireLater(t *testing.T) {
	s, p := Directory{Path: t.TempDir()}, Policy{Owner: acme, Now: time.Now(), Period: day}
	stock(t, s, p.Now, "s3 s2")
	if out, err := expire(t.Context(), lockedStore{s}, p, "pool"); err != nil || out.Locked != 1 || out.Deleted != nil {
		t.Errorf("while locked: %+v, %v", out, err)
	}
	if out, err := expire(t.Context(), s, p, "pool"); err != nil || len(out.Deleted) != 1 {
		t.Errorf("afterward: %+v, %v", out, err)
	}
}

func TestLostIndexProtectsThePool(t *testing.T) {
	s, pool, id := Directory{Path: t.TempDir()}, Pool("pool"), strings.Repeat("1", IDSize)
	r := Record{Backup: "a.mbk", Kind: backupfile.Manual, Taken: time.Now()}
	for _, name := range []string{r.Backup, pool.Object(id), pool.Index(r.Backup)} {
		put(t, s, name, id+"\n")
	}
	check(t, r.Complete(t.Context(), s, pool))
	check(t, s.Delete(t.Context(), pool.Index(r.Backup)))
	for _, cause := range []string{r.Backup, "renamed.mbk"} {
		if _, err := (Plan{}).Apply(t.Context(), s, pool, time.Now()); !strings.Contains(fmt.Sprint(err), cause) || !slices.Contains(names(t, s, "", true), pool.Object(id)) {
			t.Errorf("%v, left %v", err, names(t, s, "", true))
		}
		check(t, s.Delete(t.Context(), r.Backup))
		put(t, s, "renamed.mbk", DeduplicatedMagic)
	}
}

func TestTimerLeavesStoredBackupsAlone(t *testing.T) {
	s := Directory{Path: t.TempDir()}
	labels := stock(t, s, time.Now(), "s9 m8 f7")
	check(t, acme.Adopt(t.Context(), s, false))
	stock(t, s, time.Now(), "f2 f1")
	check(t, Thin(t.Context(), s, acme, 2))
	left := names(t, s, "", false)
	if len(left) != 4 || labels[left[0]] != "s9" || labels[left[1]] != "m8" || labels[left[2]] == "f7" {
		t.Errorf("left %v", left)
	}
}
