package presencestore

import (
	"testing"
	"testing/synctest"
	"time"
)

const grace = 30 * time.Second

func inMemory(t *testing.T, self uint32, incarnation uint64) *Store {
	s, err := Open(Options{Self: self})
	if err != nil {
		t.Fatal(err)
	}
	s.Begin(incarnation)
	return s
}

// direct is a stream that applies its frames at once.
type direct struct {
	from uint32
	to   *Store
}

func (d direct) Send(frame []byte) bool { return d.to.Apply(d.from, frame) == nil }

func (direct) Wait() bool { return true }

func TestRestartKeepsTheGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost := Row{User: user("u"), Resource: "desk", Node: 2, Incarnation: 7, Session: 1, Lingers: true, Presence: []byte("<presence/>")}
		peer, fresh, restarted := inMemory(t, 1, 5), inMemory(t, 3, 6), inMemory(t, 2, 9)
		peer.Restore([]Row{lost})
		restarted.Restore([]Row{lost})

		ended := make(chan [2]uint64, 2)
		peer.OnGraceEnd(func(_ uint32, after, upTo uint64) { ended <- [2]uint64{after, upTo} })
		peer.DropNode(2, 8, grace)
		restarted.DropNode(2, 7, grace)
		restarted.Subscribe(1, Position{}, direct{2, peer})
		restarted.Subscribe(3, Position{}, direct{2, fresh})
		synctest.Wait()
		restarted.Begin(10) // as after a partition

		time.Sleep(grace - time.Second)
		if !peer.Online(lost.User) || !restarted.Online(lost.User) || peer.GraceOver(2, 7) {
			t.Error("the grace period has ended early")
		}
		if fresh.Online(lost.User) {
			t.Error("the lost session was replicated as one of the new incarnation")
		}

		time.Sleep(2 * time.Second)
		if peer.Online(lost.User) || restarted.Online(lost.User) || !peer.GraceOver(2, 7) || peer.GraceOver(2, 9) {
			t.Error("the grace period has not ended for exactly the old incarnation")
		}
		if got := <-ended; got != [2]uint64{0, 8} {
			t.Errorf("the incarnations %v were reported", got)
		}
	})
}
