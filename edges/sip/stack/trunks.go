package stack

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"
)

// TrunkTimeout is the wait for a first response, after which the next trunk is tried.
const TrunkTimeout = 5 * time.Second

// failureMemory is the time after which a failure that did not recur is forgotten.
const failureMemory = time.Hour

// Trunks resolves a setting that lists trunk destinations, and remembers which of them have failed.
type Trunks struct {
	mu       sync.Mutex
	failed   map[string]time.Time
	resolved ResolvedGateways
}

// ResolveTrunks returns the flows of a valid setting.
func ResolveTrunks(ctx context.Context, text string, secure bool) []Flow {
	all, _ := ResolveGateways(ctx, GatewaysOf(text, secure), net.DefaultResolver)
	return all
}

// Flows returns the trunks in the order in which they are tried: those that failed within the last minute come last.
func (t *Trunks) Flows(ctx context.Context, text string, secure bool) []Flow {
	t.mu.Lock()
	known := t.resolved
	t.mu.Unlock()
	if known.Text != text || known.Secure != secure || time.Now().After(known.Until) {
		known = ResolvedGateways{Text: text, Secure: secure, All: ResolveTrunks(ctx, text, secure), Until: time.Now().Add(DNSCacheTime)}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if ctx.Err() == nil {
		t.resolved = known
	}
	var working, failed []Flow
	for _, f := range known.All {
		if time.Since(t.failed[f.Source]) < time.Minute {
			failed = append(failed, f)
		} else {
			working = append(working, f)
		}
	}
	return append(working, failed...)
}

// Failover sends a request to the flows in order until one accepts it, records each result, and returns the last
// attempt. timeout is the wait for a first response: the last trunk gets the whole transaction timeout.
func (t *Trunks) Failover(flows []Flow, send func(trunk Flow, timeout time.Duration) Attempt) Attempt {
	left := len(flows)
	return Failover(slices.Values(flows), func(trunk Flow) Attempt {
		timeout := TrunkTimeout
		if left--; left == 0 {
			timeout = 64 * sip.T1
		}
		a := send(trunk, timeout)
		if a.Response != nil || !a.Stop {
			t.Responded(trunk.Source, !a.Failed())
		}
		return a
	})
}

// Responded records whether a trunk accepted a request.
func (t *Trunks) Responded(trunk string, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.failed == nil {
		t.failed = map[string]time.Time{}
	}
	if delete(t.failed, trunk); !ok {
		t.failed[trunk] = time.Now()
	}
}

// Known returns the flows of the setting as Flows has last resolved them, without a DNS lookup.
func (t *Trunks) Known(text string) []Flow {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.resolved.Text != text {
		return nil
	}
	return t.resolved.All
}

// Failed returns the trunks of the setting whose last request failed within the last hour.
func (t *Trunks) Failed(text string) (all []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, f := range t.resolved.All {
		if t.resolved.Text == text && time.Since(t.failed[f.Source]) < failureMemory && !slices.Contains(all, f.Source) {
			all = append(all, f.Source)
		}
	}
	return all
}
