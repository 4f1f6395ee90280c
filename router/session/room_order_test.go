package session

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm"
	"muster/router/frame"
	"muster/router/stanza"
)

// laggingRoom is a fake message log and ServiceOrder with one room message per record. A message's ID is its record's
// index.
type laggingRoom struct {
	fsm.Reader
	index atomic.Uint64
	needs atomic.Uint64 // the first record that is for the client
}

// Index implements fsm.Reader.
func (l *laggingRoom) Index() uint64 { return l.index.Load() }

// Number implements ServiceOrder.
func (*laggingRoom) Number(p *stanza.Packet) uint64 {
	index, _ := strconv.ParseUint(p.ID, 10, 64)
	return index << fsm.OrdinalBits
}

// Follow implements ServiceOrder.
func (l *laggingRoom) Follow(_ *Session, sent Position, n uint64, _ *stanza.Packet) (before []*stanza.Packet, due, gap bool, up Position) {
	if n <= sent.Number || n>>fsm.OrdinalBits < l.needs.Load() {
		return nil, false, false, sent
	}
	for i := max(sent.Number>>fsm.OrdinalBits+1, l.needs.Load()); i < n>>fsm.OrdinalBits && i <= l.Index(); i++ {
		before = append(before, messageAt(i))
	}
	return before, true, len(before) > 0, Position{Number: n}
}

func messageAt(index uint64) *stanza.Packet {
	p := message(stanza.TypeGroupchat, "bob/b", fmt.Sprint(index))
	p.From = addr("hall/ann")
	return p
}

// TestGapAheadOfTheLog checks that a client that missed room messages gets all of them in order, even if its node's log
// lags behind.
func TestGapAheadOfTheLog(t *testing.T) {
	for name, needs := range map[string]uint64{"all are for the client": 1, "what waits turns out to be from before it entered": 5} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				service, bob := &laggingRoom{}, &client{}
				g := newRig(t)
				g.table.ServiceOrder = service
				s := g.table.newSession(1, addr("bob"), bob, "", "")
				service.index.Store(1)
				g.stored.Store(2<<fsm.OrdinalBits - 1)
				for i := uint64(4); i <= 6; i++ {
					s.Deliver(messageAt(i), nil)
				}
				service.needs.Store(needs)
				for i := uint64(2); i <= 6; i++ {
					service.index.Store(i)
					g.stored.Store((i+1)<<fsm.OrdinalBits - 1)
					time.Sleep(time.Second)
				}
				s.Deliver(messageAt(7), nil) // no gap, so delivery is immediate
				var want []string
				for i := needs; i <= 7; i++ {
					want = append(want, show(messageAt(i)))
				}
				if got := bob.take(); fmt.Sprint(got) != fmt.Sprint(want) {
					t.Errorf("got %q, want %q", got, want)
				}
			})
		})
	}
}

// TestWithheldMessageIsOfferedAgain: messages arrive before the room's attribute has the client's position.
func TestWithheldMessageIsOfferedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		attr string
		want []string
	}{
		"the position arrives": {"certain", []string{show(messageAt(1)), show(messageAt(2)), show(messageAt(3))}},
		"the session leaves":   {"", nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				service, g := &laggingRoom{}, newRig(t)
				g.table.ServiceOrder = service
				s, bob, req := g.login()
				key := ServiceAttr + addr("hall").String()
				g.update(req, frame.Item{Op: frame.OpAttr, Key: key, Value: "returning"})

				service.needs.Store(100)
				for _, index := range []uint64{3, 2} {
					p := messageAt(index)
					p.Stamp = &stanza.Stamp{Previous: (index - 1) << fsm.OrdinalBits}
					s.Deliver(p, nil)
				}
				bob.want(t)

				service.needs.Store(1)
				service.index.Store(3)
				g.stored.Store(4<<fsm.OrdinalBits - 1)
				g.update(req, frame.Item{Op: frame.OpAttr, Key: key, Value: c.attr})
				bob.want(t, c.want...)
			})
		})
	}
}
