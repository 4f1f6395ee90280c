package heartbeat

import (
	"context"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/fault"
)

// wires connects the detectors of nodes 1 to 3.
type wires struct {
	nodes    [4]*Detector[string]
	received [4][4]atomic.Uint64
	patience [4]int
	faults   sync.Map // [2]uint32{from, to} → error, or nil for a timeout
}

func connect(t *testing.T, before func(*wires)) *wires {
	w := &wires{}
	before(w)
	for self := uint32(1); self <= 3; self++ {
		w.nodes[self] = New(Config[string]{Self: self, Peers: func() []uint32 { return []uint32{1, 2, 3} },
			State:    func() string { return string(rune('0' + self)) },
			Patience: func() int { return w.patience[self] },
			Received: func(peer uint32) uint64 { return w.received[self][peer].Load() },
			Call: func(ctx context.Context, peer uint32, body []byte) ([]byte, error) {
				if f, failing := w.faults.Load([2]uint32{self, peer}); failing && f != nil {
					return nil, f.(error)
				} else if failing {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				w.received[peer][self].Add(1)
				return w.nodes[peer].Serve(ctx, self, body)
			}})
	}
	for _, d := range w.nodes[1:] {
		go d.Run(t.Context())
	}
	time.Sleep(time.Second + Interval/2)
	return w
}

func (w *wires) fail(from, to uint32, err error) { w.faults.Store([2]uint32{from, to}, err) }

func TestCutLinkIsSeenByAllAndReportsAreRelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := connect(t, func(*wires) {})
		w.fail(1, 2, nil)
		w.fail(2, 1, nil)
		time.Sleep(SilentAfter + Interval)
		if l := w.nodes[1].Links()[2]; !l.Lost() || l.Broken() || l.Answers {
			t.Errorf("after a second: %+v", l)
		}
		time.Sleep(BrokenAfter - SilentAfter + 2*Interval)
		for self, d := range w.nodes[1:] {
			r := d.Reports()
			if !r[1].Links[2].Broken() || !r[2].Links[1].Broken() || !r[1].Links[3].Answers || r[2].State != "2" {
				t.Errorf("node %d: %+v", self+1, r)
			}
		}
		w.faults.Clear()
		time.Sleep(AnswerTimeout + Interval)
		if l := w.nodes[3].Reports()[1].Links[2]; l.Broken() || !l.Answers {
			t.Errorf("after the repair: %+v", l)
		}
	})
}

func TestDataDelaysButDoesNotReplaceAnAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := connect(t, func(*wires) {})
		w.fail(1, 2, nil) // node 2 can still connect to node 1
		time.Sleep(AnswerTimeout - Interval)
		if l := w.nodes[1].Links()[2]; l.Lost() || l.Broken() {
			t.Errorf("before the timeout: %+v", l)
		}
		time.Sleep(2 * Interval)
		if l := w.nodes[1].Links()[2]; l.Lost() || !l.Broken() {
			t.Errorf("after the timeout: %+v", l)
		}
	})
}

func TestPatienceExtendsTheTimeoutsOfOneNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := connect(t, func(w *wires) { w.patience[2] = 4 })
		for _, peer := range []uint32{2, 3} {
			w.fail(1, peer, nil)
			w.fail(peer, 1, nil)
		}
		time.Sleep(3 * SilentAfter)
		if links := w.nodes[1].Links(); links[2].Lost() || !links[2].Answers || !links[3].Lost() || w.nodes[2].Links()[1].Lost() {
			t.Errorf("after three seconds: %+v", links)
		}
		time.Sleep(SilentAfter + 2*Interval)
		if l := w.nodes[1].Links()[2]; !l.Lost() || l.Broken() {
			t.Errorf("after four seconds: %+v", l)
		}
	})
}

func TestRefusalIsAnnouncedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := connect(t, func(*wires) {})
		changed := w.nodes[2].Changed()
		w.fail(1, 3, syscall.ECONNREFUSED)
		w.fail(3, 1, nil)
		w.nodes[1].Probe(3)
		synctest.Wait()
		select {
		case <-changed:
		default:
			t.Error("node 2 was not woken")
		}
		if l := w.nodes[2].Reports()[1].Links[3]; !l.Refused || !l.Lost() {
			t.Errorf("node 1's link, as node 2 sees it: %+v", l)
		}
	})
}

func TestPeerThatHasNotStartedGetsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := connect(t, func(w *wires) { w.fail(1, 3, syscall.ECONNREFUSED); w.fail(3, 1, nil) })
		time.Sleep(time.Second)
		if l := w.nodes[1].Links()[3]; l.Lost() || l.Answers || l.Reached {
			t.Errorf("after two seconds: %+v", l)
		}
		time.Sleep(time.Second)
		if l := w.nodes[1].Links()[3]; !l.Lost() {
			t.Errorf("after three seconds: %+v", l)
		}
	})
}

func TestEarlierReleaseAnswersWithoutAReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unknown := fault.New(fault.NotSupported, "serve", "", "")
		w := connect(t, func(w *wires) { w.fail(1, 3, unknown); w.fail(2, 3, unknown) })
		time.Sleep(time.Minute)
		if _, reports := w.nodes[1].Reports()[3]; reports || !w.nodes[1].Links()[3].Answers {
			t.Errorf("reports: %+v", w.nodes[1].Reports())
		}
	})
}

func FuzzServe(f *testing.F) {
	f.Add([]byte(`{"relay":[2,3],"urgent":true}`))
	f.Add([]byte(`{"relay":[-1]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		d := New(Config[string]{Self: 1, State: func() string { return "" }})
		if answer, err := d.Serve(t.Context(), 2, body); err == nil && len(answer) == 0 || err != nil && !fault.Is(err, fault.BadRequest) {
			t.Errorf("answer %q, error %v", answer, err)
		}
	})
}
