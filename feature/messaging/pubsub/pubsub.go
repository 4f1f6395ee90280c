// Package pubsub implements publish-subscribe (XEP-0060), both on every account (PEP, XEP-0163) and, with the same
// handlers, as a standalone service at pubsub.DOMAIN (service.go).
//
// Pubsub nodes are stored in the control log, so every cluster node has them. Requests are handled in the account's
// actor. As with presence, the watcher's home node decides whom to notify, based on the pubsub node, the owner's roster
// and both sides' blocklists. Notifications therefore never travel between cluster nodes, and none is lost when a home
// node changes. Remote users are notified by the cluster node that runs their service actor.
//
// Invariants: unauthorized users can read only nodes with the "open" access model, and otherwise cannot tell that the
// account exists. A client is notified only if it subscribed or its capabilities (XEP-0115) request the node's
// notifications.
//
// Scenario tests are in feature/messaging/pubsub/testdata, cmd/internal/scenarios/pubsub_test.go and
// cmd/internal/scenarios/pubsub_service_test.go.
package pubsub

import (
	rosterstate "muster/feature/contacts/roster/state"
	company "muster/feature/identity/groups/state"
	"muster/feature/messaging/pubsub/state"
	"muster/feature/records/capture"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// Feature is publish-subscribe on accounts.
type Feature struct {
	reg        *router.Registry
	caps       capabilities
	views      []View
	told       state.Event // the last change whose view was told of
	lastItems  lastItemNodes
	ownChanges ownChanges

	completer Completer // nil: nobody
	recorder  *capture.Recorder

	serves     func(domain string) bool // whether a domain is a standalone service
	components Components
	audiences  audiences
	count      serviceCounters
}

// New returns the feature; views are made of other nodes.
func New(views ...View) *Feature { return &Feature{views: views} }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// abilities are the parts of XEP-0060 that are there (its section 10).
var abilities = []string{
	"access-authorize", "access-open", "access-presence", "access-roster", "access-whitelist", "auto-create", "auto-subscribe",
	"config-node", "config-node-max", "create-and-configure", "create-nodes", "delete-items", "delete-nodes", "filtered-notifications",
	"item-ids", "last-published", "manage-subscriptions", "member-affiliation", "meta-data", "modify-affiliations",
	"multi-items", "outcast-affiliation", "persistent-items", "presence-notifications", "publish", "publish-options",
	"purge-nodes", "retract-items", "retrieve-affiliations", "retrieve-default", "retrieve-default-sub", "retrieve-items", "retrieve-subscriptions", "rsm", "subscribe",
	"leased-subscription", "publisher-affiliation", "subscription-options",
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.reg = reg
	f.ownChanges.reset()
	reg.HandleIQ(router.Account, stanza.NSPubSub, "pubsub", f.handle(actions))
	reg.HandleIQ(router.Account, stanza.NSPubSubOwner, "pubsub", f.handle(ownerActions))
	reg.HandleUnknownUserIQ(stanza.NSPubSub, "pubsub", func(iq *stanza.Packet) *stanza.Packet { return iq.ErrorReply(unknown()) })
	reg.HandleUnknownUserIQ(stanza.NSPubSubOwner, "pubsub", func(iq *stanza.Packet) *stanza.Packet { return iq.ErrorReply(unknown()) })
	for _, scope := range []router.Scope{router.Account, router.Domain} { // some clients look only at the domain, before they encrypt for instance
		reg.Advertise(scope, stanza.NSPubSub)
		for _, a := range append([]string{"owner"}, abilities...) {
			reg.Advertise(scope, stanza.NSPubSub+"#"+a)
		}
		reg.Describe(scope, router.Description{Identity: router.Identity{Category: "pubsub", Type: "pep"}})
	}
	reg.Describe(router.Account, router.Description{Items: nodeItems})
	reg.Pipeline.Observe.Add(f.answered)
	reg.Pipeline.Observe.Add(f.directedAnswered)
	reg.Pipeline.Take.Add(f.decided)
	reg.OnReload(f.lastItems.clear)
	reg.OnReload(f.ownChanges.reset)
	reg.OnBind(f.bound)
	reg.OnRow(f.rowChanged)
	reg.OnRow(f.gone)
	l := &lapser{f: f}
	reg.Schedule(router.Job{Name: "pubsub", Every: lapsePause, Step: l.step, Begin: l.begin})
	for _, t := range []fsm.AnyTable{state.Items, state.Retracted, state.Nodes} {
		reg.Watch(t, f.changed)
	}
	reg.Watch(state.People, f.departed)
	reg.Watch(rosterstate.Rosters, f.rosterChanged)
	reg.Watch(company.Rosters, f.groupChanged)
	f.setupService(reg)
	return nil
}

// request is a request for a node of the account or service that the actor belongs to.
type request struct {
	f      *Feature
	c      *router.Ctx
	iq     *stanza.Packet
	whole  *stanza.Element // <pubsub/>
	action *stanza.Element // its child that says what to do
	asker  jid.JID         // bare
	node   string

	writes   int                 // proposals without a result
	finished func(c *router.Ctx) // if set, it runs after the last of them
}

// action is what can be asked for: the type of the request, and the element in it.
type action struct{ typ, name string }

// handler answers a request, or returns why not.
type handler struct {
	own   bool // only for the account's user, or in a service for the node's owners
	serve func(q *request) *stanza.Error
}

func (f *Feature) handle(known map[action]handler) router.IQHandler {
	return func(c *router.Ctx, iq *stanza.Packet) {
		q := f.newRequest(c, iq)
		if refusal := q.serve(known); refusal != nil {
			q.refuse(refusal)
		}
	}
}

func (f *Feature) newRequest(c *router.Ctx, iq *stanza.Packet) *request {
	payload, _ := iq.Payload()
	return &request{f: f, c: c, iq: iq, whole: iq.Element(payload), asker: iq.From.Bare()}
}

// refuse answers a request with an error.
func (f *Feature) refuse(c *router.Ctx, iq *stanza.Packet, refusal *stanza.Error) {
	if state.IsService(c.User()) {
		f.count.refused.Add(1)
	}
	c.Reply(iq.ErrorReply(refusal))
}

func (q *request) refuse(refusal *stanza.Error) { q.f.refuse(q.c, q.iq, refusal) }

// commit writes entries to the control log and runs done with the result.
func (q *request) commit(done func(c *router.Ctx, res fsm.Result), entries ...*log.Entry) {
	q.c.Propose(q.pending(done), entries...)
}

// pending counts a proposal as in flight until the returned function has run done.
func (q *request) pending(done func(c *router.Ctx, res fsm.Result)) func(*router.Ctx, fsm.Result) {
	q.writes++
	return func(c *router.Ctx, res fsm.Result) {
		q.c = c
		defer func() {
			if q.writes--; q.writes == 0 && q.finished != nil {
				q.finished(c)
			}
		}()
		done(c, res)
	}
}

func (q *request) serve(known map[action]handler) *stanza.Error {
	for _, el := range q.whole.Elements() {
		h, ok := known[action{q.iq.Type, el.Local}]
		if !ok || el.Space != q.whole.Space {
			continue
		}
		q.action, q.node = el, el.Attr("node")
		if refusal := q.closedToPartner(); refusal != nil {
			return refusal
		}
		if refusal := q.walled(); refusal != nil {
			return refusal
		}
		if refusal := q.requireOwner(h.own); refusal != nil {
			return refusal
		}
		return h.serve(q)
	}
	if !q.own() && !q.service() {
		return q.hide(stanza.NewError(stanza.BadRequest, ""))
	}
	return special(stanza.FeatureNotImplemented, "unsupported request", "unsupported")
}

func (q *request) own() bool { return q.asker == q.c.User() }

// service reports whether the request is for a standalone service and not for an account.
func (q *request) service() bool { return state.IsService(q.c.User()) }

// requireOwner refuses an owner's request from anybody else. In a service, creating a node and reading the default
// configuration require no ownership.
func (q *request) requireOwner(required bool) *stanza.Error {
	switch {
	case !required, q.own(), q.service() && (q.action.Local == "create" || q.action.Local == "default"):
		return nil
	case q.service():
		if _, refusal := q.existing(); refusal != nil || owns(q.c, q.node, q.asker) {
			return refusal
		}
	}
	return q.hide(stanza.NewError(stanza.Forbidden, "only the node's owner may do this"))
}

// owns reports whether a JID owns a node of the actor's account or service.
func owns(c *router.Ctx, node string, who jid.JID) bool {
	return who.Bare() == c.User() || state.GetPerson(c.State(), c.User(), node, who).Affiliation == "owner"
}

// hide returns the refusal for somebody who may know that the account exists, and else that of an unknown account.
func (q *request) hide(refusal *stanza.Error) *stanza.Error {
	if refusal != nil && !q.own() && !q.service() && !isContact(q.c.State(), q.c.User(), q.asker) {
		return unknown()
	}
	return refusal
}

// unknown is what strangers get for everything that is not open to them.
func unknown() *stanza.Error { return stanza.NewError(stanza.ItemNotFound, "no such node") }

// special is an error with a condition of publish-subscribe (XEP-0060 section 13).
func special(cond stanza.Condition, text, name string, attrs ...string) *stanza.Error {
	e := stanza.NewError(cond, text)
	e.Extra = stanza.NewBuilder("").Leaf(name, stanza.NSPubSubErrors, attrs...).Bytes()
	return e
}

// result answers with what is inside of a <pubsub/>; nil: with nothing.
func (q *request) result(inner func(b *stanza.Builder)) {
	if inner == nil {
		q.c.Reply(q.iq.Result(nil))
		return
	}
	b := stanza.NewBuilder("").Open("pubsub", q.whole.Space)
	inner(b)
	q.c.Reply(q.iq.Result(b.Bytes()))
}

// named refuses a request without a node.
func (q *request) named() *stanza.Error {
	if q.node == "" {
		return special(stanza.BadRequest, "a node name is required", "nodeid-required")
	}
	return nil
}

// readable returns the node if the asker may read it.
func (q *request) readable() (state.Node, *stanza.Error) {
	if refusal := q.named(); refusal != nil {
		return state.Node{}, q.hide(refusal)
	}
	n, ok := state.GetNode(q.c.State(), q.c.User(), q.node)
	if !ok || hidesKeys(q.c.Router(), q.c.User(), n, q.asker) {
		return n, unknown()
	}
	return n, q.hide(refusalFor(q.c.State(), q.c.User(), n, q.asker))
}
