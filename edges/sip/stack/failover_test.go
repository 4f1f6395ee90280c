package stack

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/emiago/sipgo/sip"
)

func TestTrunkFailover(t *testing.T) {
	const setting = "192.0.2.1 192.0.2.2"
	const first, second = "192.0.2.1:5060", "192.0.2.2:5060"
	status := func(code int) Attempt { return Attempt{Response: sip.NewResponse(code, "")} }
	for name, c := range map[string]struct {
		attempts []Attempt // all of them must be made
		failed   []string
		next     string // the trunk that the next request tries first
	}{
		"accepted":        {[]Attempt{status(200)}, nil, first},
		"rejected":        {[]Attempt{status(486)}, nil, first},
		"cancelled":       {[]Attempt{{Stop: true}}, nil, first},
		"silent":          {[]Attempt{{}, status(200)}, []string{first}, second},
		"unavailable":     {[]Attempt{status(503), status(404)}, []string{first}, second},
		"all unavailable": {[]Attempt{{}, status(503)}, []string{first, second}, first},
	} {
		var trunks Trunks
		var timeouts []time.Duration
		last := trunks.Failover(trunks.Flows(t.Context(), setting, false), func(_ Flow, timeout time.Duration) Attempt {
			timeouts = append(timeouts, timeout)
			return c.attempts[len(timeouts)-1]
		})
		n := len(c.attempts)
		if last != c.attempts[n-1] || !slices.Equal(timeouts, []time.Duration{TrunkTimeout, 64 * sip.T1}[:n]) {
			t.Errorf("%s: the result is %+v after the timeouts %v", name, last, timeouts)
		}
		if failed, next := trunks.Failed(setting), trunks.Flows(t.Context(), setting, false)[0].Source; !slices.Equal(failed, c.failed) || next != c.next {
			t.Errorf("%s: %v have failed, and %s is next", name, failed, next)
		}
	}
}

func TestConnectFirst(t *testing.T) {
	refused := errors.New("refused")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for name, c := range map[string]struct {
		ctx             context.Context
		accepts, result int
		err             error
	}{
		"the second accepts": {t.Context(), 2, 2, nil},
		"none accepts":       {t.Context(), 0, 3, refused},
		"cancelled":          {ended, 2, 1, refused},
	} {
		got, err := ConnectFirst(c.ctx, []int{1, 2, 3}, func(server int) (int, error) {
			if server != c.accepts {
				return server, refused
			}
			return server, nil
		})
		if got != c.result || err != c.err {
			t.Errorf("%s: stopped at %d with %v", name, got, err)
		}
	}
}
