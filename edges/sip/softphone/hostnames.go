package softphone

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/operation"
)

// CUCM responds 404 to every number if it does not take the host name in the Request-URI for its own. It may accept
// OPTIONS nevertheless, so only calls show whether a name works.

const (
	// suspectNumbers is how many different numbers must fail before misdialing is unlikely. One user's line suffices.
	suspectNumbers = 3

	hostNameRemedy = "in CUCM, list it in the enterprise parameter Cluster Fully Qualified Domain Name"
)

// hostNames has the outcome of the calls to each trunk that is configured by name.
type hostNames struct {
	mu  sync.Mutex
	all map[string]routing
}

type routing struct {
	works    bool      // a call has reached its number
	notFound []string  // the numbers that got 404 until then
	failed   time.Time // of the last 404 that points to the name
}

func (r routing) fails() bool { return !r.works && time.Since(r.failed) < failureMemory }

func (h *hostNames) of(name string) routing {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.all[name]
}

// hostName returns "" for a trunk that is configured by its IP address.
func hostName(trunk stack.Flow) string {
	host, _ := stack.SplitTarget(trunk.Source)
	if _, err := netip.ParseAddr(host); err == nil {
		return ""
	}
	return host
}

// noteRouting takes the outcome of an INVITE.
func (g *Gateway) noteRouting(trunk stack.Flow, number string, status int, progressed bool) {
	name := hostName(trunk)
	if name == "" {
		return
	}

	h := &g.hostNames
	h.mu.Lock()
	defer h.mu.Unlock()

	r := h.all[name]
	switch {
	case status == sip.StatusNotFound: // also after progress, which may have been an announcement of the failure
		if len(r.notFound) < suspectNumbers && !slices.Contains(r.notFound, number) {
			r.notFound = append(r.notFound, number)
		}
		if len(r.notFound) == suspectNumbers || g.sw.HasLine(number) {
			r.failed = time.Now()
		}
	case progressed, wire.Succeeded(status), status == sip.StatusBusyHere:
		r.works = true
	}

	if h.all == nil {
		h.all = map[string]routing{}
	}
	h.all[name] = r
}

func hostNameProblem(name string) string {
	return "calls to the host name " + name + " get 404, and none has succeeded; " + hostNameRemedy +
		", and check the trunk's calling search space"
}

// hostNameProblems describes the configured trunks that seem to reject their names.
func (g *Gateway) hostNameProblems() (all []string) {
	for _, trunk := range g.trunks.Known(trunkSetting(g.Live)) {
		if name := hostName(trunk); g.hostNames.of(name).fails() {
			all = append(all, hostNameProblem(name))
		}
	}
	return slices.Compact(all)
}

// testHostNames returns a step for each trunk whose name fails.
func (g *Gateway) testHostNames(trunks []stack.Flow) (steps []operation.Step) {
	for _, trunk := range trunks {
		if name := hostName(trunk); g.hostNames.of(name).fails() {
			steps = append(steps, operation.Step{Server: trunk.Source, Step: "host name", Result: hostNameProblem(name)})
		}
	}
	return steps
}

// unverifiedNames returns the host names of which no call has shown whether they work.
func (g *Gateway) unverifiedNames(trunks []stack.Flow) (all []string) {
	for _, trunk := range trunks {
		name := hostName(trunk)
		if r := g.hostNames.of(name); name != "" && !r.works && !r.fails() && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all
}
