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

// TestTrunks sends OPTIONS to all flows at once, and reports whether any of them responds.
func TestTrunks(ctx context.Context, host Host, live *config.Live, t *stack.Trunks, flows []stack.Flow) (steps []operation.Step, responds bool) {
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
