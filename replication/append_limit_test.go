package replication

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// link simulates a slow network link. All connections from one node share its bandwidth.
type link struct {
	rate  int64         // bytes a second; 0: no bound
	delay time.Duration // one way

	mu   sync.Mutex
	free map[string]time.Time // when each node's queued data will have been transmitted
}

func (n *memNet) link() *link {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.slow
}

func (n *memNet) setLink(l *link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.slow = l
}

// reserve queues n bytes from a node and returns when they will have been transmitted.
func (l *link) reserve(from string, n int) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.free == nil {
		l.free = map[string]time.Time{}
	}
	at := l.free[from]
	if now := time.Now(); at.Before(now) {
		at = now
	}
	l.free[from] = at.Add(time.Duration(int64(n) * int64(time.Second) / l.rate))
	return l.free[from]
}

// slowConn sends over a link. As with TCP, a write returns once the data is buffered.
type slowConn struct {
	net.Conn
	link  *link
	from  string
	parts chan part
	done  chan struct{}
	once  sync.Once
}

type part struct {
	data []byte
	at   time.Time
}

func (l *link) wrap(c net.Conn, from string) net.Conn {
	f := &slowConn{Conn: c, link: l, from: from, parts: make(chan part, 16), done: make(chan struct{})}
	go func() {
		for {
			select {
			case p := <-f.parts:
				select {
				case <-time.After(time.Until(p.at)):
				case <-f.done:
					return
				}
				if _, err := f.Conn.Write(p.data); err != nil {
					_ = f.Close()
				}
			case <-f.done:
				return
			}
		}
	}()
	return f
}

func (f *slowConn) Write(b []byte) (int, error) {
	sent := f.link.reserve(f.from, len(b))
	select {
	case f.parts <- part{append([]byte(nil), b...), sent.Add(f.link.delay)}:
		return len(b), nil
	case <-f.done:
		return 0, net.ErrClosed
	}
}

func (f *slowConn) Close() error {
	f.once.Do(func() { close(f.done) })
	return f.Conn.Close()
}

// TestSlowLink checks that a follower catches up on a backlog of large records over a 10 Mbit/s link with an 80 ms
// round trip.
func TestSlowLink(t *testing.T) {
	const rate = 10_000_000 / 8
	for size, records := range map[int]int{2 << 10: 500, 100 << 10: 100, 600 << 10: 20} {
		t.Run(fmt.Sprint(size>>10, " KiB a record"), func(t *testing.T) {
			if testing.Short() && size > 2<<10 {
				t.Skip("copying large records is slow under the race detector")
			}
			bubble(t, func(t *testing.T) {
				c := newClusterOf(t, MessageLog, 3, Timing{SnapshotThreshold: 1 << 30, TrailingLogs: 1 << 18})
				late := c.follower()
				c.isolate(late.id, true)
				var lead *node
				c.until("a leader among the others", 10*time.Second, func() bool { lead = c.leader(); return lead != nil && lead != late })
				for i := range records {
					lead.must("k", fmt.Sprint(i, strings.Repeat("v", size)))
				}
				c.net.setLink(&link{rate: rate, delay: 40 * time.Millisecond})
				c.isolate(late.id, false)
				began := time.Now()
				ideal := time.Duration(records * size * int(time.Second) / rate)
				c.until("the follower to catch up", 10*time.Second+3*ideal, func() bool { return late.Applied() >= lead.Applied() })
				t.Logf("%d MiB in %v; the link's rate alone takes %v", records*size>>20, time.Since(began).Round(time.Millisecond), ideal.Round(time.Millisecond))
				if len(late.installedSnapshots()) > 0 {
					t.Error("it was sent a snapshot")
				}
				c.stop()
				time.Sleep(time.Second) // drain data in flight: the synctest clock stops when this function returns
			})
		})
	}
}

// TestAppendCapsCommitIndex checks that a request's commit index never exceeds its last record, since a follower would
// commit whatever its own log holds there.
func TestAppendCapsCommitIndex(t *testing.T) {
	records := func(n, size int) (out []*raft.Log) {
		for i := range n {
			out = append(out, &raft.Log{Index: uint64(11 + i), Data: make([]byte, size)})
		}
		return out
	}
	for _, tt := range []struct {
		name    string
		records []*raft.Log
		carry   int
		left    int
		commit  uint64
	}{
		{"all fit", records(5, 100), 0, 5, 15},
		{"some do", records(5, 1000), 3500, 3, 13},
		{"one always goes", records(5, 1<<20), minAppendBytes, 1, 11},
		{"none", nil, 0, 0, 10},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newTrackingTransport(time.Now(), nil, nil)
			h.appendLimit[2] = tt.carry
			req := &raft.AppendEntriesRequest{PrevLogEntry: 10, Entries: tt.records, LeaderCommitIndex: 99}
			if h.limitAppend(2, req); len(req.Entries) != tt.left || req.LeaderCommitIndex != tt.commit {
				t.Errorf("%d records and the commit of %d are sent, want %d and %d", len(req.Entries), req.LeaderCommitIndex, tt.left, tt.commit)
			}
		})
	}
}

func TestAppendLimitAdaptsToLink(t *testing.T) {
	h := newTrackingTransport(time.Now(), nil, nil)
	for range 20 {
		h.adaptAppendLimit(2, maxAppendBytes, time.Millisecond, nil)
	}
	if h.appendLimit[2] != maxAppendBytes {
		t.Errorf("a fast link gets %d bytes at once", h.appendLimit[2])
	}
	h.adaptAppendLimit(2, 0, time.Hour, errors.New("a heartbeat says nothing of it"))
	if h.appendLimit[2] != maxAppendBytes {
		t.Error("a request without records counted")
	}
	for range 20 {
		h.adaptAppendLimit(2, h.appendLimit[2], time.Second, nil)
	}
	if h.appendLimit[2] != minAppendBytes {
		t.Errorf("a slow link gets %d bytes at once", h.appendLimit[2])
	}
}

// TestLongWorkIsNoStall checks that the watchdog times disk writes, not the total work of applying a record.
func TestLongWorkIsNoStall(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var exits, writes atomic.Uint64
		w := &watchdog{timing: defaultTiming, silence: func(bool) {}, problems: &problemSet{}, exit: func(string) { exits.Add(1) }}
		well := func(what string, want bool) {
			t.Helper()
			if reason, _ := w.problems.reason(); (reason == "") != want || exits.Load() != 0 {
				t.Errorf("%s: %q, %d exits", what, reason, exits.Load())
			}
		}
		stop := w.start("the state", writes.Load)
		time.Sleep(time.Minute)
		well("a minute of work between writes", true)
		for range 60 {
			writes.Add(2)
			writes.Add(1)
			time.Sleep(time.Second)
			writes.Add(1)
		}
		well("a minute of writes", true)
		writes.Add(1)
		time.Sleep(4 * time.Second)
		well("a write that hangs", false)
		writes.Add(1)
		time.Sleep(time.Second)
		well("when it has ended", true)
		writes.Add(1)
		time.Sleep(defaultTiming.StallExit + time.Second)
		if exits.Load() != 1 {
			t.Errorf("%d exits for a write that hangs", exits.Load())
		}
		stop()
	})
}
