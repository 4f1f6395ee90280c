package fsm_test

import (
	"slices"
	"testing"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/log"
)

func hour(n float64) time.Time { return fsmtest.Start.Add(time.Duration(n * float64(time.Hour))) }

func dated(n float64, e *log.Entry) *log.Entry {
	e.Time = hour(n)
	return e
}

func clockRig(t *testing.T) *fsmtest.Rig {
	r := fsmtest.New(t, cluster.Module())
	r.Must(dated(0, cluster.InitEntry(cluster.Init{ID: "c", Name: "c", Node: cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}})))
	return r
}

func probe(r *fsmtest.Rig, hours ...float64) {
	for _, n := range hours {
		r.Apply(dated(n, cluster.ProbeEntry()))
	}
}

// wantClock checks the machine, a view, and a machine that is opened on the same store. Jumps are pairs of hours.
func wantClock(t *testing.T, r *fsmtest.Rig, now float64, jumps ...float64) {
	t.Helper()
	want := fsm.Clock{Now: hour(now)}
	for pair := range slices.Chunk(jumps, 2) {
		want.Jumps = append(want.Jumps, fsm.Jump{From: hour(pair[0]), To: hour(pair[1])})
	}
	view, err := r.M.View()
	if err != nil {
		t.Fatal(err)
	}
	defer view.Close()
	for name, reader := range map[string]fsm.Reader{"machine": r.M, "view": view, "reopened": fsmtest.Over(t, r.Store.Copy(), cluster.Module()).M} {
		if got := reader.Clock(); !got.Now.Equal(want.Now) || !slices.Equal(got.Jumps, want.Jumps) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestJumpsAreRecordedFromTheFirstProbe(t *testing.T) {
	r := clockRig(t)
	r.Must(dated(5, cluster.ModeEntry(cluster.Balanced)))
	probe(r, 10)
	wantClock(t, r, 10)
	r = fsmtest.Over(t, r.Store, cluster.Module())
	probe(r, 10.5, 20, 3)
	r.Must(dated(21, cluster.ModeEntry(cluster.Balanced)))
	wantClock(t, r, 21, 10.5, 20, 20, 21)
}

func TestLongJumpIsRecordedBeforeTheFirstProbe(t *testing.T) {
	r := clockRig(t)
	r.Must(dated(960, cluster.ModeEntry(cluster.Balanced)))
	wantClock(t, r, 960, 0, 960)
}

func TestSettled(t *testing.T) {
	jumps := []fsm.Jump{{From: hour(0), To: hour(100)}, {From: hour(110), To: hour(300)}}
	for _, c := range []struct {
		name                string
		now, grace, settled float64
		pending             int
	}{
		{"a jump does not outlast another", 301, 24, 11, 2},
		{"the first is outlasted", 314, 24, 124, 1},
		{"both are outlasted", 324, 24, 324, 0},
		{"no grace period", 300, 0, 300, 0},
	} {
		clock, grace := fsm.Clock{Now: hour(c.now), Jumps: jumps}, hour(c.grace).Sub(hour(0))
		if got, pending := clock.Settled(grace), clock.Pending(grace); !got.Equal(hour(c.settled)) || len(pending) != c.pending {
			t.Errorf("%s: settled at %v with %v", c.name, got, pending)
		}
	}
}

func TestManyJumpsAreMerged(t *testing.T) {
	r := clockRig(t)
	for n := range 100 {
		probe(r, float64(2*n))
	}
	if clock := r.M.Clock(); len(clock.Jumps) > 32 || !clock.Settled(time.Hour).Equal(hour(0)) {
		t.Errorf("%d jumps, settled at %v", len(clock.Jumps), clock.Settled(time.Hour))
	}
}

func TestRepairAndConfirmation(t *testing.T) {
	r := clockRig(t)
	probe(r, 0, 2, 50)
	r.Must(dated(49.99, cluster.TimeRepairEntry(log.Control))) // the clocks merely differ
	wantClock(t, r, 50, 0, 2, 2, 50)
	if err := r.M.Check(dated(3, cluster.TimeRepairEntry(log.Control))); err != nil {
		t.Fatal(err)
	}
	wantClock(t, r, 50, 0, 2, 2, 50)
	r.Must(dated(3, cluster.TimeRepairEntry(log.Control)))
	wantClock(t, r, 3, 0, 2)
	r.Must(dated(3, cluster.TimeConfirmEntry()))
	wantClock(t, r, 3)
	probe(r, 9)
	wantClock(t, r, 9, 3, 9)
}
