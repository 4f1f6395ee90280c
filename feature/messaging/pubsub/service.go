package pubsub

import (
	"crypto/rand"
	"slices"
	"strings"
	"sync/atomic"

	rolestate "muster/feature/identity/roles/state"
	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/metric"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// The standalone service at pubsub.DOMAIN answers with the handlers of PEP, in the service actor of its domain. This file
// holds what only the service does with a request.

// serviceLabel is the subdomain of the service below each IM domain.
const serviceLabel = "pubsub"

var (
	serviceEnabled = config.Bool("pubsub.service_enabled", true, config.Cluster,
		"Serve publish-subscribe nodes (XEP-0060) at pubsub.DOMAIN. Turning it off keeps the nodes and does not affect PEP.")
	serviceCreators = config.Enum("pubsub.service_create", "everyone", []string{"everyone", "administrators"}, config.Cluster,
		"Which local users may create nodes on the pubsub service. External components always may, federated users never.")
)

// serviceAbilities are the parts of XEP-0060 section 10 that the service has beyond PEP, and pepAbilities those that it lacks.
var (
	serviceAbilities = []string{"instant-nodes", "subscription-notifications"}
	pepAbilities     = []string{"auto-subscribe", "filtered-notifications", "presence-notifications"}
)

// Components identifies external components (XEP-0114).
type Components interface {
	// Component returns "" unless the domain is a component's.
	Component(domain string) string
}

// UseComponents lets the service tell external components from federated domains. Call it before Setup.
func (f *Feature) UseComponents(components Components) { f.components = components }

func (f *Feature) isComponent(domain string) bool {
	return f.components != nil && f.components.Component(domain) != ""
}

type serviceCounters struct{ requests, refused, published, notified atomic.Int64 }

func (f *Feature) setupService(reg *router.Registry) {
	r := reg.Router()
	below, domains := r.Subdomains(func() string { return serviceLabel })
	f.serves = func(domain string) bool { // a component that is configured for the domain keeps it
		return below(domain) && r.Live().Bool(serviceEnabled) && !f.isComponent(domain)
	}
	scope := reg.Serve(router.ServiceDomain{Name: "pubsub", Serves: f.serves, Receive: f.receive, Leave: abandon, Domains: func() []string {
		return slices.DeleteFunc(domains(), func(d string) bool { return !f.serves(d) })
	}})
	reg.Describe(scope, router.Description{Identity: router.Identity{Category: "pubsub", Type: "service", Name: "Publish-subscribe"}})
	reg.Advertise(scope, stanza.NSPubSub, stanza.NSRSM, stanza.NSPing)
	for _, a := range slices.Concat(abilities, serviceAbilities) {
		if !slices.Contains(pepAbilities, a) {
			reg.Advertise(scope, stanza.NSPubSub+"#"+a)
		}
	}
	reg.HandleIQ(scope, stanza.NSPubSub, "pubsub", f.enqueue)
	reg.HandleIQ(scope, stanza.NSPubSubOwner, "pubsub", f.enqueue)
	reg.HandleIQ(scope, stanza.NSPing, "ping", func(c *router.Ctx, iq *stanza.Packet) { c.Reply(iq.Result(nil)) })
	reg.Describe(scope, router.Description{Pager: f.serviceNodes})
	reg.Watch(state.People, f.arrivedInService)
}

// receive handles what the service has no request handler for.
func (f *Feature) receive(c *router.Ctx, p *stanza.Packet) {
	if p.Kind == stanza.KindPresence || p.Kind == stanza.KindMessage && p.To.IsDomain() && !p.IsError() && f.decide(c, p) {
		return
	}
	c.Reply(p.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
}

// lanes holds the unanswered requests of each sender, of which the first is in progress. They run one at a time, so that
// a client need not wait for one result before it sends the next request (RFC 6120 section 10.1).
type lanes map[jid.JID][]*stanza.Packet

type lanesKey struct{}

// maxQueued bounds the unanswered requests of one sender. It exceeds the default of c2s.stanza_burst.
const maxQueued = 256

func lanesOf(c *router.Ctx) lanes {
	return *router.Value(c.Actor, lanesKey{}, func() *lanes { return &lanes{} })
}

func (f *Feature) enqueue(c *router.Ctx, iq *stanza.Packet) {
	f.count.requests.Add(1)
	all := lanesOf(c)
	switch lane := all[iq.From]; {
	case !f.admits(iq.From):
		f.refuse(c, iq, stanza.NewError(stanza.Forbidden, "this service is closed to federated users"))
	case len(lane) >= maxQueued:
		f.refuse(c, iq, stanza.NewError(stanza.ResourceConstraint, "too many requests are pending; wait for their results"))
	default:
		if all[iq.From] = append(lane, iq); len(lane) == 0 {
			f.serveLane(c, iq.From)
		}
	}
}

// serveLane answers a sender's requests until one has to wait for the log.
func (f *Feature) serveLane(c *router.Ctx, from jid.JID) {
	all := lanesOf(c)
	waiting := false
	defer func() {
		if !waiting { // also after a panic: the sender's later requests must not wait for that one
			delete(all, from)
		}
	}()
	for len(all[from]) > 0 {
		q := f.newRequest(c, all[from][0])
		known := actions
		if q.whole.Space == stanza.NSPubSubOwner {
			known = ownerActions
		}
		if refusal := q.serve(known); refusal != nil {
			q.refuse(refusal)
		}
		if q.writes > 0 {
			q.finished = func(c *router.Ctx) {
				all[from] = all[from][1:]
				f.serveLane(c, from)
			}
			waiting = true
			return
		}
		all[from] = all[from][1:]
	}
}

// abandon answers the queued requests when the service moves to another node.
func abandon(c *router.Ctx) {
	for _, lane := range lanesOf(c) {
		for _, iq := range lane {
			c.Reply(iq.ErrorReply(stanza.FromFault(fault.New(fault.Unavailable, "pubsub.service", c.User().String(),
				"the pubsub service moved to another cluster node; check the outcome and try again"))))
		}
	}
}

// creation returns the entry with which the asker creates a service node.
func (q *request) creation(options []state.Given) (*log.Entry, *stanza.Error) {
	switch u, local := user.Get(q.c.State(), q.asker.String()); {
	case !local && !q.f.isComponent(q.asker.Domain):
		return nil, stanza.NewError(stanza.Forbidden, "only local users may create nodes")
	case local && !rolestate.IsClientAdmin(q.c.State(), u) && q.c.Router().Live().String(serviceCreators) != "everyone":
		return nil, stanza.NewError(stanza.Forbidden, "only administrators may create nodes")
	}
	return state.CreateServiceEntry(q.c.User(), q.node, q.asker, options), nil
}

// creationError is fromFault for the entry that creation returns.
func creationError(err error) *stanza.Error {
	if fault.Is(err, fault.TooLarge) {
		return special(stanza.NotAllowed, stanza.FromFault(err).Text, "max-nodes-exceeded")
	}
	return fromFault(err)
}

// createInService handles XEP-0060 section 8.1 for the service. Without a name it creates an instant node.
func (q *request) createInService(options []state.Given) *stanza.Error {
	if q.node == "" {
		q.node = strings.ToLower(rand.Text())
	}
	entry, refusal := q.creation(options)
	if refusal != nil {
		return refusal
	}
	q.commit(func(_ *router.Ctx, res fsm.Result) {
		if res.Err != nil {
			q.refuse(creationError(res.Err))
			return
		}
		q.result(func(b *stanza.Builder) { b.Leaf("create", "", "node", q.node) })
	}, entry)
	return nil
}

// publishInService handles XEP-0060 section 7.1 for the service, and creates a node that does not exist (section 7.1.4).
func (q *request) publishInService(options []state.Given, items []state.Item) *stanza.Error {
	if len(items) > 1 {
		return special(stanza.NotAllowed, "publish one item per request", "max-items-exceeded")
	}
	n, exists := state.GetNode(q.c.State(), q.c.User(), q.node)
	if exists {
		return q.publishTo(n, options, items)
	}
	entry, refusal := q.creation(options)
	if refusal != nil {
		return unknown()
	}
	if refusal := checkItems(state.ServiceDefaults(q.c.State()).With(options), items); refusal != nil {
		return refusal
	}
	q.commit(func(c *router.Ctx, res fsm.Result) {
		n, exists := state.GetNode(c.State(), c.User(), q.node) // another user may have been faster
		refusal := unknown()
		if exists {
			refusal = q.publishTo(n, options, items)
		} else if res.Err != nil {
			refusal = creationError(res.Err)
		}
		if refusal != nil {
			q.refuse(refusal)
		}
	}, entry)
	return nil
}

func (q *request) publishTo(n state.Node, options []state.Given, items []state.Item) *stanza.Error {
	if refusal := q.publishes(); refusal != nil {
		return refusal
	}
	if refusal := checkItems(n.Config, items); refusal != nil {
		return refusal
	}
	return q.recordThen(func() *stanza.Error { return q.contribute(options, items) })
}

func (q *request) contribute(options []state.Given, items []state.Item) *stanza.Error {
	bare := len(items) == 0
	if bare {
		items = []state.Item{{}} // its row makes every cluster node send the notification
	}
	q.commit(func(_ *router.Ctx, res fsm.Result) {
		if res.Err != nil {
			q.refuse(publicationError(res.Err))
			return
		}
		q.f.count.published.Add(1)
		if bare {
			q.result(nil)
		} else {
			q.result(q.published(state.Published(res.Value)...))
		}
	}, state.ContributeEntry(q.c.User(), q.node, q.asker, options, items, false))
	return nil
}

// publicationError is fromFault for a publication to a service node, which is full when a storage quota is used up.
func publicationError(err error) *stanza.Error {
	if fault.Is(err, fault.TooLarge) && fault.ReasonOf(err) == "" {
		return special(stanza.Conflict, stanza.FromFault(err).Text, "node-full")
	}
	return fromFault(err)
}

// signalsOnly reports whether a service node is transient and notification-only: its events have no item.
func signalsOnly(c state.Config) bool { return !c.Is(state.PersistItems) && !c.Is(state.Payloads) }

// checkItems refuses a publication that does not match the node's event type (XEP-0060 section 7.1.3.6).
func checkItems(c state.Config, items []state.Item) *stanza.Error {
	switch {
	case signalsOnly(c) && len(items) > 0:
		return special(stanza.BadRequest, "this node is transient and notification-only; publish without an item", "item-forbidden")
	case c.Is(state.PersistItems) && len(items) == 0:
		return special(stanza.BadRequest, "there is no item to publish", "item-required")
	case c.Is(state.Payloads) && (len(items) == 0 || len(items[0].XML) == 0):
		return special(stanza.BadRequest, "the item has no payload", "payload-required")
	}
	return nil
}

// discoverable reports whether service discovery shows a service node to a JID: one that it may read, or ask to subscribe to.
func (f *Feature) discoverable(c *router.Ctx, n state.Node, who jid.JID) bool {
	r, service := c.State(), c.User()
	if !f.admitsTo(service, n.Name, who) || barrierOf(c.Router(), service, n).closes(who) {
		return false
	}
	listed := state.GetPerson(r, service, n.Name, who)
	return refusalOf(r, service, n, listed) == nil || n.Config.Get(state.AccessModel) == "authorize" && !isOutcast(r, service, n, listed)
}

// serviceNodes is the router.Pager of the service.
func (f *Feature) serviceNodes(c *router.Ctx, after string, limit int) (all []router.Item) {
	r, service, asker := c.State(), c.User(), c.From().Bare()
	if !f.admits(asker) {
		return nil
	}
	state.ServiceNodes(r, service, state.ServiceNode{Service: service, Name: after}, func(at state.ServiceNode) bool {
		if n, ok := state.GetNode(r, service, at.Name); ok && f.discoverable(c, n, asker) {
			all = append(all, router.Item{JID: service, Node: n.Name, Name: n.Config.Get(state.Title)})
		}
		return len(all) < limit
	})
	return all
}

// ServiceTree is the disco.Tree of the service's nodes.
type ServiceTree struct{ f *Feature }

// ServiceTree returns the tree for requests to domains.
func (f *Feature) ServiceTree() ServiceTree { return ServiceTree{f} }

func (t ServiceTree) answers(c *router.Ctx) bool {
	return c.User().IsDomain() && t.f.serves(c.User().Domain) && t.f.admits(c.From())
}

// Info implements disco.Tree.
func (t ServiceTree) Info(c *router.Ctx, node string) (router.Disco, bool) {
	n, ok := state.GetNode(c.State(), c.User(), node)
	if !ok || !t.answers(c) || !t.f.discoverable(c, n, c.From().Bare()) {
		return router.Disco{}, false
	}
	return describe(c.State(), n), true
}

// Items implements disco.Tree.
func (t ServiceTree) Items(c *router.Ctx, node string) ([]router.Item, bool) {
	if !t.answers(c) || !t.f.admitsTo(c.User(), node, c.From()) {
		return nil, false
	}
	return t.f.Items(c, node)
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	nodes, listed := 0, 0
	state.ServiceNodes(f.reg.Router().State(), jid.JID{}, state.ServiceNode{}, func(n state.ServiceNode) bool {
		nodes, listed = nodes+1, listed+n.Listed
		return true
	})
	return []metric.Sample{
		metric.Gauge("muster_pubsub_nodes", "Nodes of the pubsub service in the cluster.", float64(nodes)),
		metric.Gauge("muster_pubsub_subscribers", "Subscribed or affiliated JIDs, summed over the nodes of the pubsub service in the cluster.", float64(listed)),
		metric.Counter("muster_pubsub_requests_total", "Pubsub service requests received by this node.", float64(f.count.requests.Load())),
		metric.Counter("muster_pubsub_refused_total", "Pubsub service requests that this node answered with an error.", float64(f.count.refused.Load())),
		metric.Counter("muster_pubsub_published_total", "Items published to the pubsub service through this node.", float64(f.count.published.Load())),
		metric.Counter("muster_pubsub_notifications_total", "Pubsub service notifications sent by this node.", float64(f.count.notified.Load())),
	}
}
