package files

import (
	"slices"
	"strings"
	"testing"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/internal/fault"
)

func TestSlots(t *testing.T) {
	f, other := New(), New()
	f.means.Key, other.means.Key = []byte("one"), []byte("other")
	id := f.newID()
	good := f.seal(slot{ID: id, Owner: "alice@example.com", Size: 5, Type: "image/png", Until: time.Now().Add(time.Minute).Unix()})
	if s, err := f.unseal(id, good); err != nil || s.Size != 5 || s.Owner != "alice@example.com" {
		t.Errorf("%+v %v", s, err)
	}
	late := f.seal(slot{ID: id, Until: time.Now().Add(-time.Minute).Unix()})
	body, mark, _ := strings.Cut(good, ".")
	_, another, _ := strings.Cut(late, ".")
	for what, text := range map[string]string{"nothing": "", "no mark": body, "another slot's mark": body + "." + another, "a changed one": "A" + body[1:] + "." + mark,
		"one that is over": late, "another cluster's": other.seal(slot{ID: id, Until: time.Now().Add(time.Minute).Unix()})} {
		if _, err := f.unseal(id, text); !fault.Is(err, fault.Forbidden) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, err := f.unseal(f.newID(), good); !fault.Is(err, fault.Forbidden) {
		t.Errorf("for another file: %v", err)
	}
	if !f.ours(id) || other.ours(id) || f.ours("") || f.ours(strings.Repeat("a", 32)) {
		t.Error("an id is taken for another cluster's, or a guess for one of ours")
	}
}

func FuzzUnseal(f *testing.F) {
	feature := New()
	feature.means.Key = []byte("key")
	f.Add("a", feature.seal(slot{ID: "a"}))
	f.Add("", ".")
	f.Fuzz(func(t *testing.T, id, text string) {
		if s, err := feature.unseal(id, text); err == nil && (s.ID != id || feature.seal(s) != text) {
			t.Errorf("%q is taken for %q", text, id)
		}
	})
}

// TestPlan: a file belongs on two reliable nodes in two sites, and holders that may come back stay listed.
func TestPlan(t *testing.T) {
	now := time.Now()
	up := func(id uint32, site string) storeNode {
		return storeNode{ID: id, Site: site, Up: true}
	}
	down := func(id uint32, site string, since time.Duration) storeNode {
		n := up(id, site)
		n.Up, n.Since = false, now.Add(-since)
		return n
	}
	witness, draining := up(2, "c"), up(2, "")
	witness.Witness, draining.draining = true, true
	type ids = []uint32
	for name, tt := range map[string]struct {
		holders   ids
		nodes     []storeNode
		add, drop ids
	}{
		"settled":                      {ids{1, 2}, []storeNode{up(1, ""), up(2, ""), up(3, "")}, nil, nil},
		"holder restarts":              {ids{1, 2}, []storeNode{up(1, ""), down(2, "", time.Minute), up(3, "")}, nil, nil},
		"holder is down for long":      {ids{1, 2}, []storeNode{up(1, ""), down(2, "", time.Hour), up(3, "")}, ids{3}, nil},
		"holder is back":               {ids{1, 2, 3}, []storeNode{up(1, ""), up(2, ""), up(3, "")}, nil, ids{3}},
		"holder was removed":           {ids{1, 2}, []storeNode{up(1, ""), up(3, "")}, ids{3}, ids{2}},
		"all holders were removed":     {ids{1, 2}, []storeNode{up(7, ""), up(8, "")}, nil, nil},
		"one replica":                  {ids{1}, []storeNode{up(1, ""), up(2, "")}, ids{2}, nil},
		"witness":                      {ids{1}, []storeNode{up(1, "a"), witness}, nil, nil},
		"draining holder":              {ids{1, 2}, []storeNode{up(1, ""), draining, up(3, "")}, ids{3}, nil},
		"both in one site":             {ids{1, 2}, []storeNode{up(1, "a"), up(2, "a"), up(3, "b")}, ids{3}, ids{2}},
		"holder without a site":        {ids{1, 2}, []storeNode{up(1, ""), up(2, "a"), up(3, "b")}, ids{3}, ids{1}},
		"other site restarts":          {ids{1, 2, 3}, []storeNode{up(1, "a"), up(2, "a"), down(3, "b", time.Minute)}, nil, nil},
		"other site is down for long":  {ids{1, 3}, []storeNode{up(1, "a"), up(2, "a"), down(3, "b", time.Hour)}, ids{2}, nil},
		"other site is back":           {ids{1, 2, 3}, []storeNode{up(1, "a"), up(2, "a"), up(3, "b")}, nil, ids{2}},
		"replacement in the same site": {ids{1, 3}, []storeNode{up(1, "a"), up(2, "a"), down(3, "b", time.Hour), up(4, "b")}, ids{4}, nil},
	} {
		got := newLayout(tt.nodes, now, awayTime).plan(state.File{Copy: "x", Holders: tt.holders})
		if !slices.Equal(got.add, tt.add) || !slices.Equal(got.drop, tt.drop) {
			t.Errorf("%s: adds %v and drops %v, want %v and %v", name, got.add, got.drop, tt.add, tt.drop)
		}
	}
}

// TestLikely: who fetched a file is who was sent it, among those whose clients are where it was fetched.
func TestLikely(t *testing.T) {
	for name, tt := range map[string]struct {
		there, recipients []string
		want              string
	}{
		"nobody is there":                  {nil, []string{"bob"}, ""},
		"the only one there":               {[]string{"carol", "carol"}, nil, "carol"},
		"several, one of whom was sent it": {[]string{"carol", "bob"}, []string{"bob"}, "bob"},
		"several who were sent it":         {[]string{"carol", "bob"}, []string{"bob", "carol"}, ""},
		"several, and a room was sent it":  {[]string{"carol", "bob"}, []string{"lobby"}, ""},
	} {
		if got := likely(tt.there, tt.recipients); got != tt.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// TestReason: what a service says is shown to people as one line without control characters.
func TestReason(t *testing.T) {
	for said, want := range map[string]string{"": "rejected by the content scanner", " Eicar\x1b[31m found\nmore": "Eicar[31m found", "\xff\u202eok": "ok"} {
		if got := firstLine(said); got != want {
			t.Errorf("%q: %q", said, got)
		}
	}
}
