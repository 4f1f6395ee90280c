package router

import (
	"context"
	"fmt"
	"slices"
	"sort"

	"muster/fsm"
	"muster/internal/jid"
	"muster/router/presencestore"
	"muster/router/session"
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
	// Name returns the feature's name, as the logs show it.
	Name() string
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

// Registry is where features register. It is complete before the router starts and never changes after that.
type Registry struct {
	Pipeline Pipeline // the stages that a stanza passes

	router              *Router
	iq                  map[iqKey]IQHandler
	unknownUserIQ       map[iqKey]func(*stanza.Packet) *stanza.Packet
	identities          map[Scope][]Identity
	features            map[Scope][]string
	forms               map[Scope][]func() []byte
	items               map[Scope][]func(*Ctx) []Item
	pagers              map[Scope]Pager
	streamXML           []func() []byte
	atBind              map[FeatureRequest]Attr
	conditionalFeatures map[Scope][]conditional
	revise              map[Scope][]func([]string) []string
	bound               []func(user jid.JID) []byte
	onBind              []func(*Ctx)
	onLapse             []func(*Ctx, *Recorded)
	onGraceEnd          []func()
	onUnbind            []func(*Ctx, bool)
	onWalls             []func(WallChange)
	presenceOut         []func(*Ctx, *stanza.Packet) bool
	presenceIn          []func(*Ctx, *stanza.Packet) bool

	onStop           []func(context.Context)
	recorder         Recorder
	messageStore     MessageStore
	copier           Copier
	iqInterceptors   []func(*Ctx, *stanza.Packet) bool
	onRow            []func(presencestore.Change)
	watches          map[fsm.AnyTable][]func(fsm.Change) // change handlers per table, for both the control log and the message log; table names are unique across the two
	services         []*ServiceDomain
	callHandlers     map[string]CallHandler
	nodeCallHandlers map[string]NodeCallHandler
	onReload         []func()
	onReloadMessages []func()
	onRehome         []func()
	onTerminate      []func(jid.JID)
	revocations      revocations
	domainReply      []func(*stanza.Packet)
	peers            Peers
}

func newRegistry(r *Router) *Registry {
	return &Registry{router: r, iq: map[iqKey]IQHandler{}, unknownUserIQ: map[iqKey]func(*stanza.Packet) *stanza.Packet{}, callHandlers: map[string]CallHandler{}, nodeCallHandlers: map[string]NodeCallHandler{}, atBind: map[FeatureRequest]Attr{}, watches: map[fsm.AnyTable][]func(fsm.Change){},
		identities: map[Scope][]Identity{}, features: map[Scope][]string{}, forms: map[Scope][]func() []byte{},
		items: map[Scope][]func(*Ctx) []Item{}, conditionalFeatures: map[Scope][]conditional{}, revise: map[Scope][]func([]string) []string{}}
}

// Router returns the router that the feature will run on. It is not started yet.
func (g *Registry) Router() *Router { return g.router }

// HandleIQ registers the handler of requests whose payload is <local xmlns='space'/>.
// It panics if the payload has a handler in this scope already.
func (g *Registry) HandleIQ(scope Scope, space, local string, h func(c *Ctx, iq *stanza.Packet)) {
	k := iqKey{scope, space, local}
	if g.iq[k] != nil {
		panic(fmt.Sprintf("router: two handlers for {%s}%s", space, local))
	}
	g.iq[k] = h
}

// InterceptIQ registers fn to run before the handlers of IQ requests to accounts and IM domains. fn returns true if it
// handles the request itself.
func (g *Registry) InterceptIQ(fn func(c *Ctx, iq *stanza.Packet) bool) {
	g.iqInterceptors = append(g.iqInterceptors, fn)
}

// StreamFeature adds an element to the stream features that are sent after authentication.
func (g *Registry) StreamFeature(xml []byte) { g.LiveStreamFeature(func() []byte { return xml }) }

// LiveStreamFeature is like StreamFeature, but the element can change at runtime. The given function builds it for each
// new stream.
func (g *Registry) LiveStreamFeature(xml func() []byte) { g.streamXML = append(g.streamXML, xml) }

// FeatureRequest names the element with which a client enables a feature during resource binding (XEP-0386 section
// 3.2).
type FeatureRequest struct{ Space, Local string }

// Attr is a session attribute; see Actor.SetAttr.
type Attr struct{ Key, Value string }

// EnableAtBind lets a client enable a feature during resource binding (XEP-0386). If the bind request contains the
// given element, the new session gets the given attribute. Registering an element twice panics.
func (g *Registry) EnableAtBind(w FeatureRequest, m Attr) {
	if g.atBind[w] != (Attr{}) {
		panic(fmt.Sprintf("router: two features for {%s}%s at the binding", w.Space, w.Local))
	}
	g.atBind[w] = m
}

// AddBoundElement adds a child to the <bound/> response of Bind 2 (XEP-0386 section 3.2). fn runs outside any actor and
// may return nil for none.
func (g *Registry) AddBoundElement(fn func(user jid.JID) []byte) { g.bound = append(g.bound, fn) }

// bindFeatures returns the sorted namespaces of the features that can be enabled during binding.
func (g *Registry) bindFeatures() []string {
	var all []string
	for w := range g.atBind {
		all = append(all, w.Space)
	}
	sort.Strings(all)
	return slices.Compact(all)
}

// streamFeatures returns the elements that features add to the stream features after authentication.
func (g *Registry) streamFeatures() []byte {
	var all []byte
	for _, xml := range g.streamXML {
		all = append(all, xml()...)
	}
	return all
}

// OnBind registers fn to run in the user's actor whenever a session attaches to it. This happens when a client binds a
// resource, and again when the user's home node changes. In the second case, c.Session.Reattached() is true.
func (g *Registry) OnBind(fn func(c *Ctx)) { g.onBind = append(g.onBind, fn) }

// OnUnbind registers fn to run in the user's actor when a session ends. The clean argument is true if the client closed
// the stream. fn is not called when a session only moves to another home node.
//
// fn need not send unavailable presence to the user's subscribers. They get it afterwards, when the router removes the
// session's stored presence.
func (g *Registry) OnUnbind(fn func(c *Ctx, clean bool)) { g.onUnbind = append(g.onUnbind, fn) }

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

// OnStop registers fn to run when the router stops, after the sessions have left.
func (g *Registry) OnStop(fn func(ctx context.Context)) { g.onStop = append(g.onStop, fn) }

// OnRow registers fn to run for every change of the presence store, in order per user. Further changes wait while fn
// runs, so it must only read state and queue work for actors with Router.Active.
func (g *Registry) OnRow(fn func(c presencestore.Change)) { g.onRow = append(g.onRow, fn) }

// Watch registers fn to run for every change to a table of the replicated state, in log order. fn runs on a router
// goroutine, separately from the Raft state machine. It must not block, and should pass any work to actors.
func (g *Registry) Watch(t fsm.AnyTable, fn func(c fsm.Change)) {
	g.watches[t] = append(g.watches[t], fn)
}

// OnDomainReply registers fn for IQ results and errors that are routed to an IM domain itself. It must not block.
func (g *Registry) OnDomainReply(fn func(p *stanza.Packet)) {
	g.domainReply = append(g.domainReply, fn)
}

// HandleUnknownUserIQ registers a function that answers IQ requests to nonexistent accounts, for the payload <local
// xmlns='space'/>. If there is no such function, or it returns nil, the reply is service-unavailable.
//
// The payload's handler for existing accounts must give unauthorized senders the same reply. Otherwise they could find
// out which accounts exist.
func (g *Registry) HandleUnknownUserIQ(space, local string, response func(iq *stanza.Packet) *stanza.Packet) {
	g.unknownUserIQ[iqKey{Account, space, local}] = response
}

// unknownUserReply returns the registered reply to a stanza for a nonexistent user, or nil.
func (g *Registry) unknownUserReply(p *stanza.Packet) *stanza.Packet {
	if !p.IsRequest() || p.To.Resource != "" {
		return nil
	}
	payload, ok := p.Payload()
	if !ok {
		return nil
	}
	if response := g.unknownUserIQ[iqKey{Account, payload.Space, payload.Local}]; response != nil {
		return response(p)
	}
	return nil
}

// TrackPresence registers the feature through which this node's sessions look up their contacts' presence. A session
// uses it after attaching again, for example after a failover, to find the presence updates that its client has missed.
// See Actor.ShowPresence.
func (g *Registry) TrackPresence(p session.Presence) { g.router.sessions.Presence = p }

// OrderServiceMessages registers the feature that orders the messages of service actors, such as MUC rooms.
func (g *Registry) OrderServiceMessages(o ServiceOrder) { g.router.sessions.ServiceOrder = o }

// OnNotMember registers fn to run when a local session may no longer be a member of a MUC room or similar service:
//   - The session attribute that records the membership (ServiceAttr or JoinAttr) is removed.
//   - The session leaves this node.
//   - The session receives a stanza from a room that it has not joined.
//
// fn runs with the session's lock held, so it may only queue work.
func (g *Registry) OnNotMember(fn func(serviceJID jid.JID, m Member)) {
	g.router.sessions.OnNotMember = fn
}

// OnRemovalConfirmed registers fn to run when a client confirms that it was removed from a MUC room or similar service.
// The client confirms by acknowledging the presence stanza that announced the removal (Packet.IsRemoval).
//
// fn is called only for clients that can resume their stream. It runs on its own goroutine.
func (g *Registry) OnRemovalConfirmed(fn func(serviceJID, client jid.JID)) {
	g.router.sessions.OnRemoval = fn
}

// OnServiceAck registers fn to learn how far this node's clients have acknowledged the messages of a service such as a
// MUC room. fn receives the last acknowledged message number per client, and runs on its own goroutine.
func (g *Registry) OnServiceAck(fn func(serviceJID jid.JID, last map[jid.JID]uint64)) {
	g.router.sessions.OnServiceAck = append(g.router.sessions.OnServiceAck, fn)
}
