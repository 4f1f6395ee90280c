package exchange_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/internal/outside"
	"muster/internal/outside/proxytest"
)

func TestFailureClasses(t *testing.T) {
	for _, kind := range []string{"exchange", "microsoft365", "icalendar"} {
		nodetest.Subtest(t, kind, func(t *testing.T) {
			w := newWorld(t, kind)
			got, err := w.ask("nobody@example.test", "ada@example.test")
			if err != nil || got[0].Err == nil || got[1].Err != nil {
				t.Fatalf("one unknown mailbox: %+v, %v", got, err)
			}
			success := w.System().Status().LastSuccess

			w.s.Set("broken", true)
			if _, err := w.ask("ada@example.test"); outside.ClassOf(err) != outside.Temporary || w.System().Delay() == 0 {
				t.Errorf("HTTP 502: %v, next attempt in %v", err, w.System().Delay())
			}
			if s := w.System().Status(); s.State != outside.Failing || success.IsZero() || !s.LastSuccess.Equal(success) {
				t.Errorf("the status is %+v", s)
			}
			w.s.Set("broken", false)

			w.password = "wrong"
			before := w.s.Requests("login")
			for range 3 {
				if _, err := w.ask("ada@example.test"); kind != "icalendar" && outside.ClassOf(err) != outside.Rejected {
					t.Errorf("a wrong password: %v", err)
				}
			}
			if kind == "icalendar" { // the simulator publishes without a login
				return
			}
			if n := w.s.Requests("login") - before; n > 2 || w.System().Delay() < 30*time.Minute {
				t.Errorf("%d logins with a wrong password, the next in %v", n, w.System().Delay())
			}
			w.password = "secret"
			if _, err := w.ask("ada@example.test"); err != nil {
				t.Errorf("after the password was corrected: %v", err)
			}
		})
	}
}

// TestLockout: a domain account's wrong password is tried once, whatever the number of schemes and servers.
func TestLockout(t *testing.T) { nodetest.Run(t, testLockout) }

func testLockout(t *testing.T) {
	w := newWorld(t, "exchange")
	w.set("user", `EXAMPLE\muster`)
	w.set("servers", w.s.Address+", "+w.s.Address)
	w.s.Set("password", true)
	w.Examine(t.Context(), "")
	_, _ = w.ask("ada@example.test")
	_ = w.Tell(t.Context(), []string{"ada@example.test"}, nil)
	if n := w.s.Requests("login"); n != 1 {
		t.Errorf("%d logins", n)
	}
	w.s.Set("password", false)
	w.Examine(t.Context(), "")
	if _, err := w.ask("ada@example.test"); err != nil {
		t.Errorf("after a successful test: %v", err)
	}
}

// TestThroughProxy also checks that concurrent NTLM handshakes keep their tunnels.
func TestThroughProxy(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"exchange", "microsoft365", "icalendar"} {
		w := newWorld(t, kind)
		proxy := proxytest.New(t, w.s.Address)
		w.proxy = proxy.Setting
		w.s.Set("ntlm", true)
		if steps := w.Examine(t.Context(), "ada@example.test"); !strings.Contains(steps[0].Result, "through the proxy") || !steps[len(steps)-1].OK {
			t.Errorf("%s: %+v", kind, steps)
		}
		before := proxy.Requests.Load()
		var all sync.WaitGroup
		for range 6 {
			all.Go(func() {
				if got, err := w.ask("ada@example.test"); err != nil || got[0].Err != nil {
					t.Errorf("%s: %+v, %v", kind, got, err)
				}
			})
		}
		if all.Wait(); proxy.Requests.Load() == before {
			t.Errorf("%s bypassed the proxy", kind)
		}
	}
}
