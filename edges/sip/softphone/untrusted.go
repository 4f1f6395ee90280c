package softphone

import (
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
)

// A node of the PBX that is not listed as a trunk gets 401. The status names such hosts. They raise no alarm and fail
// no test, because any host could cause that.

// maxUntrusted is how many hosts the status names: the call-processing nodes of a CUCM cluster.
const maxUntrusted = 8

type untrustedHosts struct {
	mu     sync.Mutex
	latest []untrustedHost // oldest first
}

type untrustedHost struct {
	address netip.Addr
	at      time.Time
}

// noteUntrusted remembers a host that calls a line, or pings as CUCM does, until it is trusted.
func (g *Gateway) noteUntrusted(q *stack.Request, isCall bool) {
	actsAsTrunk := q.Method == sip.OPTIONS && isCUCM(wire.Header(q, "User-Agent"))
	if isCall {
		line, prefixed := g.lineOf(q.Recipient.User)
		mayBeChat := len(q.Body()) == 0 && !prefixed && !isCUCM(wire.Header(q, "User-Agent"))
		actsAsTrunk = !mayBeChat && g.sw.HasLine(line)
	}
	if !actsAsTrunk {
		return
	}

	u := &g.untrusted
	u.mu.Lock()
	defer u.mu.Unlock()

	u.latest = slices.DeleteFunc(u.latest, func(h untrustedHost) bool { return h.address == q.Peer.Addr() })
	if !q.Trusted {
		u.latest = append(u.latest, untrustedHost{q.Peer.Addr(), time.Now()})
		u.latest = u.latest[max(0, len(u.latest)-maxUntrusted):]
	}
}

// untrustedProblem describes the hosts that were refused lately and are still not listed; "" if there are none.
func (g *Gateway) untrustedProblem() string {
	listed, _ := stack.ParseTrunks(g.Live.String(stack.SetTrunks)) // validated when it was set
	g.untrusted.mu.Lock()
	defer g.untrusted.mu.Unlock()

	var hosts []string
	for _, h := range g.untrusted.latest {
		trusted := slices.ContainsFunc(listed, func(p netip.Prefix) bool { return p.Contains(h.address) })
		if !trusted && time.Since(h.at) < failureMemory {
			hosts = append(hosts, h.address.String())
		}
	}
	if len(hosts) == 0 {
		return ""
	}
	return "calls from " + strings.Join(hosts, ", ") + " are refused as untrusted; " +
		"if that is your PBX, add it to sip.trunks or sip.trunk_names"
}

// isCUCM reads a User-Agent header.
func isCUCM(software string) bool { return strings.HasPrefix(software, "Cisco-CUCM") }
