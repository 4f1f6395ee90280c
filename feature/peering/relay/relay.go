// Package relay is the router-to-router transport between peer clusters. Each node keeps one stream to each peer, on
// which it sends stanzas and receives their acknowledgements (link.go); the peer's node handles them (inbound.go).
//
// Callers: the outbound queue (feature/federation/remote) sends through it; search, files and composed presence ask peers through it.
//
// Invariants: a peer speaks only for its own users and services, and only to ours, except as transit.go allows. A queued stanza is acknowledged after
// the receiving cluster has persisted it, and is stored there once. Nothing waits for a peer inside an actor.
// A cluster without peers runs no goroutine and no timer here.
package relay

import (
	"context"
	"sync"
	"time"

	"muster/feature/federation/remote"
	"muster/feature/identity/peers/state"
	"muster/feature/peering"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// protocol names the stream on the peer link.
const protocol = "router"

// Rooms is the MUC service.
type Rooms interface {
	// Domains returns the service domains that clients are shown.
	Domains() []string
	// MeshDomains returns those that are configured to have no alias.
	MeshDomains() []string
	// Evict removes the remote occupants for which lost reports true from this node's rooms.
	Evict(lost func(who jid.JID) bool)
	// ProbePeers verifies the occupants of this node's rooms who are on peer clusters, and ProbeUser those of one user.
	ProbePeers()
	ProbeUser(user jid.JID)
}

// Presence knows what local users show to their contacts.
type Presence interface {
	// Current returns the available presence of a user that a watcher may see now; subscribed is false if it may see none.
	Current(subject, watcher jid.JID) (all []*stanza.Packet, subscribed bool)
	// ShowOnly withdraws all other resources of c's JID that a local watcher's clients show.
	ShowOnly(c *router.Ctx, watcher jid.JID, resources []string)
	// LeftRoom forgets a session's directed presence to a room.
	LeftRoom(c *router.Ctx, at *router.Attached, room jid.JID)
}

// Feature relays stanzas.
type Feature struct {
	r        *router.Router
	mesh     *peering.Feature
	queue    *remote.Feature
	rooms    Rooms
	presence Presence
	composed Composed

	federation Federation

	ctx  context.Context // ends when the router stops
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu    sync.RWMutex
	links map[string]*link // by peer ID

	resync  resync
	views   views
	viewers viewers
	count   counters
}

// New returns the feature and registers its transport. Its observer must be the queue's last: it discards presence
// that clients have already, from which the others rebuild their state.
func New(mesh *peering.Feature, queue *remote.Feature, rooms Rooms, presence Presence, composed Composed) *Feature {
	f := &Feature{mesh: mesh, queue: queue, rooms: rooms, presence: presence, composed: composed, links: map[string]*link{}}
	queue.Register(router.Transport{Name: peering.Transport, Serves: f.serves, SendOnce: f.send, Bind: f.bind, Destination: f.destination})
	queue.Observe(f.observe)
	return f
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	f.ctx, f.stop = context.WithCancel(context.Background())
	if f.r.MessageLog() == nil {
		return nil // nothing could be queued
	}
	reg.Parts.Peers = router.Peers{
		IsService: func(domain string) bool { _, ok := f.aliasOwner(domain); return ok },
		Name:      func(j jid.JID) string { peer, _ := f.route(j); return peer.Name },
		Items:     f.roomItems,
	}
	reg.OnCall(askJoined, router.Immediately(f.joined))
	reg.OnCall(askLeft, router.Immediately(f.left))
	reg.OnCallNode(askResync, func(peerID string) rpc.None {
		f.scheduleResync(peerID)
		return rpc.None{}
	})
	reg.OnRehome(f.rehomed)
	reg.OnStop(f.stopped)
	f.mesh.HandleStream(protocol, f.serve)
	f.mesh.OnPeer(func(peering.Peer, bool) { f.followPeers() })
	f.mesh.OnChange(f.followPeers)
	f.mesh.OnMoved(f.moved)
	f.composed.Watch(f.viewers.changed, f.viewers.wanted)
	return nil
}

func (f *Feature) stopped(context.Context) {
	f.mu.Lock()
	f.stop()
	f.mu.Unlock()
	f.wg.Wait()
}

// spawn runs fn on a goroutine that the router's stop waits for; false if it has stopped.
func (f *Feature) spawn(fn func()) bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.ctx.Err() != nil {
		return false
	}
	f.wg.Go(func() { f.r.Guard("relay", fn) })
	return true
}

// followPeers starts a link for each peer and ends those of removed peers.
func (f *Feature) followPeers() {
	for _, p := range f.mesh.Peers() {
		f.linkTo(p).poke()
	}
	for _, l := range f.allLinks() {
		if _, ok := f.mesh.PeerByID(l.id); !ok {
			l.remove()
		}
	}
}

// linkTo returns the link to a peer, which it starts if need be.
func (f *Feature) linkTo(p peering.Peer) *link {
	if l := f.link(p.ID); l != nil {
		return l
	}
	f.mu.Lock()
	l, running := f.links[p.ID]
	if !running {
		l = newLink(f, p)
		f.links[p.ID] = l
	}
	f.mu.Unlock()
	if !running {
		f.spawn(l.run)
	}
	return l
}

func (f *Feature) link(id string) *link {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.links[id]
}

func (f *Feature) allLinks() (all []*link) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	for _, l := range f.links {
		all = append(all, l)
	}
	return all
}

// send implements router.Transport.
func (f *Feature) send(p *stanza.Packet, id router.Transfer, done func(error)) {
	peer, routed := f.route(p.To)
	switch class := f.r.Resolve(p.From).Class; {
	case routed && id.Time != 0 && id.Recipient.Peer != peer.ID:
		done(fault.New(fault.Unavailable, "relay.send", p.To.Domain, "the route to "+p.To.Bare().String()+" has just changed, so delivery to the peer cluster is delayed; it is retried automatically"))
	case routed && f.external(p.From) && f.r.IsMeshUser(p.To.Bare()):
		f.linkTo(peer).send(f.outward(p), id, 0, done)
	case class != router.LocalJID && !f.external(p.From) && class != router.ServiceJID:
		done(fault.New(fault.NotAcceptable, "relay.send", p.To.Domain, p.To.Bare().String()+" is on a peer cluster, which accepts stanzas only from this cluster's own users and rooms"))
	case routed && id.DeletedSender != "":
		f.sendForDeleted(peer, p, id, done)
	case routed && p.Type != stanza.TypeUnavailable && f.mesh.Withheld(peer.ID, p.From):
		done(fault.New(fault.Unavailable, "relay.send", p.To.Domain, "the peer cluster "+peer.Name+" has not learned yet that "+p.From.Bare().String()+" is a new account; try again shortly"))
	case routed:
		f.linkTo(peer).send(f.outward(p), id, f.r.ServiceMessageNumber(p), done)
	case f.ownService(p.To.Domain) != "":
		done(fault.New(fault.NotFound, "relay.send", p.To.Domain, "this room domain is an alias for users of peer clusters; use "+f.ownService(p.To.Domain)))
	case id.Time != 0 && time.Since(time.Unix(0, id.Time)) < remote.RouteGrace:
		done(fault.New(fault.Unavailable, "relay.send", p.To.Domain, "no peer cluster has reported "+p.To.Bare().String()+" yet as one of its users, so delivery is delayed; see muster status peer"))
	default:
		done(fault.New(fault.NotFound, "relay.send", p.To.Domain, "no peer cluster has the user "+p.To.Bare().String()))
	}
}

// sendForDeleted sends a deleted user's queued message under the JID by which the peer still knows that account.
func (f *Feature) sendForDeleted(peer peering.Peer, p *stanza.Packet, id router.Transfer, done func(error)) {
	known := state.StillKnownAs(f.r.State(), peer.ID, id.DeletedSender)
	if known == "" {
		done(fault.New(fault.NotFound, "relay.send", p.To.Domain, "a queued message was not delivered: its sender was deleted, and the peer cluster "+peer.Name+" does not know the deleted sender "+id.DeletedSender))
		return
	}
	p = p.Clone()
	p.From = jid.MustParse(known).WithResource(p.From.Resource)
	f.linkTo(peer).send(f.outward(p), id, 0, done)
}

// destination gives each peer a window of its own, although peers share domains.
func (f *Feature) destination(to jid.JID) string {
	peer, _ := f.route(to)
	return peer.ID
}

// moved follows a change of a user's routing. It runs for every user of a new peer, so it reads little.
func (f *Feature) moved(user jid.JID) {
	f.rooms.ProbeUser(user)
	f.rewatch(user)
	if f.r.IsUser(user) {
		f.scheduleAnnounce(user, "")
	}
	if !f.isHere(user) {
		return
	}
	f.withdraw(user)
	if peer, ok := f.route(user); ok {
		f.linkTo(peer).write(frameAnnounce, user.Append(nil))
		if f.queue.Queued(user) {
			f.queue.Resume(user)
		}
	}
}

// isHere reports whether the actor of a remote JID is on this node.
func (f *Feature) isHere(j jid.JID) bool {
	node, ok := f.r.ServiceHome(j)
	return ok && node == f.r.Node()
}
