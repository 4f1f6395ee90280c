package federation

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/operation"
	"muster/internal/rpc"
	"muster/router"
)

// Programs may have a domain of their own, such as a bot or a gateway at
// tickets.example.com (XEP-0114). To the cluster they are like other servers,
// only that they connect here: what lasts waits for them in the message log, and
// any node may have the connection.

var componentDomains = config.String("components.domains", "", checkComponents, config.Cluster,
	"Domains of external components (XEP-0114), such as tickets.example.com. muster component list shows their shared secrets. To rotate a component's secret, append #2 (then #3 and so on) to its domain. Empty: none.").List(config.Spaces)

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
	lanes map[string]*lane // by domain
}

// Connect takes how programs are reached.
func (f *Feature) Connect(ways router.Components) { f.components.Components = ways }

// Component returns a domain's entry in the setting; "" if no program may have it.
func (f *Feature) Component(domain string) string {
	for entry := range strings.FieldsSeq(f.r.Live().String(componentDomains)) {
		if name, _, _ := strings.Cut(entry, "#"); normalDomain(name) == domain && !f.r.IsLocalDomain(domain) {
			return entry
		}
	}
	return ""
}

// componentNames returns the domains that programs may have.
func (f *Feature) componentNames() (all []string) {
	for entry := range strings.FieldsSeq(f.r.Live().String(componentDomains)) {
		name, _, _ := strings.Cut(entry, "#")
		all = append(all, normalDomain(name))
	}
	return all
}

// RPCs to nodes.
const (
	askConnected rpc.Node[rpc.None, []Component] = "components.connected" // which components are connected there
	askReplace   rpc.Node[string, rpc.None]      = "components.replace"   // close the connection of a component
)

// Connecting closes a component's earlier connection on every node. The edge calls it before it confirms a login.
func (f *Feature) Connecting(domain string) {
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	f.r.CallNodes(ctx, askReplace, domain)
}

func (f *Feature) replace(domain string) rpc.None {
	if f.components.Replace != nil {
		f.components.Replace(domain)
	}
	return rpc.None{}
}

// closeReplaced closes the connections whose replacement this node missed while it was partitioned.
func (f *Feature) closeReplaced() {
	if len(f.componentNames()) == 0 || f.components.Replace == nil {
		return
	}
	for domain, latest := range f.latestConnections() { // order: independent
		if since := f.components.Since(domain); !since.IsZero() && latest.node != f.r.Node() && since.Before(*latest.Since) {
			f.components.Replace(domain)
		}
	}
}

// latestConnections returns the newest connection of each connected component.
func (f *Feature) latestConnections() map[string]Component {
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	latest := map[string]Component{}
	for _, c := range f.connected(ctx) {
		latest[c.Domain] = c
	}
	return latest
}

// Component is a program with a domain, as nodes and administrators know it.
type Component struct {
	Domain string     `json:"domain"`
	Secret string     `json:"secret,omitempty"`
	Node   string     `json:"node,omitempty"`
	Since  *time.Time `json:"since,omitempty"`

	node uint32
}

func (f *Feature) here(rpc.None) []Component {
	all := []Component{}
	for _, domain := range f.componentNames() {
		if f.components.Since == nil {
			break
		}
		if since := f.components.Since(domain); !since.IsZero() {
			all = append(all, Component{Domain: domain, Since: &since})
		}
	}
	return all
}

// connected returns the programs that are connected, the latest last.
func (f *Feature) connected(ctx context.Context) (all []Component) {
	for id, part := range f.r.CallNodes(ctx, askConnected, rpc.None{}) {
		if slices.ContainsFunc(part, func(c Component) bool { return c.Since == nil }) {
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
	f.announce(domain)
}

// ComponentList is what administrators see.
type ComponentList struct {
	Components []Component `json:"components"`
}

func (f *Feature) componentList() operation.Operation {
	return operation.New("component.list", operation.Administrator, "List external components (components.domains) with their secrets and connections.", f.opComponents, operation.Sensitive)
}

func (f *Feature) opComponents(ctx context.Context, _ *operation.None) (*ComponentList, error) {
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
