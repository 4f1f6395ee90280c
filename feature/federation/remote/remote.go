// Package remote is the outbound queue and the inbound path for every JID outside the cluster. Transports (s2s,
// external components) register here and only move stanzas.
//
// Each remote bare JID has a service actor on one node, which sends to it and handles what it sends, in order. Messages
// and subscription stanzas for it stay in the message log until the transport confirms them, so they outlive the node
// that accepted them and the node that sends them.
//
// Invariants: a queued stanza is delivered or bounced; one that cannot be delivered does not block the others; a
// backlog never exceeds the window of its destination.
//
// Scenario tests are in cmd/internal/scenarios/remote_test.go and cmd/internal/scenarios/transports_test.go.
package remote

import (
	"bytes"
	"context"
	"sync"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/records/capture"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

var patience = config.Duration("federation.patience", 48*time.Hour, time.Minute, 30*24*time.Hour, config.Cluster,
	"Maximum time a message is queued for an unreachable remote domain before it bounces.")

// Keep takes over an inbound stanza (message.Feature.PersistFrom, rooms.Feature.TakeFrom), or returns false. number is
// that of a message it wrote to the log, which later stanzas of the sender must not overtake.
type Keep func(c *router.Ctx, p *stanza.Packet, done func(c *router.Ctx, number uint64, err error)) bool

// Feature is the queue.
type Feature struct {
	recorder *capture.Recorder

	r          *router.Router
	copied     func(r fsm.Reader, name string) uint64
	keeps      []Keep
	observers  []func(c *router.Ctx, p *stanza.Packet) bool
	onBounce   func(p *stanza.Packet, reason string)
	onSent     func(p *stanza.Packet)
	transports []router.Transport
	windows    windows
	told       told
	stalled    sync.Map // of bare JIDs; see Stalled

	woken struct { // the last wake-up, to skip repeats within a log record; owned by the change feed's goroutine
		record uint64
		to     string
	}
}

// New returns the feature. copied returns the number up to which the move of a user to a peer cluster has copied the
// user's offline messages; 0 if the user has not moved.
func New(copied func(r fsm.Reader, name string) uint64, keeps ...Keep) *Feature {
	return &Feature{copied: copied, keeps: keeps, onSent: func(*stanza.Packet) {}}
}

// Register adds a transport, before the router starts. The first transport that serves a domain gets it.
func (f *Feature) Register(t router.Transport) { f.transports = append(f.transports, t) }

// Observe shows fn each transient inbound stanza in its sender's actor. If fn returns true, the stanza goes no further.
func (f *Feature) Observe(fn func(c *router.Ctx, p *stanza.Packet) bool) *Feature {
	f.observers = append(f.observers, fn)
	return f
}

// OnBounce has fn called for each queued message that bounces.
func (f *Feature) OnBounce(fn func(p *stanza.Packet, reason string)) *Feature {
	f.onBounce = fn
	return f
}

// OnSent has fn called for each queued stanza that was passed to its transport. Stanzas that fn routes follow it.
func (f *Feature) OnSent(fn func(p *stanza.Packet)) { f.onSent = fn }

// RPCs to nodes. The previous release knows them by these names.
const (
	askWake  rpc.Node[rpc.None, rpc.None] = "federation.wake" // send whatever is queued
	askRetry rpc.Node[string, rpc.None]   = "components.back" // a domain is reachable again
)

const askTime = 3 * time.Second

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	if f.r = reg.Router(); f.r.MessageLog() == nil {
		return nil // nothing could be queued
	}
	reg.Serve(router.ServiceDomain{Name: "remote", Transport: f.transportOf, Domains: f.domains, Receive: f.sendTransient, Enqueue: f.enqueue, Leave: f.leave})
	reg.OnCall(askReceiveAll, f.arrive)
	reg.Watch(message.Messages, f.queued)
	reg.Watch(user.MoveTable, f.moveEnded)
	reg.Watch(user.RenameTable, f.moveEnded)
	reg.OnRehome(f.wakeAll)
	reg.OnCallNode(askWake, func(rpc.None) rpc.None {
		f.wakeAll()
		return rpc.None{}
	})
	reg.OnCallNode(askRetry, f.retry)
	reg.Schedule(router.Job{Name: "federation", Every: sweepInterval, Step: f.sweep})
	f.followRestore(reg)
	return nil
}

func (f *Feature) transportOf(domain string) string {
	for i := range f.transports {
		if t := &f.transports[i]; t.Serves != nil && t.Serves(domain) {
			return t.Name
		}
	}
	return ""
}

func (f *Feature) domains() (all []string) {
	for _, t := range f.transports {
		if t.Domains != nil {
			all = append(all, t.Domains()...)
		}
	}
	return all
}

// transmit hands a stanza to its recipient's transport.
func (f *Feature) transmit(p *stanza.Packet, id router.Transfer, done func(error)) {
	if !f.r.May(p.From, router.Route, p.To) && !f.r.CrossesWalls(p) {
		e := stanza.NewError(stanza.PolicyViolation, router.WallText)
		e.Type = stanza.Cancel
		if !p.IsError() || !f.inTransit(p) || !f.r.IsPeer(p.From) || !bytes.Contains(p.Inner, []byte(router.WallText)) {
			done(&fault.Error{Code: fault.NotAcceptable, Op: "remote.send", Subject: p.To.Domain, Text: router.WallText, Err: e})
			return
		}
		// The wall's own bounce of a stanza in transit. It is rebuilt, so that a forged one carries no payload.
		p = stanza.WithInner(p.Kind, stanza.TypeError, p.ID, p.From, p.To, e.Append(nil))
	}
	switch t := f.named(f.r.Resolve(p.To).Transport); {
	case t == nil:
		done(fault.New(fault.Unavailable, "remote.send", p.To.Domain, "there is no route to "+p.To.Bare().String()+": neither federation nor a peer cluster serves this JID"))
	case f.withholds(t):
		done(errUnconfirmed)
	case t.SendOnce != nil:
		t.SendOnce(p, id, done)
	default:
		t.Send(p, done)
	}
}

func (f *Feature) named(name string) *router.Transport {
	for i := range f.transports {
		if t := &f.transports[i]; t.Name == name {
			return t
		}
	}
	return nil
}

// destination names the window of a recipient.
func (f *Feature) destination(to jid.JID) string {
	if t := f.named(f.r.Resolve(to).Transport); t != nil && t.Destination != nil {
		return t.Destination(to)
	}
	return to.Domain
}

// IsPeerDomain reports whether a domain that is not this cluster's belongs to a peer cluster.
func (f *Feature) IsPeerDomain(domain string) bool {
	t := f.named(router.PeerTransport)
	return t != nil && t.Serves != nil && t.Serves(domain)
}

// EachQueue calls fn with every JID outside the cluster that has queued stanzas.
func (f *Feature) EachQueue(fn func(owner jid.JID, stanzas int)) {
	if f.r.MessageLog() == nil {
		return
	}
	message.EachQueue(f.r.Messages(), func(owner string, stanzas int) {
		if to, err := jid.Parse(owner); err == nil && !f.r.IsLocal(to) && !f.dormant(owner) {
			fn(to, stanzas)
		}
	})
}

// Reachable ends the backoff for a domain on all nodes. A transport calls it when the remote side connects.
func (f *Feature) Reachable(domain string) {
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	f.r.CallNodes(ctx, askRetry, domain)
}

func (f *Feature) retry(domain string) rpc.None {
	for _, t := range f.transports {
		if t.Retry != nil {
			t.Retry(domain)
		}
	}
	f.EachQueue(func(owner jid.JID, _ int) {
		if owner.Domain == domain {
			f.Resume(owner)
		}
	})
	return rpc.None{}
}

// Queued reports whether a JID has queued stanzas.
func (f *Feature) Queued(to jid.JID) bool { return len(message.Queue(f.r.Messages(), to.String())) > 0 }

// Stalled reports whether a queued stanza for a recipient has failed and its retry has not begun. A transport fails
// the later ones that it still holds: it may have been given one at the moment of the failure.
func (f *Feature) Stalled(to jid.JID) bool {
	_, stalled := f.stalled.Load(to)
	return stalled
}

// Resume ends the backoff of a recipient's queue, if its actor is on this node.
func (f *Feature) Resume(to jid.JID) {
	f.wake(to, func(c *router.Ctx) {
		q := queueOf(c)
		q.paused = false
		q.failures.Store(0)
		f.pump(c)
	})
}

// moveEnded sends what was queued for a user while a move or rename transferred the earlier messages.
func (f *Feature) moveEnded(ch fsm.Change) {
	if to, err := jid.Parse(user.MoveTable.KeyOf(ch)); err == nil && ch.After == nil { // RenameTable has the same key
		f.Resume(to)
	}
}

// queued wakes the actor of a new message's recipient.
func (f *Feature) queued(ch fsm.Change) {
	m, ok := message.DecodeNew(ch)
	if !ok {
		return
	}
	record := m.Number >> fsm.OrdinalBits
	if f.woken.record == record && f.woken.to == m.To {
		return
	}
	f.woken.record, f.woken.to = record, m.To
	if to, err := jid.Parse(m.To); err == nil {
		f.wake(to, f.pump)
	}
}

// wake runs fn in a remote JID's actor if that is on this node. The next sweep makes up for a failure.
func (f *Feature) wake(to jid.JID, fn func(c *router.Ctx)) bool {
	if !f.r.IsRemote(to) {
		return false
	}
	node, ok := f.r.ServiceHome(to)
	return ok && node == f.r.Node() && f.r.RunInActor(to, fn) == nil
}

func (f *Feature) wakeAll() {
	f.EachQueue(func(owner jid.JID, _ int) { f.wake(owner, f.resume) })
}

const sweepInterval = time.Minute

// sweep finds queues that nobody works on: their node was too busy, or the settings have changed.
func (f *Feature) sweep(ctx context.Context) (bool, error) {
	f.r.CallNodes(ctx, askWake, rpc.None{})
	return false, f.expireUnroutable(ctx)
}

// RouteGrace is how long a stanza for a peer cluster's user stays queued without a route: the directory may lag behind a move.
const RouteGrace = 30 * time.Second

// expireUnroutable bounces expired stanzas whose partner or component was removed from the settings, and those whose
// peer cluster was removed or no longer has the recipient, or whose recipient's JID a local account has taken.
func (f *Feature) expireUnroutable(ctx context.Context) error {
	var owners []jid.JID
	message.EachQueue(f.r.Messages(), func(name string, _ int) {
		owner, err := jid.Parse(name)
		if class := f.r.Resolve(owner).Class; err == nil && (class == router.UnknownJID || f.dormant(name) || class == router.LocalJID && (!f.r.IsUser(owner) || !user.QueueCutoff(f.r.State(), name).IsZero())) {
			owners = append(owners, owner)
		}
	})
	for _, owner := range owners {
		for _, n := range message.Queue(f.r.Messages(), owner.String()) {
			m, ok := message.ByNumber(f.r.Messages(), n)
			if ok && f.r.IsUser(owner) && !m.ForOtherAccount(f.r.State()) {
				continue
			}
			if ok && f.awaitsRestore(owner.String(), &m) {
				continue
			}
			if !ok || !(m.ForPeer && f.queuedFor(&m) > RouteGrace || f.expired(&m) && !f.r.IsLocal(owner)) {
				break
			}
			if p, err := stanza.ParsePacket(m.XML); err == nil {
				p.Number = n
				cause := fault.New(fault.NotFound, "remote.expire", owner.Domain, "the queued stanza was not delivered, because there is no longer a route to "+unroutable(owner, &m))
				if m.ForOtherAccount(f.r.State()) {
					cause = errOtherAccount(m.To)
				}
				if e := f.notice(p, &m, cause); e != nil {
					if _, err := f.r.MessageLog().Propose(ctx, e); err != nil {
						return err
					}
				}
				f.bounceQueued(p, &m, cause)
			}
			f.r.AcknowledgeMessages(owner, n)
		}
	}
	return nil
}

func unroutable(owner jid.JID, m *message.Message) string {
	if m.ForPeer {
		return owner.String()
	}
	return owner.Domain
}
