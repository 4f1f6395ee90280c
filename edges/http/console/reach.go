package console

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/fsm/config"
	"muster/internal/fault"
)

// Network is the way from this node to where clients connect.
type Network interface {
	// Connects says why nobody can connect to an address; nil if somebody can.
	Connects(ctx context.Context, address string) error
	// Found returns the hosts and ports to which DNS sends the clients of a domain. The error says why it does not answer.
	Found(ctx context.Context, service, domain string) ([]string, error)
}

const (
	reachTime  = 3 * time.Second // for all addresses and names together
	clockApart = time.Second     // that clocks of two nodes may differ
)

// clientListeners are where clients and browsers connect, by the names that nodes announce.
var clientListeners = []string{"client", "client-tls", "https"}

// networkFindings looks where clients connect, and how they find it.
func (q *request) networkFindings(p *picture) []finding {
	if q.c.o.Network == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(q.Context(), reachTime)
	defer cancel()
	var looks []func() finding
	for _, n := range p.Nodes {
		for _, l := range clientListeners {
			if address := n.Listeners[l]; n.Up && address != "" {
				looks = append(looks, func() finding { return q.portFinding(ctx, n.Name, address) })
			}
		}
	}
	for _, domain := range config.Domains(q.c.o.State) {
		looks = append(looks, func() finding { return q.nameFinding(ctx, p, domain) })
		if q.jabberEnabled() && !isTrial(domain) {
			looks = append(looks, func() finding { return q.jabberNameFinding(ctx, domain) })
		}
	}
	all := make([]finding, len(looks))
	var done sync.WaitGroup
	for i, look := range looks {
		done.Go(func() { all[i] = look() })
	}
	done.Wait()
	return all
}

// portFinding says whether an address that clients are told takes connections.
func (q *request) portFinding(ctx context.Context, node, address string) finding {
	say := q.texts.say
	err := q.c.o.Network.Connects(ctx, address)
	if err == nil {
		return finding{Group: "network", Title: say("check.port", node, address)}
	}
	return finding{Group: "network", Level: warning, Title: say("check.noport", node, address), Problem: say("check.portproblem", q.c.o.Node), Cause: fault.Public(err), Fix: say("check.portfix"),
		URL: Root + "nodes/" + node, Link: say("todo.showit", node)}
}

// trialNames are domains that no public DNS has (RFC 2606, RFC 6761, RFC 6762): nobody is asked for them.
var trialNames = []string{"test", "example", "invalid", "localhost", "local", "internal", "home.arpa", "example.com", "example.net", "example.org"}

func isTrial(domain string) bool {
	return !strings.Contains(domain, ".") || slices.ContainsFunc(trialNames, func(t string) bool { return domain == t || strings.HasSuffix(domain, "."+t) })
}

// nameFinding says whether DNS leads the clients of a domain to a node.
func (q *request) nameFinding(ctx context.Context, p *picture, domain string) finding {
	say := q.texts.say
	if isTrial(domain) {
		return finding{Group: "network", Title: say("check.trialname", domain)}
	}
	f := finding{Group: "network", Level: warning, Title: say("check.noname", domain), Problem: say("check.nameproblem"), Fix: say("check.namefix")}
	var found []string
	for _, service := range []string{"xmpp-client", "xmpps-client"} {
		all, err := q.c.o.Network.Found(ctx, service, domain)
		if err != nil {
			f.Cause = fault.Public(err)
		}
		found = append(found, all...)
	}
	for _, n := range p.Nodes {
		for _, l := range clientListeners {
			if slices.Contains(found, strings.ToLower(n.Listeners[l])) {
				return finding{Group: "network", Title: say("check.name", domain)}
			}
		}
	}
	if len(found) > 0 { // perhaps by other names of the same machines
		f.Title, f.Problem, f.Cause = say("check.othername", domain), say("check.othernameproblem"), strings.Join(found, ", ")
		for _, address := range found {
			if host, _, err := net.SplitHostPort(address); err == nil && strings.HasSuffix(host, "."+domain) && q.c.o.Network.Connects(ctx, address) == nil {
				return finding{Group: "network", Title: say("check.name", domain)}
			}
		}
	}
	return f
}

// clockFinding holds a node's clock to this one's.
func (q *request) clockFinding(r nodeRow) finding {
	say := q.texts.say
	ahead := time.Duration(r.Figures.AheadMS * float64(time.Millisecond))
	if ahead.Abs() < clockApart {
		return finding{Group: "nodes", Title: say("check.clock", r.Name, q.c.o.Node)}
	}
	title := "check.clockahead"
	if ahead < 0 {
		title = "check.clockbehind"
	}
	return finding{Group: "nodes", Level: warning, Title: say(title, r.Name, q.texts.span(ahead.Abs()), q.c.o.Node), Problem: say("check.clockproblem"), Cause: say("check.clockcause"), Fix: say("check.clockfix"),
		URL: Root + "nodes/" + r.Name, Link: say("todo.showit", r.Name)}
}
