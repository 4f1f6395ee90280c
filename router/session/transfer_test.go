package session

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"
	"unique"

	"muster/router/wire"
)

func sampleTransfer(contacts int) *Transfer {
	tr := &Transfer{Session: 7, Claims: 2, Rooms: []roomState{{Room: "a@rooms", Sent: 5, Presence: 3}},
		Queue: &Queue{Acked: math.MaxUint32, Stanzas: Stanzas{message("chat", "bob", "1"), message("chat", "bob", "2")}}}
	for i := range contacts {
		tr.View = append(tr.View, viewEntry{key: unique.Make(addr(fmt.Sprint("user", i, "/x"))), version: 1})
	}
	return tr
}

// loadTransfer returns what a client with that count gets first.
func (g *rig) loadTransfer(encoded []byte, handled uint32) (*client, *takeover) {
	c, k := &client{}, &takeover{Handled: handled, transfer: new(Transfer)}
	if json.Unmarshal(encoded, k.transfer) == nil {
		g.table.newSession(7, addr("bob"), c, "", "").load(k, addr("bob/b"))
	}
	return c, k
}

func TestTransferredCountWrapsAround(t *testing.T) {
	encoded, _ := json.Marshal(sampleTransfer(1))
	both := []string{"message chat ann 1", "message chat ann 2"}
	for handled, want := range map[uint32][]string{math.MaxUint32: both, 0: both[1:], 1: nil, 2: both} {
		if c, _ := newRig(t).loadTransfer(encoded, handled); !slices.Equal(c.got, want) {
			t.Errorf("after %d, the client gets %q, want %q", handled, c.got, want)
		}
	}
}

func TestFetchFromBeforeALocalResumption(t *testing.T) {
	g := newRig(t)
	g.table.Recorder = &records{m: map[uint64]Recorded{7: {ID: 7, Requested: 20}}}
	c := &detachingClient{}
	s := g.table.newSession(7, addr("bob"), c, "", "")
	g.table.add(s)

	_, err := g.table.fetch(t.Context(), fetchRequest{Session: 7, Owner: g.table.self, Requested: 10})
	if err == nil || c.asked || s.Offered() {
		t.Errorf("an outdated fetch got %v; detached: %v, offered: %v", err, c.asked, s.Offered())
	}

	_, _ = g.table.fetch(t.Context(), fetchRequest{Session: 7, Owner: g.table.self, Requested: 20})
	if !c.asked {
		t.Error("a current fetch does not detach the client")
	}
}

// detachingClient notes that it was asked to detach, and declines.
type detachingClient struct {
	movingClient
	asked bool
}

func (c *detachingClient) Detach() bool {
	c.asked = true
	return false
}

func FuzzTransfer(f *testing.F) {
	encoded, _ := json.Marshal(sampleTransfer(2))
	f.Add(encoded, uint32(0))
	f.Fuzz(func(t *testing.T, encoded []byte, handled uint32) {
		c, k := newRig(t).loadTransfer(encoded, handled)
		if k.move.HasQueue && len(k.received)+len(c.got) != len(k.transfer.Queue.Stanzas) {
			t.Errorf("%d received and %d sent of %d", len(k.received), len(c.got), len(k.transfer.Queue.Stanzas))
		}
	})
}

func FuzzCopyUpdate(f *testing.F) {
	f.Add((&copyUpdate{session: 7, replaces: true, entries: sampleTransfer(2).View, report: &viewReport{Count: 1}}).appendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := &wire.Reader{B: b}
		u := readCopyUpdate(r)
		if r.Bad {
			return
		}

		new(keptView).apply(&u)
		if again := readCopyUpdate(&wire.Reader{B: u.appendTo(nil)}); !slices.Equal(again.entries, u.entries) {
			t.Errorf("%v became %v", u.entries, again.entries)
		}
	})
}

// BenchmarkTransfer reports the cost of encoding and loading a session.
func BenchmarkTransfer(b *testing.B) {
	for _, contacts := range []int{50, 5000} {
		b.Run(fmt.Sprint(contacts, " contacts"), func(b *testing.B) {
			g, tr := newRig(b), sampleTransfer(contacts)
			for b.Loop() {
				encoded, _ := json.Marshal(tr)
				g.loadTransfer(encoded, 0)
			}
		})
	}
}

func TestCopyOfAnEarlierClaimIsIgnored(t *testing.T) {
	g := newRig(t)
	table := g.table
	g.up = map[uint32]bool{table.self: true}
	table.kept.byID[7] = &keptView{claims: 1}

	for claims, want := range map[uint64]bool{1: true, 2: false} {
		if tr, err := table.viewCopy(7, claims); err != nil || (tr != nil) != want {
			t.Errorf("claim %d: got %v, %v", claims, tr, err)
		}
	}
}

// oneRecord is a message log with one session, until that has ended.
type oneRecord struct {
	Recorder
	ended bool
	reads int
}

func (r *oneRecord) Has(uint64) bool {
	r.reads++
	return !r.ended
}

func (r *oneRecord) Claims(uint64) uint64 { return 0 }

func TestOldCopiesAreCheckedRarelyAndStillExpire(t *testing.T) {
	table, record := newRig(t).table, &oneRecord{}
	table.Recorder = record
	view := &keptView{checked: time.Now()}
	table.kept.byID[7] = view
	age := func(minutes int) {
		for range minutes {
			view.checked = view.checked.Add(-time.Minute)
			table.expireCopies()
		}
	}

	age(60)
	if record.reads != 6 || len(table.kept.byID) != 1 {
		t.Errorf("after an hour: %d reads, %d copies", record.reads, len(table.kept.byID))
	}

	record.ended = true
	age(16)
	if len(table.kept.byID) != 0 {
		t.Error("the copy has outlived its session")
	}
}

// TestCopiesOnTheWire: release 2.0 writes and expects two more numbers before the list, and reads a time from the second.
func TestCopiesOnTheWire(t *testing.T) {
	want := Copies{Floor: 1, Sent: 5, Received: 3, Recent: []uint64{3, 5}}
	if got := want.appendTo(nil); !slices.Equal(got, []byte{1, 5, 3, 0, 0, 2, 3, 2}) {
		t.Errorf("encoded as %v", got)
	}

	previous := binary.AppendUvarint([]byte{9, 1, 5, 3, 0}, 1_800_000_000_000)
	got := ParseCopies(encodeAttr(append(previous, 2, 3, 2)), 9)
	if !reflect.DeepEqual(got, &want) {
		t.Errorf("decoded as %+v", got)
	}
}
