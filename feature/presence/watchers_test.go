package presence

import (
	"slices"
	"testing"

	rosterstate "muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/internal/jid"
)

func TestWatcherSet(t *testing.T) {
	var members []jid.JID
	for _, name := range []string{"bob@example.org", "bob@example.com", "example.com", "gateway.example.org", "bob.b@example.com", "李@example.com"} {
		members = append(members, jid.MustParse(name))
	}
	set := newWatcherSet("example.com", members)
	if got := slices.Collect(set.all()); !slices.Equal(got, members) {
		t.Errorf("got %v, want %v", got, members)
	}
	for _, j := range append(members, alice, jid.MustParse("bo@example.com"), jid.MustParse("bob@example.net"), jid.MustParse("example.org")) {
		if got := set.contains(j); got != slices.Contains(members, j) {
			t.Errorf("contains(%v) = %v", j, got)
		}
	}
}

// rosterScans counts scans of rosters.
type rosterScans struct {
	fsm.Reader
	count int
}

func (r *rosterScans) Scan(t *fsm.Storage, prefix, from []byte, fn func(key, value []byte) bool) {
	if t.Name() == rosterstate.Rosters.Name() {
		r.count++
	}
	r.Reader.Scan(t, prefix, from, fn)
}

func TestShowsDoesNotScanTheContactsRoster(t *testing.T) {
	rig := directory(t)
	watch(rig, bob, alice)
	state := &rosterScans{Reader: rig.M}
	a := newAudience(func() source { return state })
	check := func(cache string, scans int, carolAllowed bool) {
		t.Helper()
		_, toBob := a.shows(alice, bob)
		_, toCarol := a.shows(alice, carol)
		if !toBob || toCarol != carolAllowed || state.count != scans {
			t.Errorf("%s cache: bob %v, carol %v, %d roster scans", cache, toBob, toCarol, state.count)
		}
	}
	check("cold", 0, false)
	a.tell(alice, func(*circle) {})
	check("warm", 1, false)
	watch(rig, carol, alice)
	a.forgetAll()
	check("dropped", 1, true)
}

func TestWarmFillsOnlyFreeSpace(t *testing.T) {
	rig := directory(t)
	watch(rig, bob, alice)
	state := &rosterScans{Reader: rig.M}
	a := newAudience(func() source { return state })

	a.forgetAnd(alice, func() { a.warm(alice) })
	if a.lookup(alice) != nil {
		t.Error("a circle was cached while it was being forgotten")
	}

	a.warm(alice)
	a.warm(alice)
	if c := a.lookup(alice); c == nil || !c.watchers.contains(bob) || state.count != 1 {
		t.Errorf("circle %v after %d roster scans", c, state.count)
	}

	a.limit = a.total
	a.warm(bob)
	if a.lookup(alice) == nil || state.count != 1 {
		t.Errorf("a full cache was changed, with %d roster scans", state.count)
	}
}

func newWatcherSet(domain string, watchers []jid.JID) watcherSet {
	return watcherSet{own: newJIDSet(domain, watchers)}
}
