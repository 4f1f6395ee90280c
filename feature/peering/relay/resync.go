package relay

import (
	"context"
	"sync"
	"time"

	roster "muster/feature/contacts/roster/state"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// Presence is transient, so a broken stream, congestion or a failed node can lose some. After each of these, both
// clusters probe the other's users again for everybody who is online. Clients see only what differs.

const (
	askResync rpc.Node[string, rpc.None] = "relay.resync" // resynchronize with the peer that has an ID

	resyncDelay   = time.Second // for a failover to settle, and for triggers to coalesce
	resyncBacklog = 2000        // unacknowledged stanzas of a link at which probing pauses
	paceSteps     = 100         // per pacePause: 4,000 steps per second and node
	pacePause     = 25 * time.Millisecond

	maintainEvery = time.Minute
	askTimeout    = 3 * time.Second
)

// pacer limits the rate of background work.
type pacer int

// step reports false if ctx has ended.
func (p *pacer) step(ctx context.Context) bool {
	if *p++; *p%paceSteps == 0 {
		return pause.For(ctx, pacePause) == nil
	}
	return true
}

// resync is the work that is due on this node.
type resync struct {
	mu      sync.Mutex
	peers   map[string]bool
	users   map[announcement]bool
	running bool
}

// announcement is a local user whose presence is exchanged again with one peer, or for "" with all.
type announcement struct {
	user jid.JID
	peer string
}

// connected runs when a link has a new stream.
func (f *Feature) connected(l *link) {
	f.queue.EachQueue(func(owner jid.JID, _ int) {
		if f.Owns(l.id, owner) || f.hosts(l.id, owner) {
			f.queue.Resume(owner)
		}
	})
	f.watchAgain(l)
	f.resyncBoth(l)
}

func (f *Feature) resyncBoth(l *link) {
	l.write(frameResync, nil)
	f.resyncCluster(l.id)
}

func (f *Feature) resyncCluster(peerID string) {
	ctx, cancel := context.WithTimeout(f.ctx, askTimeout)
	defer cancel()
	f.r.CallNodes(ctx, askResync, peerID) // a node that does not answer is about to fail, which is a trigger too
}

// rehomed runs on every node after one has failed or started.
func (f *Feature) rehomed() {
	for _, l := range f.allLinks() {
		l.write(frameResync, nil)
		f.scheduleResync(l.id)
	}
}

func (f *Feature) scheduleResync(peerID string) {
	f.schedule(func(w *resync) { w.peers[peerID] = true })
}

func (f *Feature) scheduleAnnounce(user jid.JID, peerID string) {
	if f.r.PresenceStore().Online(user) {
		f.schedule(func(w *resync) { w.users[announcement{user, peerID}] = true })
	}
}

func (f *Feature) schedule(add func(w *resync)) {
	w := &f.resync
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.peers == nil {
		w.peers, w.users = map[string]bool{}, map[announcement]bool{}
	}
	if add(w); !w.running {
		w.running = f.spawn(f.work)
	}
}

// work resynchronizes until nothing is due.
func (f *Feature) work() {
	w := &f.resync
	for more := true; more && pause.For(f.ctx, resyncDelay) == nil; {
		w.mu.Lock()
		peers, users := w.peers, w.users
		w.peers, w.users = nil, nil
		w.mu.Unlock()
		f.r.Guard("relay", func() {
			var pace pacer
			for a := range users {
				f.exchange(&pace, a.user, true, func(peer string) bool { return a.peer == "" || peer == a.peer })
			}
			if len(peers) > 0 {
				f.resyncWith(&pace, peers)
			}
		})
		w.mu.Lock()
		more = w.peers != nil
		w.running = more
		w.mu.Unlock()
	}
}

// resyncWith probes the contacts of the users who have sessions on this node.
func (f *Feature) resyncWith(pace *pacer, peers map[string]bool) {
	f.count.resyncs.Add(1)
	f.rooms.ProbePeers()
	for id := range peers {
		if l := f.link(id); l != nil {
			f.verifyRooms(l)
		}
	}
	online := map[jid.JID]bool{}
	f.r.PresenceStore().Each(f.r.Node(), func(row presencestore.Row) bool {
		if row.Session != 0 {
			online[row.User] = true
		}
		return true
	})
	for user := range online {
		if f.exchange(pace, user, false, func(peer string) bool { return peers[peer] }); f.ctx.Err() != nil {
			return
		}
	}
}

// exchange probes a user's contacts on some peers; with push it also sends them the user's presence.
func (f *Feature) exchange(pace *pacer, user jid.JID, push bool, wanted func(peerID string) bool) {
	if !pace.step(f.ctx) {
		return
	}
	for _, item := range roster.Items(f.r.State(), user) {
		peer, routed := f.route(item.Contact)
		if !routed && f.forwarded(user, item.Contact, wanted) && pace.step(f.ctx) {
			f.exchangeExternal(user, item)
		}
		if !routed || !wanted(peer.ID) || !f.awaitRoom(f.linkTo(peer)) {
			continue
		}
		if item.Sub.HasTo() {
			f.r.RoutePacket(stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, resyncID, user, item.Contact, nil))
		}
		if push && item.Sub.HasFrom() {
			probe := stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, resyncID, item.Contact, user, nil)
			ctx, cancel := context.WithTimeout(f.ctx, askTimeout)
			_, _ = f.queue.Receive(ctx, []*stanza.Packet{probe}, false) // fails during a failover, which resynchronizes all
			cancel()
		}
		if !pace.step(f.ctx) {
			return
		}
	}
}

// awaitRoom waits briefly while a link is busy. If it stays busy or has no stream, its recovery starts a new resynchronization.
func (f *Feature) awaitRoom(l *link) bool {
	for waited := time.Duration(0); ; waited += pacePause {
		l.mu.Lock()
		connected, busy, skipped := l.stream != nil, len(l.pending) >= resyncBacklog, l.dropped
		if busy && waited >= askTimeout {
			l.dropped = true
		}
		l.mu.Unlock()
		if !connected || !busy {
			return connected
		}
		if skipped || pause.For(f.ctx, pacePause) != nil {
			return false
		}
	}
}

// verifyRooms asks a peer's rooms whether the local clients are still occupants.
func (f *Feature) verifyRooms(l *link) {
	var pace pacer
	for _, room := range f.subjects() {
		if !f.r.IsPeerService(room) || !f.Owns(l.id, room) {
			continue
		}
		for client, seats := range f.loadShown(room).to {
			if connected, _ := l.state(); !connected || !pace.step(f.ctx) {
				return
			}
			l.send(selfPing(room, seats[0].name, client), router.Transfer{}, 0, func(error) {})
		}
	}
}

// maintain does a link's periodic work: a session that ends with its node tells no room.
func (f *Feature) maintain(l *link) {
	for pause.For(l.ctx, maintainEvery) == nil {
		f.r.Guard("relay", func() {
			f.expireViews(l)
			if f.firstLink() == l {
				f.rooms.ProbePeers()
				f.withdrawAll(func(jid.JID) bool { return false })
			}
		})
	}
}

// firstLink returns the link that does the work which concerns all peers.
func (f *Feature) firstLink() (first *link) {
	for _, l := range f.allLinks() {
		if first == nil || l.id < first.id {
			first = l
		}
	}
	return first
}
