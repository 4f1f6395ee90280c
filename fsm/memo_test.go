package fsm_test

import (
	"testing"

	"muster/fsm"
	"muster/fsm/fsmtest"
	"muster/log"
)

func TestMemoFollowsTheTablesThatItReads(t *testing.T) {
	store := fsmtest.NewStore()
	r := fsmtest.Over(t, store, toy())
	runs := 0
	memo := fsm.NewMemo(func(r fsm.Reader) string {
		runs++
		return dump(r)
	})
	expect := func(after string, from fsm.Reader, want string, wantRuns int) {
		t.Helper()
		runs = 0
		if got := memo.Get(from) + "," + memo.Get(from); got != want+","+want || runs != wantRuns {
			t.Errorf("after %s: %q in %d runs, want %q twice in %d", after, got, runs, want, wantRuns)
		}
	}

	r.Must(line("put a 1"))
	expect("the first write", r.M, "a=1", 1)
	r.Must(keyed("k", line("time")))
	expect("a write to other tables", r.M, "a=1", 0)

	view, err := r.M.View()
	if err != nil {
		t.Fatal(err)
	}
	defer view.Close()
	r.Must(line("put a 2"))
	expect("a write to its table", r.M, "a=2", 1)
	expect("that write, in an earlier view", view, "a=1", 2)

	if err := store.Apply([]fsm.Op{{Key: []byte("test.toys\x00a"), Delete: true}}); err != nil {
		t.Fatal(err)
	}
	if err := r.M.Reload(); err != nil {
		t.Fatal(err)
	}
	expect("a snapshot", r.M, "", 1)
}

func TestMemoOfTheIndexIsNotKept(t *testing.T) {
	r := fsmtest.New(t, toy())
	memo := fsm.NewMemo(fsm.Reader.Index)
	before := memo.Get(r.M)
	r.Must(line("time"))
	if after := memo.Get(r.M); after == before {
		t.Errorf("the index is still %d", after)
	}
}

// pausingStore calls a function before and after each write.
type pausingStore struct {
	*fsmtest.Store
	during func()
}

func (s *pausingStore) Apply(ops []fsm.Op) error {
	s.during()
	defer s.during()
	return s.Store.Apply(ops)
}

func TestMemoIsNeverOlderThanTheRows(t *testing.T) {
	store := &pausingStore{Store: fsmtest.NewStore()}
	m, err := fsm.New(store, log.Control, toy())
	if err != nil {
		t.Fatal(err)
	}
	memo := fsm.NewMemo(func(r fsm.Reader) string { return dump(r) })
	store.during = func() {
		if got, want := memo.Get(m), dump(m); got != want {
			t.Errorf("the memo has %q, the store %q", got, want)
		}
	}

	store.during()
	m.Apply(1, fsmtest.Record(t, 1, line("put a 1")))
	store.during()
}
