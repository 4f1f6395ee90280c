package federation

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/router"
	"muster/router/stanza"
)

// Programs may have a domain of their own, such as a bot or a gateway at
// tickets.example.com (XEP-0114). To the cluster they are like other servers,
// only that they connect here: what lasts waits for them in the message log, and
// any node may have the connection.

var componentDomains = config.String("components.domains", "", checkComponents, config.Cluster,
	"Domains of external components (XEP-0114), space-separated: tickets.example.com. muster component list shows their secrets. Append #2, #3 and so on to rotate a secret.").List(config.Spaces)

const errComponents = domainsError("must be domains separated by blanks: tickets.example.com; a number behind # makes another secret: tickets.example.com#2")

func checkComponents(text string) error {
	for part := range strings.FieldsSeq(text) {
		name, number, again := strings.Cut(part, "#")
		if err := checkDomains(name); err != nil || strings.HasPrefix(name, "*") || again && (number == "" || strings.Trim(number, "0123456789") != "") {
			return errComponents
		}
	}
	return nil
}

// components is what a node knows of programs with domains.
type components struct {
	router.Components
	mu    sync.Mutex
	lanes map[string][]carriage // by domain, in order; the first of each is being carried
}

type carriage struct {
	p    *stanza.Packet
	done func(error)
}

// Connect takes how programs are reached.
func (f *Feature) Connect(ways router.Components) { f.components.Components = ways }

// Component returns a domain's entry in the setting; "" if no program may have it.
func (f *Feature) Component(domain string) string {
	for entry := range strings.FieldsSeq(f.r.Live().String(componentDomains)) {
		if name, _, _ := strings.Cut(entry, "#"); strings.EqualFold(name, domain) && !f.r.IsLocalDomain(domain) {
			return entry
		}
	}
	return ""
}

// componentNames returns the domains that programs may have.
func (f *Feature) componentNames() (all []string) {
	for entry := range strings.FieldsSeq(f.r.Live().String(componentDomains)) {
		name, _, _ := strings.Cut(entry, "#")
		all = append(all, strings.ToLower(name))
	}
	return all
}

// carry brings a stanza to a component.
func (f *Feature) carry(p *stanza.Packet, done func(error)) {
	k, domain := &f.components, p.To.Domain
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.lanes == nil {
		k.lanes = map[string][]carriage{}
	}
	if k.lanes[domain] = append(k.lanes[domain], carriage{p, done}); len(k.lanes[domain]) == 1 {
		go f.carryAll(domain)
	}
}

// carryAll brings a program what is for it, in order.
func (f *Feature) carryAll(domain string) {
	k, node := &f.components, uint32(0)
	for {
		k.mu.Lock()
		lane := k.lanes[domain]
		if len(lane) == 0 {
			delete(k.lanes, domain)
			k.mu.Unlock()
			return
		}
		k.mu.Unlock()
		err := error(fault.New(fault.Internal, "components.carry", domain, ""))
		f.r.Guard("components", func() { err = f.hand(lane[0].p, &node) })
		f.r.Guard("components", func() { lane[0].done(err) })
		k.mu.Lock()
		k.lanes[domain] = k.lanes[domain][1:]
		k.mu.Unlock()
	}
}

// Questions to nodes.
const (
	askHand      = "components.hand"      // a stanza for a program that is there
	askConnected = "components.connected" // which programs are there
)

// hand gives a stanza to the program of its domain, on the node that has it; node is where it was last.
func (f *Feature) hand(p *stanza.Packet, node *uint32) error {
	if f.components.Carry != nil && f.components.Carry(p) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	for range 2 {
		if *node != 0 {
			if answer, err := f.r.AskNode(ctx, *node, askHand, stanza.AppendBinary(nil, p)); err == nil && len(answer) > 0 {
				return nil
			}
		}
		*node = 0
		for _, c := range f.connected(ctx) {
			if c.Domain == p.To.Domain {
				*node = c.node // the last one is the latest
			}
		}
		if *node == 0 {
			break
		}
	}
	return fault.New(fault.Unavailable, "components.hand", p.To.Domain, "the component "+p.To.Domain+" is not connected")
}

func (f *Feature) taken(body []byte) []byte {
	p, err := stanza.DecodeBinary(body)
	if err != nil || f.components.Carry == nil || !f.components.Carry(p) {
		return nil
	}
	return []byte{1}
}

// Component is a program with a domain, as nodes and administrators know it.
type Component struct {
	Domain string     `json:"domain"`
	Secret string     `json:"secret,omitempty"`
	Node   string     `json:"node,omitempty"`
	Since  *time.Time `json:"since,omitempty"`

	node uint32
}

func (f *Feature) here([]byte) []byte {
	all := []Component{}
	for _, domain := range f.componentNames() {
		if f.components.Since == nil {
			break
		}
		if since := f.components.Since(domain); !since.IsZero() {
			all = append(all, Component{Domain: domain, Since: &since})
		}
	}
	out, _ := json.Marshal(all) // texts and times
	return out
}

// connected returns the programs that are connected, the latest last.
func (f *Feature) connected(ctx context.Context) (all []Component) {
	for id, answer := range f.r.AskNodes(ctx, askConnected, nil) {
		var part []Component
		if json.Unmarshal(answer, &part) != nil || slices.ContainsFunc(part, func(c Component) bool { return c.Since == nil }) {
			continue
		}
		n, _ := cluster.NodeByID(f.r.State(), id)
		for _, c := range part {
			c.Node, c.node = n.Name, id
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b Component) int { return a.Since.Compare(*b.Since) })
	return all
}

// Connected sends a program that has connected here what waits for it, and what it may know.
func (f *Feature) Connected(domain string) {
	f.queue.Reachable(domain)
	f.informAll(domain)
	f.learn(domain)
}

// ComponentList is what administrators see.
type ComponentList struct {
	Components []Component `json:"components"`
}

func (f *Feature) componentList() operation.Operation {
	return operation.Sensitive("component.list", operation.Administrator, "List external components (components.domains) with their secrets and connections.", f.opComponents)
}

func (f *Feature) opComponents(ctx context.Context, _ *Nothing) (*ComponentList, error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	out := &ComponentList{Components: []Component{}}
	at := map[string]Component{}
	for _, c := range f.connected(ctx) {
		at[c.Domain] = c
	}
	for _, domain := range f.componentNames() {
		c := at[domain]
		c.Domain = domain
		if f.components.Secret != nil {
			c.Secret = f.components.Secret(f.Component(domain))
		}
		out.Components = append(out.Components, c)
	}
	return out, nil
}
