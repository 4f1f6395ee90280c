package session

import (
	"testing"
	"testing/synctest"

	"muster/router/frame"
)

// TestBothHomesOffer: a persisted message that the old and the new home both send reaches the client once, in either order.
func TestBothHomesOffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		s, c, old := g.login()
		deliver := func(from frame.Attach, id string, number uint64) {
			p := message("chat", "bob", id)
			p.Number = number
			g.update(from, frame.Item{Op: frame.OpDeliver, Packet: p})
		}
		next := g.move(s, 3)
		deliver(old, "one", 1)
		g.accept(next)
		deliver(next, "one", 1)
		deliver(next, "two", 2)
		deliver(old, "two", 2)
		c.want(t, "message chat ann one", "message chat ann two")
	})
}

// TestHomeChangesTwice: a second change of home node does not forget what the first one may still repeat.
func TestHomeChangesTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		s, c, first := g.login()
		p := message("chat", "bob", "one")
		p.Number = 1
		second := g.move(s, 3)
		g.update(first, frame.Item{Op: frame.OpDeliver, Packet: p})
		g.move(s, 2)
		g.update(second, frame.Item{Op: frame.OpDeliver, Packet: p})
		c.want(t, "message chat ann one")
	})
}
