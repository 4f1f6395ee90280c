package relay

import (
	"cmp"
	"context"
	"encoding/binary"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/feature/peering"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/router"
	"muster/router/stanza"
)

const (
	// Bounds of a stream's unacknowledged stanzas, at which reading pauses.
	maxInbound      = 4096
	maxInboundBytes = 16 << 20

	directoryWait = 10 * time.Second // for the directory to list a stanza's sender
	receiveWait   = 20 * time.Second // for this cluster to accept a stanza; then the peer tries another node
	retryPause    = 100 * time.Millisecond
	maxBatch      = 32      // stanzas of one sender that are handed over together
	maxDeferred   = 100_000 // conversations with a deferred stanza, or released JIDs, after which the stream starts afresh
)

// inbound is a stream that a peer's node has opened. Each sender's stanzas are handled in order, and senders in parallel.
type inbound struct {
	f      *Feature
	peer   string // ID
	stream *stream
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	freed  chan struct{}

	unstarted []jid.JID // lanes without a goroutine yet; owned by the reader
	accounts  accounts  // of the next stanza; owned by the reader

	mu           sync.Mutex
	lanes        map[jid.JID][]*incoming // by bare sender; each has a goroutine
	count, bytes int
	deferrals    uint64
	deferredAt   map[pair]uint64 // the deferral that a conversation's next queued stanza must know of
}

// pair is two bare JIDs: a sender and a recipient, or a subject and its watcher.
type pair struct{ from, to jid.JID }

type incoming struct {
	header
	accounts accounts
	p        *stanza.Packet
	size     int
	arrived  time.Time
}

func (it *incoming) pair() pair { return pair{it.p.From.Bare(), it.p.To.Bare()} }

// serve handles a peer's stream until it ends.
func (f *Feature) serve(from peering.Peer, conn net.Conn) {
	done := make(chan struct{})
	if f.spawn(func() { defer close(done); f.serveStream(from, newStream(conn)) }) {
		<-done
	}
	_ = conn.Close()
}

func (f *Feature) serveStream(from peering.Peer, s *stream) {
	if isolated, _ := f.r.Isolated(); isolated {
		return
	}
	in := &inbound{f: f, peer: from.ID, stream: s, freed: make(chan struct{}, 1), lanes: map[jid.JID][]*incoming{}, deferredAt: map[pair]uint64{}}
	in.ctx, in.cancel = context.WithCancel(f.ctx)
	s.idle = in.startLanes
	context.AfterFunc(in.ctx, s.close)
	defer in.wg.Wait()
	defer f.viewers.drop(in)
	defer in.cancel()
	f.followPeers() // the peer is reachable again
	hello := f.hello()
	s.write(frameHello, []byte(hello))
	in.wg.Go(func() {
		defer in.cancel()
		s.flush(in.ctx.Done(), func() bool {
			if now := f.hello(); now != hello {
				hello = now
				s.write(frameHello, []byte(hello))
			}
			if l := f.link(from.ID); l != nil && l.isDown() {
				s.write(frameMute)
			}
			isolated, _ := f.r.Isolated()
			return !isolated
		})
	})
	f.r.Logger().Debug("peer_stream_closed", "peer", from.Name, "error", in.readAll())
}

func (f *Feature) hello() string {
	var aliases []string
	for _, domain := range f.rooms.Domains() {
		if !f.isMeshDomain(domain) {
			domain = Alias(domain, f.mesh.Self().Name)
		}
		aliases = append(aliases, domain)
	}
	return strings.Join(aliases, " ")
}

func (in *inbound) readAll() error {
	for {
		kind, body, err := in.stream.read()
		if err != nil {
			return err
		}
		switch kind {
		case frameStanza:
			err = in.take(body)
			in.accounts = accounts{}
		case frameAccounts:
			in.accounts, err = parseAccounts(body)
		case frameResync:
			in.f.spawn(func() { in.f.resyncCluster(in.peer) })
		case frameAnnounce:
			if user, malformed := jid.Parse(string(body)); malformed == nil {
				in.f.scheduleAnnounce(user.Bare(), in.peer)
			}
		case frameWatch, frameUnwatch:
			err = in.f.viewers.request(in, body, kind == frameWatch)
		}
		if err != nil {
			return err
		}
	}
}

// take validates a stanza and puts it in its sender's lane.
func (in *inbound) take(body []byte) error {
	h, xml, ok := parseHeader(body)
	if !ok {
		return errMalformed
	}
	p, err := stanza.ParsePacket(xml)
	if err != nil || p.From.IsZero() || p.To.IsZero() || stanza.ValidateClient(p) != nil || stanza.NeverRelayed(p) {
		in.f.count.refused.Add(1)
		in.ack(h.seq, refused, "it is malformed, too large or not allowed between users")
		return nil
	}
	it := &incoming{header: h, accounts: in.accounts, p: stanza.StripForgedPeer(in.f.inward(p), in.f.r.Serves), size: len(xml), arrived: time.Now()}
	sender := it.p.From.Bare()
	in.mu.Lock()
	lane, running := in.lanes[sender]
	in.lanes[sender] = append(lane, it)
	in.count, in.bytes = in.count+1, in.bytes+it.size
	in.mu.Unlock()
	if !running {
		in.unstarted = append(in.unstarted, sender)
	}
	for in.fuller(1) {
		in.startLanes()
		select {
		case <-in.freed:
		case <-in.ctx.Done():
			return in.ctx.Err()
		}
	}
	return nil
}

// startLanes runs when the reader has no more input, so that stanzas which arrived together are persisted together.
func (in *inbound) startLanes() {
	for _, sender := range in.unstarted {
		in.wg.Go(func() {
			drained := false
			if in.f.r.Guard("relay", func() { drained = in.drain(sender) }); !drained {
				in.cancel()
			}
		})
	}
	in.unstarted = in.unstarted[:0]
}

// fuller reports whether the stream holds at least 1/share of what it may.
func (in *inbound) fuller(share int) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.count >= maxInbound/share || in.bytes >= maxInboundBytes/share
}

// drain handles a sender's stanzas until none is left; false if the stream has to end.
func (in *inbound) drain(sender jid.JID) bool {
	var failing time.Time
	for in.ctx.Err() == nil {
		in.mu.Lock()
		lane := in.lanes[sender]
		if len(lane) == 0 {
			delete(in.lanes, sender)
		}
		in.mu.Unlock()
		if len(lane) == 0 {
			return true
		}
		batch, v := in.admit(lane)
		if len(batch) == 0 {
			if v.wait && time.Since(lane[0].arrived) < directoryWait && !in.fuller(2) {
				_ = pause.For(in.ctx, retryPause)
			} else {
				in.finish(lane[:1], v)
			}
			continue
		}
		n := in.receive(batch)
		in.finish(batch[:n], verdict{})
		switch {
		case n > 0:
			failing = time.Time{}
		case failing.IsZero():
			failing = time.Now()
		case time.Since(failing) > receiveWait:
			return false
		default:
			_ = pause.For(in.ctx, retryPause)
		}
	}
	return false
}

// admit returns the stanzas at the head of a lane that may pass, or else the verdict on the first.
func (in *inbound) admit(lane []*incoming) ([]*incoming, verdict) {
	lane = lane[:min(len(lane), maxBatch)]
	checked := in.f.r.State().Index() // read before the checks, so that the logs refuse a stanza if a release has followed them
	for i, it := range lane {
		it.id.Checked = checked
		v := in.f.checkStanza(in.peer, it.p, it.queued)
		if v.outcome == accepted {
			v = in.f.checkBinding(in.peer, it.p, it.accounts)
		}
		if v.outcome == deferred && it.queued {
			v = cmp.Or(in.f.checkDeleted(in.peer, it.p, it.accounts), v)
		}
		if v.outcome == accepted && it.queued {
			v = in.f.checkAccount(in.peer, it.p)
		}
		if v.outcome == accepted && it.queued && in.overtakes(it) {
			v = verdict{outcome: deferred, reason: "an earlier message was deferred"}
		}
		if v.outcome != accepted {
			return lane[:i], v
		}
	}
	return lane, verdict{}
}

// overtakes reports whether a stanza was sent before its sender learned that an earlier one was deferred.
func (in *inbound) overtakes(it *incoming) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return it.deferrals < in.deferredAt[it.pair()]
}

// receive hands stanzas to the router and returns how many it has handled for good.
func (in *inbound) receive(batch []*incoming) int {
	ps, ids, again := make([]*stanza.Packet, len(batch)), make([]router.Transfer, len(batch)), false
	for i, it := range batch {
		ps[i], ids[i], again = it.p, it.id, again || it.again
	}
	ctx, cancel := context.WithTimeout(in.ctx, receiveWait)
	defer cancel()
	n, err := in.f.queue.ReceiveOnce(ctx, ps, ids, again)
	if err != nil {
		batch[n].again = true
		in.f.r.Logger().Debug("peer_stanza_delayed", "from", ps[n].From, "error", err)
	}
	return n
}

// finish acknowledges the stanzas at the head of a lane.
func (in *inbound) finish(done []*incoming, v verdict) {
	if len(done) == 0 {
		return
	}
	if v.outcome == accepted {
		in.f.count.received.Add(int64(len(done)))
	} else {
		in.f.count.refused.Add(1)
		in.f.r.Logger().Debug("peer_stanza_rejected", "from", done[0].p.From, "to", done[0].p.To, "reason", v.reason)
	}
	sender := done[0].p.From.Bare()
	in.mu.Lock()
	defer in.mu.Unlock() // deferrals are counted in the order of their acknowledgements
	for _, it := range done {
		in.count, in.bytes = in.count-1, in.bytes-it.size
		if v.outcome == deferred {
			in.noteDeferral(it)
		}
		in.ack(it.seq, v.outcome, v.reason)
	}
	clear(done)
	in.lanes[sender] = in.lanes[sender][len(done):]
	select {
	case in.freed <- struct{}{}:
	default:
	}
}

// noteDeferral holds back the stanzas that are on their way behind a deferred one. The caller holds mu.
func (in *inbound) noteDeferral(it *incoming) {
	if in.deferrals++; it.queued {
		in.deferredAt[it.pair()] = in.deferrals
	}
	if len(in.deferredAt) > maxDeferred {
		in.cancel()
	}
}

func (in *inbound) ack(seq uint64, outcome byte, reason string) {
	var room [binary.MaxVarintLen64 + 1]byte
	in.stream.write(frameAck, append(binary.AppendUvarint(room[:0], seq), outcome), []byte(reason))
}

// verdict says whether a stanza may pass. The zero value accepts it.
type verdict struct {
	outcome byte
	reason  string
	wait    bool // the directory may be about to change it
}

// checkSender decides whether a peer may speak for a JID.
func (f *Feature) checkSender(peerID string, from jid.JID) verdict {
	if f.Owns(peerID, from) {
		return verdict{}
	}
	foreign := verdict{outcome: refused, reason: from.Bare().String() + " does not belong to the sending cluster; it may be a duplicate user"}
	peer, _ := f.mesh.PeerByID(peerID)
	if from.Local == "" || !slices.Contains(peer.Domains, from.Domain) {
		return foreign
	}
	if _, routed := f.mesh.HomeOf(from.Bare()); routed || f.r.IsUser(from.Bare()) {
		foreign.wait = true // the user may have just moved
		return foreign
	}
	return verdict{outcome: deferred, reason: from.Bare().String() + " is not in its directory yet", wait: true}
}

// checkRecipient decides whether this cluster takes a stanza for a JID. A queued one for a user who has left is
// deferred: the sender routes it again, or bounces it, when its directory has caught up.
func (f *Feature) checkRecipient(to jid.JID, queued bool) verdict {
	switch at := f.r.Resolve(to); {
	case at.Class == router.ServiceJID, at.Class == router.LocalJID && (!queued || to.Local == "" || f.r.IsUser(to.Bare())):
		return verdict{}
	case f.r.IsLocalDomain(to.Domain):
		return verdict{outcome: deferred, reason: "it has no user " + to.Bare().String()}
	}
	return verdict{outcome: refused, reason: "it does not serve " + to.Domain + " and does not relay"}
}
