package router

import (
	"context"
	"fmt"
	"slices"
	"sort"

	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router/hot"
	"muster/router/session"
	"muster/router/stanza"
)

// Scope says what an IQ handler or an advertised ability belongs to. Registry.Serve returns more of them.
type Scope uint8

// The scopes.
const (
	Domain  Scope = iota // a served domain: 'to' is the domain
	Account              // a user: 'to' is absent, the sender's bare address, or another user's
)

// Feature is one of the server's abilities, in a folder of its own.
type Feature interface {
	// Name returns the feature's name, as the logs show it.
	Name() string
	// Setup registers what the feature does. It runs once, before the router starts.
	Setup(reg *Registry) error
}

// Stateful is a feature with tables and kinds of its own in the control log.
type Stateful interface {
	State() fsm.Module
}

// Keeping is a feature with tables and kinds of its own in the message log.
type Keeping interface {
	MessageState() fsm.Module
}

// IQHandler answers an IQ request. It runs in an actor: the sender's for the
// domain and for the sender's own account, else the recipient's (c.Own() is
// false). It answers with c.Reply, now or after c.Propose or c.Async.
type IQHandler func(c *Ctx, iq *stanza.Packet)

// Verdict is what a screen says about an inbound stanza. The zero value is Pass.
type Verdict struct {
	drop bool
	err  *stanza.Error
}

// The verdicts without a reason.
var (
	Pass = Verdict{}           // go on
	Drop = Verdict{drop: true} // forget the stanza silently
)

// Bounce answers the stanza with err, or drops it where no error may be sent.
func Bounce(err *stanza.Error) Verdict { return Verdict{drop: true, err: err} }

// Err returns what the verdict tells the sender; nil if it may pass or is dropped silently.
func (v Verdict) Err() *stanza.Error { return v.err }

// Passes reports whether the stanza may go on.
func (v Verdict) Passes() bool { return !v.drop }

type iqKey struct {
	scope        Scope
	space, local string
}

// Registry is where features register. It is complete before the router starts and never changes after that.
type Registry struct {
	router          *Router
	iq              map[iqKey]IQHandler
	absent          map[iqKey]func(*stanza.Packet) *stanza.Packet
	identities      map[Scope][]Identity
	features        map[Scope][]string
	forms           map[Scope][]func() []byte
	items           map[Scope][]func(*Ctx) []Item
	pagers          map[Scope]Pager
	streamXML       []func() []byte
	atBind          map[Wish]Mark
	sometimes       map[Scope][]conditional
	revise          map[Scope][]func([]string) []string
	bound           []func(user jid.JID) []byte
	onBind          []func(*Ctx)
	onUnbind        []func(*Ctx, bool)
	screenOut       []func(*Ctx, *stanza.Packet) *stanza.Error
	rewrite         []func(*Ctx, *stanza.Packet) *stanza.Packet
	filters         []Filter
	screenSession   func(*Ctx, *Attached, *stanza.Packet) bool
	onWalls         []func(Walls)
	onStopped       func(*Ctx, *stanza.Packet, Stopper)
	presenceFilters []Filter
	screenIn        []func(*Ctx, *stanza.Packet) Verdict
	presenceOut     []func(*Ctx, *stanza.Packet) bool
	presenceIn      []func(*Ctx, *stanza.Packet) bool
	recordTransient func(*Ctx, *stanza.Packet) *log.Entry

	messageSend  []func(*Ctx, *stanza.Packet) bool
	messageOut   []func(*Ctx, *stanza.Packet)
	messageIn    []func(*Ctx, *stanza.Packet, []*Attached)
	onStop       []func(context.Context)
	screenStored []func(fsm.Reader, jid.JID, *stanza.Packet) Verdict
	recorder     Recorder
	keeper       Keeper
	copier       Copier
	takeIQ       []func(*Ctx, *stanza.Packet) bool
	onRow        []func(hot.Change)
	watches      map[*fsm.Table][]func(fsm.Change) // of both logs: no two tables have one name
	hosts        []*Host
	asks         map[string]AskHandler
	nodeAsks     map[string]NodeQuestion
	onReload     []func()
	onRehome     []func()
	revocations  revocations
	domainReply  []func(*stanza.Packet)
	peers        Peers
}

func newRegistry(r *Router) *Registry {
	return &Registry{router: r, iq: map[iqKey]IQHandler{}, absent: map[iqKey]func(*stanza.Packet) *stanza.Packet{}, asks: map[string]AskHandler{}, nodeAsks: map[string]NodeQuestion{}, atBind: map[Wish]Mark{}, watches: map[*fsm.Table][]func(fsm.Change){},
		identities: map[Scope][]Identity{}, features: map[Scope][]string{}, forms: map[Scope][]func() []byte{},
		items: map[Scope][]func(*Ctx) []Item{}, sometimes: map[Scope][]conditional{}, revise: map[Scope][]func([]string) []string{}}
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

// TakeIQ registers what is asked before the handlers of requests to accounts and to IM domains: true if it answers one itself.
func (g *Registry) TakeIQ(fn func(c *Ctx, iq *stanza.Packet) bool) { g.takeIQ = append(g.takeIQ, fn) }

// StreamFeature adds an element to the stream features that are sent after authentication.
func (g *Registry) StreamFeature(xml []byte) { g.LiveStreamFeature(func() []byte { return xml }) }

// LiveStreamFeature is StreamFeature for an element that changes; xml is called for each stream.
func (g *Registry) LiveStreamFeature(xml func() []byte) { g.streamXML = append(g.streamXML, xml) }

// Wish is an element with which a client asks, while it binds, to have a feature on from the start (XEP-0386 section 3.2).
type Wish struct{ Space, Local string }

// Mark is a name and a value that a session carries, see Ctx.SetMark.
type Mark struct{ Key, Value string }

// EnableAtBind lets a client turn a feature on while it binds: the wish sets the mark. It panics if the wish is taken.
func (g *Registry) EnableAtBind(w Wish, m Mark) {
	if g.atBind[w] != (Mark{}) {
		panic(fmt.Sprintf("router: two features for {%s}%s at the binding", w.Space, w.Local))
	}
	g.atBind[w] = m
}

// TellBound adds an element to what a client is told of its session when it binds with its login (XEP-0386 section 3.2).
// fn runs outside any actor and may return nil for none.
func (g *Registry) TellBound(fn func(user jid.JID) []byte) { g.bound = append(g.bound, fn) }

// bindFeatures returns the namespaces of what can be turned on while binding, sorted.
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

// OnBind registers fn to run in the actor when a session of the user was
// attached: bound by its client, or re-attached after the user's home moved (c.Session.Reattached()).
func (g *Registry) OnBind(fn func(c *Ctx)) { g.onBind = append(g.onBind, fn) }

// OnUnbind registers fn to run in the actor when a session of the user ended;
// clean tells whether its client closed the stream. The session's row is
// removed after that, so what follows from the row (unavailable to watchers) is not fn's to do.
// A session that only moves to another home is not unbound.
func (g *Registry) OnUnbind(fn func(c *Ctx, clean bool)) { g.onUnbind = append(g.onUnbind, fn) }

// ScreenOut registers a screen on what an own client sends, before it is
// handled. An error refuses it: a request or message is answered, presence is dropped silently.
func (g *Registry) ScreenOut(fn func(c *Ctx, p *stanza.Packet) *stanza.Error) {
	g.screenOut = append(g.screenOut, fn)
}

// RewriteMessage registers fn to take out of a message from an own client what
// is for the server only. It runs after the screens, and returns p or another packet in its place.
func (g *Registry) RewriteMessage(fn func(c *Ctx, p *stanza.Packet) *stanza.Packet) {
	g.rewrite = append(g.rewrite, fn)
}

// ScreenIn registers a screen on what others send to this user, before delivery.
func (g *Registry) ScreenIn(fn func(c *Ctx, p *stanza.Packet) Verdict) {
	g.screenIn = append(g.screenIn, fn)
}

// ScreenSession registers the test of whether one session accepts a stanza. Only sessions with a TagMark are tested.
func (g *Registry) ScreenSession(accepts func(c *Ctx, at *Attached, p *stanza.Packet) bool) {
	g.screenSession = accepts
}

// OnPresenceOut registers a handler of presence from an own session, directed
// or not; true means handled. What nobody handles is routed if it has a 'to', else published.
func (g *Registry) OnPresenceOut(fn func(c *Ctx, p *stanza.Packet) bool) {
	g.presenceOut = append(g.presenceOut, fn)
}

// OnPresenceIn registers a handler of presence addressed to this user, bare or
// full; true means handled. What nobody handles is delivered by RFC 6121 section 8.5.
func (g *Registry) OnPresenceIn(fn func(c *Ctx, p *stanza.Packet) bool) {
	g.presenceIn = append(g.presenceIn, fn)
}

// OnMessageSend registers a handler of a message from an own session before it
// is routed; true means that the handler is responsible for it: it calls
// Sent, or answers with an error.
func (g *Registry) OnMessageSend(fn func(c *Ctx, p *stanza.Packet) bool) {
	g.messageSend = append(g.messageSend, fn)
}

// ScreenStored registers a screen on messages that are kept, asked in the
// sender's actor before they are, with the control log's state. It says what
// ScreenIn says in the recipient's actor, which does not see these messages before they are kept.
func (g *Registry) ScreenStored(fn func(state fsm.Reader, recipient jid.JID, p *stanza.Packet) Verdict) {
	g.screenStored = append(g.screenStored, fn)
}

// OnStop registers fn to run when the router stops, after the sessions have left.
func (g *Registry) OnStop(fn func(ctx context.Context)) { g.onStop = append(g.onStop, fn) }

// OnMessageOut registers fn to run after an own session's message was routed.
func (g *Registry) OnMessageOut(fn func(c *Ctx, p *stanza.Packet)) {
	g.messageOut = append(g.messageOut, fn)
}

// OnMessageIn registers fn to run after a message to this user was delivered to the sessions named.
func (g *Registry) OnMessageIn(fn func(c *Ctx, p *stanza.Packet, delivered []*Attached)) {
	g.messageIn = append(g.messageIn, fn)
}

// OnRow registers fn for every change of the hot store, in order per user. fn
// must only read and post to actors (Active): other changes wait for it.
func (g *Registry) OnRow(fn func(c hot.Change)) { g.onRow = append(g.onRow, fn) }

// Watch registers fn for the changes of a table, in log order, none left out.
// It runs on the router's own goroutine, not the machine's; fn must not block: it posts to actors.
func (g *Registry) Watch(t *fsm.Table, fn func(c fsm.Change)) {
	g.watches[t] = append(g.watches[t], fn)
}

// OnDomainReply registers fn for IQ results and errors that are routed to an IM domain itself. It must not block.
func (g *Registry) OnDomainReply(fn func(p *stanza.Packet)) {
	g.domainReply = append(g.domainReply, fn)
}

// AnswerAbsent registers the answer to a request for an account, with the payload <local xmlns='space'/>, where there is
// no such account. The handler of that request must answer strangers alike, or they learn who exists. Where nothing is
// registered the answer is service-unavailable. answer may return nil for that.
func (g *Registry) AnswerAbsent(space, local string, answer func(iq *stanza.Packet) *stanza.Packet) {
	g.absent[iqKey{Account, space, local}] = answer
}

// answerAbsent returns the answer to a stanza for a user who does not exist; nil if there is no special one.
func (g *Registry) answerAbsent(p *stanza.Packet) *stanza.Packet {
	if !p.IsRequest() || p.To.Resource != "" {
		return nil
	}
	payload, ok := p.Payload()
	if !ok {
		return nil
	}
	if answer := g.absent[iqKey{Account, payload.Space, payload.Local}]; answer != nil {
		return answer(p)
	}
	return nil
}

// TrackPresence registers what this node's sessions ask about contacts when they compare a snapshot (Actor.ShowPresence).
func (g *Registry) TrackPresence(p session.Presence) { g.router.sessions.Presence = p }

// OrderPlaces registers who puts the messages of places in order.
func (g *Registry) OrderPlaces(o PlaceOrder) { g.router.sessions.Places = o }

// OnUnmarked registers fn to run when a session of this node may have ceased to be in a place: it lost the PlaceMark or
// JoinMark, left this node, or received a stanza from a place that it is not in. The session is locked: fn may only queue.
func (g *Registry) OnUnmarked(fn func(place jid.JID, m Member)) { g.router.sessions.OnUnmarked = fn }

// OnRemovalConfirmed registers fn to run when a client that can resume has confirmed its removal from a place
// (Packet.IsRemoval). It runs on a goroutine of its own.
func (g *Registry) OnRemovalConfirmed(fn func(place, client jid.JID)) {
	g.router.sessions.OnRemoval = fn
}

// OnHeard registers fn to hear what clients of this node confirmed of a place's
// messages: the number of the last one of each. It runs on a goroutine of its own.
func (g *Registry) OnHeard(fn func(place jid.JID, last map[jid.JID]uint64)) {
	g.router.sessions.OnHeard = append(g.router.sessions.OnHeard, fn)
}
