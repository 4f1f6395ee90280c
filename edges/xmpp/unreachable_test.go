package xmpp

import (
	"testing"
	"time"

	"muster/internal/testutil/loopback"
)

func TestLostConnectionIsAway(t *testing.T) {
	for _, c := range []struct {
		name, setting  string
		failover, want bool
	}{
		{"by default", "false", false, false},
		{"with the setting", "true", false, true},
		{"during a failover", "true", true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			loopback.Simulate(t, func(t *testing.T) {
				f := start(t, "presence.away_when_lost", c.setting)
				if c.failover {
					f.router.extension.Store(int64(time.Minute))
				}
				client := f.online("alice", "desk")
				client.send(enableResume)
				id := client.expect(`id='([^']+)'`)
				s := f.router.session(client.full)
				wantAfter := func(wait time.Duration, want bool) {
					t.Helper()
					time.Sleep(wait)
					if got := s.unreachable.Load(); got != want {
						t.Fatalf("after %v more, unreachable is %t", wait, got)
					}
				}

				f.drop(client)
				wantAfter(55*time.Second, false)
				wantAfter(10*time.Second, c.want)

				back := f.returning("alice")
				back.send(resumeElement(id, 0))
				back.expect(`<resumed `)
				wantAfter(2*time.Second, false)
			})
		})
	}
}
