package leg

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/fsm/config"
	"muster/internal/operation"
	"muster/internal/sip/csta"
)

// TrunkTimeout is the wait for a first response, after which the next trunk is tried.
const TrunkTimeout = 5 * time.Second

// failureMemory is the time after which a failure that did not recur is forgotten.
const failureMemory = time.Hour

// Trunks resolves a setting that lists trunk destinations, and remembers which of them have failed.
type Trunks struct {
	mu       sync.Mutex
	failed   map[string]time.Time
	resolved stack.ResolvedGateways
}

// ResolveTrunks returns the flows of a valid setting.
func ResolveTrunks(ctx context.Context, text string, secure bool) []stack.Flow {
	entries, _ := stack.ParseGateways(text) // validated when it was set
	if secure {
		entries = stack.OverTLS(entries)
	}
	all, _ := stack.ResolveGateways(ctx, entries, net.DefaultResolver)
	return all
}

// Flows returns the trunks in the order in which they are tried: those that failed within the last minute come last.
func (t *Trunks) Flows(ctx context.Context, text string, secure bool) []stack.Flow {
	t.mu.Lock()
	known := t.resolved
	t.mu.Unlock()
	if known.Text != text || known.Secure != secure || time.Now().After(known.Until) {
		known = stack.ResolvedGateways{Text: text, Secure: secure, All: ResolveTrunks(ctx, text, secure), Until: time.Now().Add(stack.DNSCacheTime)}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if ctx.Err() == nil {
		t.resolved = known
	}
	var working, failed []stack.Flow
	for _, f := range known.All {
		if time.Since(t.failed[f.Source]) < time.Minute {
			failed = append(failed, f)
		} else {
			working = append(working, f)
		}
	}
	return append(working, failed...)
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

// Test sends OPTIONS to all flows at once, and reports whether any of them responds.
func (t *Trunks) Test(ctx context.Context, host Host, live *config.Live, flows []stack.Flow) (steps []operation.Step, responds bool) {
	results := make([][]operation.Step, len(flows))
	var all sync.WaitGroup
	for i, f := range flows {
		all.Go(func() {
			host.TestGateway(ctx, live, f, func(name string, do func() (string, error)) bool {
				start := time.Now()
				result, err := do()
				if err != nil {
					if result = err.Error(); name == "connect" && f.Transport == "TCP" {
						result += "; check the address and port, or write HOST:PORT/udp for a UDP trunk"
					}
				}
				results[i] = append(results[i], operation.Step{Server: f.Source, Step: name, OK: err == nil, Milliseconds: time.Since(start).Milliseconds(), Result: result})
				return err == nil
			})
			if results[i][len(results[i])-1].OK {
				t.Responded(f.Source, true)
			}
		})
	}
	all.Wait()
	return slices.Concat(results...), slices.ContainsFunc(results, func(trunk []operation.Step) bool { return trunk[len(trunk)-1].OK })
}

// NumberURI returns the URI of a number at a trunk.
func NumberURI(number string, trunk stack.Flow) string {
	host, address := stack.SplitTarget(trunk.Source)
	_, port, _ := net.SplitHostPort(address)
	return "sip:" + csta.EscapeNumber(number) + "@" + wire.Bracketed(host) + ":" + port
}

// DialURI is NumberURI for a peer that sends a request to it.
func DialURI(number string, trunk stack.Flow) string {
	return NumberURI(number, trunk) + ";transport=" + strings.ToLower(trunk.Transport)
}
