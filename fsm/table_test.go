package fsm_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"muster/fsm"
	"muster/fsm/fsmpb"
	"muster/fsm/fsmtest"
	"muster/log"
)

// inTx runs fn in a log handler of a new state machine with one table.
func inTx(t *testing.T, table fsm.AnyTable, fn func(tx *fsm.Tx)) *fsmtest.Rig {
	t.Helper()
	handler := func(tx *fsm.Tx, _ *log.Entry) error {
		fn(tx)
		return nil
	}
	rig := fsmtest.New(t, fsm.Module{Name: "fsm/user", Tables: []fsm.AnyTable{table}, Handlers: map[log.Kind]fsm.Handler{log.UserDelete: handler}})
	rig.Must(log.New(log.UserDelete, &fsmpb.If{}))
	rig.Verify()
	return rig
}

// shouted is stored in upper case.
type shouted struct{ text string }

func (s *shouted) EncodeStored() []byte       { return []byte(strings.ToUpper(s.text)) }
func (s *shouted) DecodeStored(stored []byte) { s.text = strings.ToLower(string(stored)) }

func expectLayout[T any](t *testing.T, v T, want string) {
	t.Helper()
	table := fsm.NewTable[T, T]("t", fsm.Impersonal)
	rig := inTx(t, table, func(tx *fsm.Tx) { table.Put(tx, v, v) })

	key, row, _ := table.Bytes().Range(rig.M).First()
	if string(key) != want || string(row) != want {
		t.Errorf("%T is stored as key %q and row %q, want %q", v, key, row, want)
	}
	if got, ok := table.Get(rig.M, v); !ok || !reflect.DeepEqual(got, v) {
		t.Errorf("%T is read as %v, %v; want %v", v, got, ok, v)
	}
}

func TestLayouts(t *testing.T) {
	type pair struct{ A, B string }
	type mixed struct {
		Kind  uint8
		Names pair
		Node  uint32
		Hash  [2]byte
		Rest  []byte
	}

	expectLayout(t, fsm.None{}, "")
	expectLayout(t, "a\x00b", "a\x00b")
	expectLayout(t, []byte{1}, "\x01")
	expectLayout(t, uint64(258), "\x00\x00\x00\x00\x00\x00\x01\x02")
	expectLayout(t, int64(-2), "\xff\xff\xff\xff\xff\xff\xff\xfe")
	expectLayout(t, pair{"a", "b\x00c"}, "a\x00b\x00c")
	expectLayout(t, pair{}, "\x00")
	expectLayout(t, pair{strings.Repeat("a", 300), "b"}, strings.Repeat("a", 300)+"\x00b")
	expectLayout(t, mixed{'h', pair{"a", "b"}, 7, [2]byte{8, 9}, []byte("z")}, "ha\x00b\x00\x00\x00\x00\x07\x08\x09z")
	expectLayout(t, shouted{"a"}, "A")
}

func panics(fn func()) (panicked bool) {
	defer func() { panicked = recover() != nil }()
	fn()
	return false
}

func TestOtherLayoutsAreRefused(t *testing.T) {
	type key struct {
		User string
		N    uint32
	}
	table := fsm.NewTable[key, *fsmpb.If]("t", fsm.Impersonal)
	table.Recode([]byte("a\x001234"), nil)

	for _, c := range [][2]string{{"a", ""}, {"a\x00123", ""}, {"a\x0012345", ""}, {"a\x001234", "\xff"}} {
		if !panics(func() { table.Recode([]byte(c[0]), []byte(c[1])) }) {
			t.Errorf("key %q with row %q was accepted", c[0], c[1])
		}
	}
	if !panics(func() { fsm.NewTable[string, int]("t", fsm.Impersonal) }) {
		t.Error("a table with int rows was declared")
	}
}

func TestMissingMessageIsEmpty(t *testing.T) {
	table := fsm.NewTable[string, *fsmpb.If]("t", fsm.Impersonal)
	rig := inTx(t, table, func(tx *fsm.Tx) { table.Put(tx, "a", &fsmpb.If{Tag: "x"}) })

	if row, ok := table.Get(rig.M, "b"); ok || row == nil {
		t.Errorf("a missing row is %v, %v", row, ok)
	}

	change := rig.Changes[0]
	before, existed := table.Before(change)
	after, exists := table.After(change)
	if change.Table != table || table.KeyOf(change) != "a" {
		t.Errorf("the change is of %v at %q", change.Table, change.Key)
	}
	if existed || before.Tag != "" || !exists || after.Tag != "x" {
		t.Errorf("the change is from %v, %v to %v, %v", before, existed, after, exists)
	}
}

type numbered struct {
	User string
	N    uint8
}

// TestRanges reads rows that are still pending in the transaction, and the same rows from the store.
func TestRanges(t *testing.T) {
	table := fsm.NewTable[numbered, fsm.None]("t", fsm.Impersonal)
	check := func(r fsm.Reader) {
		all, ofB := table.Range(r), table.Range(r, "b")
		for name, c := range map[string]struct {
			rows fsm.Range[numbered, fsm.None]
			want string
		}{
			"all":           {all, "a1 b1 b2 b3 bb1"},
			"leading":       {ofB, "b1 b2 b3"},
			"under":         {ofB.Under(uint8(2)), "b2"},
			"starting with": {all.StartingWith("b"), "b1 b2 b3 bb1"},
			"from":          {ofB.From(numbered{"b", 2}), "b2 b3"},
			"after":         {ofB.After(numbered{"b", 2}), "b3"},
			"before":        {ofB.Before(numbered{"b", 2}), "b1"},
			"backward":      {ofB.Backward(), "b3 b2 b1"},
			"between":       {all.After(numbered{"a", 1}).Before(numbered{"b", 3}).Backward(), "b2 b1"},
			"limit":         {all.Backward().Limit(2), "bb1 b3"},
			"limit of 0":    {all.Limit(0), ""},
			"no rows":       {table.Range(r, "c"), ""},
		} {
			got := c.rows.Map(func(k numbered, _ fsm.None) string { return fmt.Sprint(k.User, k.N) })
			if !slices.Equal(got, strings.Fields(c.want)) || c.rows.Count() != len(got) || c.rows.Empty() != (got == nil) {
				t.Errorf("%s on %T: %q, counted %d; want %q", name, r, got, c.rows.Count(), c.want)
			}
		}
	}

	rig := inTx(t, table, func(tx *fsm.Tx) {
		for _, key := range []numbered{{"b", 3}, {"a", 1}, {"bb", 1}, {"b", 1}, {"b", 2}} {
			table.Add(tx, key)
		}
		check(tx)
	})
	check(rig.M)
}

func TestLoopDoesNotSeeItsWrites(t *testing.T) {
	table := fsm.NewTable[numbered, fsm.None]("t", fsm.Impersonal)
	rig := inTx(t, table, func(tx *fsm.Tx) {
		table.Add(tx, numbered{"a", 1})
		table.Add(tx, numbered{"a", 2})
		table.Add(tx, numbered{"b", 1})
		for key := range table.Keys(tx, "a") {
			table.Move(tx, key, numbered{"a", key.N + 10})
		}
		if n := table.DeleteAll(tx, "b"); n != 1 {
			t.Errorf("%d rows were deleted", n)
		}
	})

	if got := slices.Collect(table.Keys(rig.M)); !slices.Equal(got, []numbered{{"a", 11}, {"a", 12}}) {
		t.Errorf("the keys are %v", got)
	}
}
