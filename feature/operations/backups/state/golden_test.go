package state_test

import (
	"testing"
	"time"

	"muster/feature/operations/backups/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/goldentest"
	"muster/log"
)

var (
	attached = state.Attachment{Node: 1, Location: "/mnt/backups", Repository: "00ff"}
	reached  = state.Progress{Repository: "00ff", Node: 1, Restorable: time.Unix(1_700_000_000, 0).UTC(), Timeline: "ab-000001"}
)

func TestGolden(t *testing.T) {
	goldentest.Control(t, []fsm.Module{state.Module()}, goldentest.Record(state.AttachEntry(attached)), goldentest.Record(state.ProgressEntry(reached)))
}

func newRig(t *testing.T) *fsmtest.Rig {
	rig := fsmtest.New(t, cluster.Module(), config.Module(), state.Module())
	rig.Must(cluster.InitEntry(cluster.Init{ID: "0123456789abcdef0123456789abcdef", Name: "test", CACert: []byte("x"),
		Node: cluster.Member{Name: "n1", ClusterAddr: "127.0.0.1:1", NewestVersion: log.NewestVersion}}))
	return rig
}

func TestOnlyANewLocationDropsTheID(t *testing.T) {
	rig := newRig(t)
	rig.Must(state.AttachEntry(attached))
	rig.Must(state.ProgressEntry(reached))
	rig.Must(state.AttachEntry(state.Attachment{Node: 1, Location: attached.Location, Failing: true}))
	if a, p := state.AttachmentOf(rig.M, 1), state.ProgressOf(rig.M, "00ff"); a.Repository != "00ff" || !a.Failing || p != reached {
		t.Errorf("after a failure: %+v, %+v", a, p)
	}
	rig.Must(state.AttachEntry(state.Attachment{Node: 1, Location: "/other"}))
	rig.Must(state.ProgressEntry(reached)) // delayed
	if a, p := state.AttachmentOf(rig.M, 1), state.ProgressOf(rig.M, "00ff"); a.Repository != "" || !p.Restorable.IsZero() {
		t.Errorf("at a new location: %+v, %+v", a, p)
	}
}

func TestRetention(t *testing.T) {
	const day = 24 * time.Hour
	rig := newRig(t)
	for _, step := range []struct {
		name, value    string
		period, window time.Duration
		count          int
	}{
		{"backup.full_days", "7", 14 * day, 21 * day, 0},
		{"backup.daily", "02:30", 14 * day, 21 * day, 0},
		{"backup.keep", "5", 28 * day, 35 * day, 5},
		{"backup.retention", "48h", 2 * day, 9 * day, 0},
		{"backup.retention", "0s", 28 * day, 35 * day, 5},
		{"backup.keep", "10000", 36500 * day, 36507 * day, 10000},
	} {
		rig.Must(config.SetEntry(step.name, step.value, 0))
		if period, count := state.Retention(rig.M, 1); period != step.period || count != step.count || state.RestoreWindow(rig.M) != step.window {
			t.Errorf("%+v: got %s, %d and %s", step, period, count, state.RestoreWindow(rig.M))
		}
	}
}

func TestOnlyTheDefaultPeriodKeepsAMinimum(t *testing.T) {
	rig := newRig(t)
	for _, step := range []struct {
		name, value string
		want        int
	}{
		{"backup.daily", "02:30", 14},
		{"backup.full_days", "7", 2},
		{"backup.retention", "336h", 0},
	} {
		rig.Must(config.SetEntry(step.name, step.value, 0))
		if got := state.MinBackups(rig.M, 1); got != step.want {
			t.Errorf("%+v: got %d", step, got)
		}
	}
}
