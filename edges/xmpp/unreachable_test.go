package xmpp

import (
	"net"
	"syscall"
	"testing"
	"time"

	"muster/internal/testutil/loopback"
)

func TestLostConnectionIsAway(t *testing.T) {
	for _, c := range []struct {
		name           string
		failover, want bool
	}{
		{"by default", false, true},
		{"during a failover", true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			loopback.Simulate(t, func(t *testing.T) {
				f := start(t)
				if c.failover {
					f.router.extension.Store(int64(time.Minute))
				}
				client := f.online("alice", "desk")
				client.Send(enableResume)
				id := client.Expect(`id='([^']+)'`)
				s := f.router.session(client.full)
				wantAfter := func(wait time.Duration, want bool) {
					t.Helper()
					time.Sleep(wait)
					if got := s.unreachable.Load(); got != want {
						t.Fatalf("after %v more, unreachable is %t", wait, got)
					}
				}

				f.drop(client)
				wantAfter(40*time.Second, false)
				wantAfter(10*time.Second, c.want)

				back := f.returning("alice")
				back.Send(resumeElement(id, 0))
				back.Expect(`<resumed `)
				wantAfter(2*time.Second, false)
			})
		})
	}
}

func TestSilentConnectionIsAway(t *testing.T) {
	const inactive = `<inactive xmlns='urn:xmpp:csi:0'/>`
	for _, c := range []struct {
		name, state string
		settings    []string
		from, until time.Duration
	}{
		{"active", "", nil, 160 * time.Second, 175 * time.Second},
		{"inactive", inactive, nil, 655 * time.Second, 670 * time.Second},
		{"active, with a set timeout", "", []string{"c2s.idle_timeout", "5m"}, 355 * time.Second, 370 * time.Second},
		{"inactive, with a set timeout", inactive, []string{"c2s.idle_timeout", "5m"}, 355 * time.Second, 370 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			loopback.Simulate(t, func(t *testing.T) {
				f := start(t, c.settings...)
				client := f.online("alice", "desk")
				client.Send(c.state + enableResume)
				client.Expect(`id='([^']+)'`)
				s := f.router.session(client.full)

				time.Sleep(c.from)
				if s.unreachable.Load() {
					t.Fatalf("away after only %v", c.from)
				}
				time.Sleep(c.until - c.from)
				if !s.unreachable.Load() {
					t.Fatalf("not away after %v", c.until)
				}
			})
		})
	}
}

func TestLossFoundByTCPKeepaliveIsDatedBack(t *testing.T) {
	heard := time.Now().Add(-150 * time.Second)
	for err, want := range map[error]bool{syscall.ETIMEDOUT: true, syscall.ECONNRESET: false} {
		st, sm := &stream{wire: newWire(failingConn{err: err})}, &management{lost: time.Now()}
		st.heard.Store(heard.UnixNano())
		_, _ = st.wire.Read(make([]byte, 1))
		st.dateLoss(sm)
		if got := sm.lost.UnixNano() == heard.UnixNano(); got != want {
			t.Errorf("%v: dated back: %t", err, got)
		}
	}
}

type failingConn struct {
	net.Conn
	err error
}

func (c failingConn) Read([]byte) (int, error) { return 0, c.err }
