package session

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"

	"muster/router/frame"
)

func shown(op frame.Op, from string, version uint64) frame.Item {
	if version == 0 {
		return frame.Item{Op: op, Packet: presence(from, "unavailable")}
	}
	return frame.Item{Op: op, N: version, Packet: presence(from, "")}
}

var synced = frame.Item{Op: frame.OpSynced}

func TestSnapshotDifference(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		s, c, at := g.login()
		g.update(at, shown(frame.OpPresence, "same/x", 1), shown(frame.OpPresence, "changed/x", 1), shown(frame.OpPresence, "gone/x", 1))
		c.take()
		at = g.accept(g.move(s, 3))
		g.update(at, shown(frame.OpSnapshot, "same/x", 1), shown(frame.OpSnapshot, "changed/x", 3), shown(frame.OpSnapshot, "new/x", 1), synced)
		c.want(t, "presence changed", "presence new", "presence unavailable gone")
		g.update(at, shown(frame.OpPresence, "gone/x", 0), shown(frame.OpPresence, "same/x", 1), shown(frame.OpPresence, "bob/b", 0))
		c.want(t, "presence same", "presence unavailable bob")
	})
}

// TestHomeLacksARow: a contact does not flicker because a home that has just started does not know it yet.
func TestHomeLacksARow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		s, c, at := g.login()
		g.update(at, shown(frame.OpPresence, "ends/x", 1), shown(frame.OpPresence, "stays/x", 1))
		c.take()
		g.visible[addr("ends/x")], g.visible[addr("stays/x")] = true, true
		at = g.accept(g.move(s, 3))
		g.update(at, synced)
		c.want(t)
		g.update(at, shown(frame.OpPresence, "stays/x", 1))
		c.want(t, "presence stays")
		clear(g.visible)
		g.table.RowRemoved(addr("ends/x"))
		g.table.RowRemoved(addr("stays/x")) // the home reports it now
		c.want(t, "presence unavailable ends")
		if n := len(g.table.watched.m); n != 0 {
			t.Errorf("%d resources are still watched", n)
		}
	})
}

// BenchmarkView reports the cost of one presence, and the memory of a session that sees 50 resources.
func BenchmarkView(b *testing.B) {
	g := newRig(b)
	items := make([]frame.Item, 1000)
	for i := range items {
		items[i] = shown(frame.OpSnapshot, fmt.Sprint("user", i, "/x"), 1)
	}
	sessions := make([]*Session, 2000)
	for i := range sessions {
		sessions[i] = g.table.newSession(uint64(i), addr("bob"), &client{}, "", "")
	}
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	before := heap()
	for i, s := range sessions {
		for k := range 50 {
			s.show(&items[(i+k)%len(items)], 1, nil)
		}
		s.sink, s.counter = &client{}, nil
	}
	size := (heap() - before) / float64(len(sessions))
	for i := 0; b.Loop(); i++ {
		n := i % len(sessions)
		sessions[n].show(&items[n%len(items)], 1, nil)
	}
	b.ReportMetric(size, "B/session")
}

func TestAttachPresentsTheDigest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		s, c, at := g.login()
		g.update(at, shown(frame.OpPresence, "kept/x", 9), shown(frame.OpPresence, "kept/x", 11), shown(frame.OpPresence, "gone/x", 3),
			shown(frame.OpPresence, "walled/x", 5), shown(frame.OpPresence, "bob/b", 7))
		s.Deliver(presence("walled", "unavailable"), nil)
		c.take()
		g.visible[addr("bob/b")] = true
		at = g.accept(g.move(s, 3))
		var want, visible frame.Digest
		want.Add(11) // in a bucket of its own
		want.Add(3)
		if got := ParseView(at.Attrs[ViewAttr]); got == nil || *got != want {
			t.Fatalf("the digest is %v, want %v", got, want)
		}
		visible.Add(11)
		visible.Add(5)
		g.update(at, shown(frame.OpSnapshot, "walled/x", 5), frame.Item{Op: frame.OpSynced, N: uint64(want.Match(&visible))})
		c.want(t, "presence walled", "presence unavailable gone")
	})
}

// BenchmarkWithdrawContact measures the scan of a view that each peer contact's snapshot causes.
func BenchmarkWithdrawContact(b *testing.B) {
	for _, size := range []int{100, 1000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			s := newRig(b).table.newSession(1, addr("bob"), &client{}, "", "")
			for i := range size {
				item := shown(frame.OpSnapshot, fmt.Sprint("user", i, "/x"), 1)
				s.show(&item, 1, nil)
			}

			for b.Loop() {
				s.withdrawContact("erik@example.net", "desk", nil)
			}
		})
	}
}
