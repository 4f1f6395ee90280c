package router

import (
	"context"
	"fmt"

	"muster/fsm"
	"muster/fsm/restore"
	"muster/internal/rpc"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// Scope tells which kind of entity a request is addressed to: the server, a user account, or a service such as MUC. IQ
// handlers and service discovery features are registered per Scope. Registry.Serve creates a Scope for each service.
type Scope uint8

// The built-in scopes of IQ handlers and service discovery information.
const (
	Domain  Scope = iota // the server itself: the stanza's 'to' is one of the cluster's IM domains
	Account              // a user account: the stanza's 'to' is absent or a user's bare JID
)

// Feature is a server feature that plugs into the router. Each has its own package.
type Feature interface {
	// Setup registers the feature's handlers. It runs once, before the router starts.
	Setup(reg *Registry) error
}

// Stateful is implemented by features that define their own tables and entry types in the control log.
type Stateful interface {
	State() fsm.Module
}

// MessageStateful is implemented by features that define their own tables and entry types in the message log.
type MessageStateful interface {
	MessageState() fsm.Module
}

// IQHandler handles an IQ request. It replies with c.Reply, either immediately or from the callback of c.Propose or
// c.Async.
//
// A request to the server or to the sender's own account is handled in the sender's actor. Any other request is handled
// in the recipient's actor, where c.Own() is false.
type IQHandler func(c *Ctx, iq *stanza.Packet)

type iqKey struct {
	scope        Scope
	space, local string
}

// Registry is where features register. It is complete before the router starts and never changes after that. This file
// has all its methods. Unless a comment names an actor, a handler must not block.
type Registry struct {
	Pipeline Pipeline // the stages that a stanza passes
	Parts    Parts    // what the router needs from one particular feature each

	router *Router

	iq            map[iqKey]IQHandler
	unknownUserIQ map[iqKey]func(*stanza.Packet) *stanza.Packet
	presenceOut   []func(*Ctx, *stanza.Packet) bool
	presenceIn    []func(*Ctx, *stanza.Packet) bool
	services      []*ServiceDomain

	features     map[Scope][]advertised
	descriptions map[Scope][]Description
	streamXML    []func() []byte

	onBind      []func(*Ctx)
	onUnbind    []func(*Ctx, bool)
	onRow       []func(presencestore.Change)
	revocations revocations
	onWalls     []func(WallChange)

	watches  map[fsm.AnyTable][]func(fsm.Change) // of both logs
	onReload []func()

	callHandlers     map[string]callHandler
	nodeCallHandlers map[string]nodeCallHandler
	onRehome         []func()
	onStop           []func(context.Context)
}

func newRegistry(r *Router) *Registry {
	return &Registry{
		router:           r,
		iq:               map[iqKey]IQHandler{},
		unknownUserIQ:    map[iqKey]func(*stanza.Packet) *stanza.Packet{},
		features:         map[Scope][]advertised{},
		descriptions:     map[Scope][]Description{},
		watches:          map[fsm.AnyTable][]func(fsm.Change){},
		callHandlers:     map[string]callHandler{},
		nodeCallHandlers: map[string]nodeCallHandler{},
	}
}

// The node.

// Router returns the router that the feature will run on. It is not started yet.
func (g *Registry) Router() *Router { return g.router }

// Env returns the node's environment.
func (g *Registry) Env() Env { return g.router.env }

// Schedule registers a background job. The job is woken whenever one of the state tables that it lists changes.
func (g *Registry) Schedule(j Job) {
	wake := g.router.jobs.Add(j)
	for _, t := range j.Tables {
		g.Watch(t, func(fsm.Change) { wake.Send() })
	}
	if j.AfterRestore {
		g.Watch(restore.Table, func(fsm.Change) { wake.Send() })
	}
	if len(j.Tables) > 0 || j.AfterRestore {
		g.OnReload(wake.Send)
	}
}

// OnStop registers fn to run when the router stops, after the sessions have left. It may block until ctx ends.
func (g *Registry) OnStop(fn func(ctx context.Context)) { g.onStop = append(g.onStop, fn) }

// Stanzas. Messages pass the Pipeline.

// HandleIQ registers the handler of requests whose payload is <local xmlns='space'/>.
// It panics if the payload has a handler in this scope already.
func (g *Registry) HandleIQ(scope Scope, space, local string, h func(c *Ctx, iq *stanza.Packet)) {
	k := iqKey{scope, space, local}
	if g.iq[k] != nil {
		panic(fmt.Sprintf("router: two handlers for {%s}%s", space, local))
	}
	g.iq[k] = h
}

// HandleUnknownUserIQ registers a function that answers IQ requests to nonexistent accounts, for the payload <local
// xmlns='space'/>. If there is no such function, or it returns nil, the reply is service-unavailable.
//
// The payload's handler for existing accounts must give unauthorized senders the same reply. Otherwise they could find
// out which accounts exist.
func (g *Registry) HandleUnknownUserIQ(space, local string, response func(iq *stanza.Packet) *stanza.Packet) {
	g.unknownUserIQ[iqKey{Account, space, local}] = response
}

// OnPresenceOut registers a handler for directed and broadcast presence from the user's sessions. fn returns true if it
// has handled the stanza. Unhandled presence is routed if it has a 'to' address, and otherwise published as the
// session's presence.
func (g *Registry) OnPresenceOut(fn func(c *Ctx, p *stanza.Packet) bool) {
	g.presenceOut = append(g.presenceOut, fn)
}

// OnPresenceIn registers fn for presence addressed to the user's bare or full JID. fn returns true if it has handled
// the stanza. Otherwise the router delivers the stanza according to RFC 6121 section 8.5.
func (g *Registry) OnPresenceIn(fn func(c *Ctx, p *stanza.Packet) bool) {
	g.presenceIn = append(g.presenceIn, fn)
}

// Serve registers a service domain, and returns the scope for its IQ handlers and service discovery information.
func (g *Registry) Serve(h ServiceDomain) Scope {
	g.services = append(g.services, &h)
	return Account + Scope(len(g.services))
}

// Service discovery.

// Advertise adds service discovery features to a scope.
func (g *Registry) Advertise(scope Scope, features ...string) {
	for _, feature := range features {
		g.AdvertiseWhile(nil, scope, feature)
	}
}

// AdvertiseWhile adds a service discovery feature that a query lists only if on returns true.
func (g *Registry) AdvertiseWhile(on func() bool, scope Scope, feature string) {
	g.features[scope] = append(g.features[scope], advertised{feature, on})
}

// Describe adds an identity, a form or items to the service discovery information of a scope.
func (g *Registry) Describe(scope Scope, d Description) {
	g.descriptions[scope] = append(g.descriptions[scope], d)
}

// StreamFeature adds an element to the stream features that are sent after authentication. xml runs for each stream.
func (g *Registry) StreamFeature(xml func() []byte) { g.streamXML = append(g.streamXML, xml) }

// Sessions and access.

// OnBind registers fn to run in the user's actor whenever a session attaches to it. This happens when a client binds a
// resource, and again when the user's home node changes. In the second case, c.Session.Reattached() is true.
func (g *Registry) OnBind(fn func(c *Ctx)) { g.onBind = append(g.onBind, fn) }

// OnUnbind registers fn to run in the user's actor when a session ends. The clean argument is true if the client closed
// the stream. fn is not called when a session only moves to another home node.
//
// fn need not send unavailable presence to the user's subscribers. They get it afterwards, when the router removes the
// session's stored presence.
func (g *Registry) OnUnbind(fn func(c *Ctx, clean bool)) { g.onUnbind = append(g.onUnbind, fn) }

// OnRow registers fn to run for every change of the presence store, in order per user. Further changes wait while fn
// runs, so it must only read state and queue work for actors with Router.Active.
func (g *Registry) OnRow(fn func(c presencestore.Change)) { g.onRow = append(g.onRow, fn) }

// OnRevoke registers fn to run when access rights may have been withdrawn. Each node runs the handlers one after
// another on one goroutine, so they must not wait for the network.
func (g *Registry) OnRevoke(fn func(Revocation)) {
	g.revocations.handlers = append(g.revocations.handlers, fn)
}

// OnWalls registers fn to run after the ethical walls or their members have changed.
func (g *Registry) OnWalls(fn func(WallChange)) { g.onWalls = append(g.onWalls, fn) }

// The replicated state.

// Watch registers fn to run for every change to a table of the replicated state, in log order. fn runs on a router
// goroutine, separately from the Raft state machine. It must not block, and should pass any work to actors.
func (g *Registry) Watch(t fsm.AnyTable, fn func(c fsm.Change)) {
	g.watches[t] = append(g.watches[t], fn)
}

// OnReload registers fn to run when the router starts, and after a Raft snapshot has replaced the control log's state.
// Watch handlers are not called for the changes in either case, so fn must drop any cached state.
func (g *Registry) OnReload(fn func()) { g.onReload = append(g.onReload, fn) }

// Other nodes.

// OnCall registers the handler of an RPC to a JID. It runs in that JID's actor, and must call reply once, from the
// actor, either immediately or later; see also Immediately. OnCall panics if the RPC already has a handler.
func (g *Registry) OnCall[Q, A any](method rpc.Actor[Q, A], h func(c *Ctx, request Q, reply func(A, error))) {
	addOnce(g.callHandlers, string(method), decodingCalls(h))
}

// OnCallNode registers the handler of an RPC to a node. It runs outside any actor, and must respond without waiting for
// other work. OnCallNode panics if the RPC already has a handler.
func (g *Registry) OnCallNode[Q, A any](method rpc.Node[Q, A], h func(request Q) A) {
	addOnce(g.nodeCallHandlers, string(method), decodingNodeCalls(h))
}

// OnRehome registers fn to run when a node goes down or comes up, or this one rejoins. MUC rooms and other
// services may then have moved to different nodes. fn runs on its own goroutine.
func (g *Registry) OnRehome(fn func()) { g.onRehome = append(g.onRehome, fn) }
