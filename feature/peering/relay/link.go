package relay

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"muster/feature/peering"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/router"
	"muster/router/stanza"
	"muster/router/wire"
)

const (
	// downAfter is how long a link may be without a stream before the peer's users are shown as unavailable.
	// It covers the failure of one node of the peer.
	downAfter   = 15 * time.Second
	dialTimeout = 10 * time.Second
	firstRedial = 250 * time.Millisecond // doubles up to lastRedial
	lastRedial  = 4 * time.Second
	stallLimit  = 45 * time.Second // without an acknowledgement, after which a peer that answers pings is down too

	withdrawEvery = 30 * time.Second

	// Bounds of the unacknowledged stanzas of a link, beyond which transient ones are refused. The outbound queue's
	// window bounds the others.
	maxPending      = 50_000
	maxPendingBytes = 16 << 20
)

// link is this node's outbound side of a peer. It outlives its streams.
type link struct {
	f        *Feature
	id, name string
	ctx      context.Context // ends when the peer is removed or the router stops
	remove   context.CancelFunc
	poked    chan struct{}

	mu        sync.Mutex
	stream    *stream     // nil: not connected
	down      bool        // nothing is accepted
	pending   []*outgoing // in order; nil where acknowledged
	first     uint64      // sequence number of pending[0]
	bytes     int
	progress  time.Time // of the last acknowledgement, or when pending ceased to be empty
	deferrals uint64    // handled on this stream
	dropped   bool      // a transient stanza was refused, so presence must be resynchronized
	withdrawn time.Time // the peer's users were last shown as unavailable; zero on a new stream
	rooms     []string
}

// outgoing is a stanza that the peer has not acknowledged.
type outgoing struct {
	header
	accounts accounts
	xml      []byte
	done     func(error)
}

func newLink(f *Feature, p peering.Peer) *link {
	l := &link{f: f, id: p.ID, name: p.Name, poked: make(chan struct{}, 1)}
	l.ctx, l.remove = context.WithCancel(f.ctx)
	return l
}

// poke ends the pause before the next connection attempt.
func (l *link) poke() {
	select {
	case l.poked <- struct{}{}:
	default:
	}
}

func (l *link) unreachable() error {
	return fault.New(fault.Unavailable, "relay.send", l.name, "the peer cluster "+l.name+" is unreachable")
}

// send transmits a stanza. id is zero for a transient one, and number is that of a room's persisted message.
// Without a stream a queued stanza fails at once, and a transient one waits until the link is down.
func (l *link) send(p *stanza.Packet, id router.Transfer, number uint64, done func(error)) {
	o := &outgoing{id: id, queued: id.Time != 0, accounts: l.f.accountsOf(l.id, p, id), xml: p.AppendTo(make([]byte, 0, p.Size())), done: done}
	switch {
	case o.queued || p.Kind != stanza.KindMessage:
	case number != 0:
		o.id.ID = number
	default:
		o.id = router.Transfer{Time: time.Now().UnixNano(), ID: rand.Uint64()}
	}
	if err := l.add(o, p.To.Bare()); err != nil {
		done(err)
	}
}

func (l *link) add(o *outgoing, to jid.JID) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.down || o.queued && l.stream == nil:
		return l.unreachable()
	case o.queued && l.f.queue.Stalled(to): // its header could count a deferral that the queue had not seen when it sent the stanza
		return fault.New(fault.Unavailable, "relay.send", l.name, "an earlier message to "+to.String()+" was deferred; this one stays queued behind it to keep the order")
	case !o.queued && (len(l.pending) >= maxPending || l.bytes >= maxPendingBytes):
		l.dropped = true
		return fault.New(fault.Overloaded, "relay.send", l.name, "the link to the peer cluster "+l.name+" is congested; try again later")
	}
	if len(l.pending) == 0 {
		l.progress = time.Now()
	}
	o.seq = l.first + uint64(len(l.pending))
	l.pending, l.bytes = append(l.pending, o), l.bytes+len(o.xml)
	l.transmit(o)
	return nil
}

// transmit writes a stanza if there is a stream. The caller holds mu.
func (l *link) transmit(o *outgoing) {
	if l.stream == nil {
		return
	}
	var room [40]byte
	o.deferrals = l.deferrals
	l.stream.write(frameAccounts, o.accounts.appendTo(room[:0]))
	l.stream.write(frameStanza, o.appendTo(room[:0]), o.xml)
	o.again = true
}

// write sends a frame if there is a stream. A new stream makes up for all that are lost.
func (l *link) write(kind byte, body []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stream != nil {
		l.stream.write(kind, body)
	}
}

// take removes a pending stanza; nil if there is none of that number. The caller holds mu.
func (l *link) take(seq uint64) *outgoing {
	i := seq - l.first
	if i >= uint64(len(l.pending)) || l.pending[i] == nil {
		return nil
	}
	o := l.pending[i]
	l.pending[i], l.bytes = nil, l.bytes-len(o.xml)
	for len(l.pending) > 0 && l.pending[0] == nil {
		l.pending, l.first = l.pending[1:], l.first+1
	}
	return o
}

// state returns whether there is a stream, and how many stanzas await acknowledgement.
func (l *link) state() (connected bool, pending int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stream != nil, len(l.pending)
}

func (l *link) isDown() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.down
}

func (l *link) roomDomains() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down {
		return nil
	}
	return l.rooms
}

// run keeps a stream open until the peer is removed or the router stops.
func (l *link) run() {
	var checks sync.WaitGroup
	checks.Go(func() { l.f.maintain(l) })
	lost, failures := time.Now(), 0
	for l.ctx.Err() == nil {
		if s := l.dial(); s != nil {
			stalled := l.carry(s)
			if lost, failures = time.Now(), 0; stalled {
				lost = lost.Add(-downAfter)
			}
		}
		if _, known := l.f.mesh.PeerByID(l.id); !known {
			break
		}
		if time.Since(lost) >= downAfter {
			l.fail()
		}
		failures++
		wait := time.NewTimer(pause.Backoff{First: firstRedial, Max: lastRedial}.Delay(failures))
		select {
		case <-wait.C:
		case <-l.poked:
		case <-l.ctx.Done():
		}
		wait.Stop()
	}
	l.remove()
	checks.Wait()
	l.fail()
	l.f.mu.Lock()
	delete(l.f.links, l.id)
	l.f.mu.Unlock()
	if l.f.ctx.Err() == nil {
		l.f.followPeers() // it may have been added again
	}
}

// dial returns a stream that the peer has greeted; nil on failure, which the peer's status reports.
func (l *link) dial() *stream {
	ctx, cancel := context.WithTimeout(l.ctx, dialTimeout)
	defer cancel()
	conn, err := l.f.mesh.Dial(ctx, l.id, protocol)
	if err != nil {
		return nil
	}
	s := newStream(conn)
	defer context.AfterFunc(l.ctx, s.close)()
	kind, body, err := s.read()
	if err != nil || kind != frameHello {
		s.close()
		return nil
	}
	l.greeted(body)
	return s
}

func (l *link) greeted(body []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rooms = strings.Fields(string(body))
}

// carry uses a stream until it breaks, and reports whether the peer had ceased to acknowledge.
func (l *link) carry(s *stream) (stalled bool) {
	l.mu.Lock()
	l.stream, l.down, l.deferrals, l.progress, l.withdrawn = s, false, 0, time.Now(), time.Time{}
	for _, o := range l.pending {
		if o != nil {
			l.transmit(o)
		}
	}
	l.mu.Unlock()
	var writer sync.WaitGroup
	writer.Go(func() { s.flush(l.ctx.Done(), l.healthy) })
	defer context.AfterFunc(l.ctx, s.close)()
	l.f.spawn(func() { l.f.connected(l) })
	err := l.readAll(s)
	s.close()
	writer.Wait()
	l.f.r.Logger().Debug("peer_stream_closed", "peer", l.name, "error", err)
	stalled = l.stalled()
	l.abandon(false)
	return stalled
}

func (l *link) stalled() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.pending) > 0 && time.Since(l.progress) > stallLimit
}

// healthy runs with each ping. It starts the resynchronization that is due after congestion.
func (l *link) healthy() bool {
	l.mu.Lock()
	recovered := l.dropped && len(l.pending) < resyncBacklog
	l.dropped = l.dropped && !recovered
	l.mu.Unlock()
	if recovered {
		l.f.spawn(func() { l.f.resyncBoth(l) })
	}
	return !l.stalled()
}

func (l *link) readAll(s *stream) error {
	for {
		kind, body, err := s.read()
		switch {
		case err != nil:
		case kind == frameAck:
			err = l.acknowledged(body)
		case kind == frameHello:
			l.greeted(body)
		case kind == frameMute:
			l.f.spawn(l.withdraw)
		case kind == frameView:
			err = l.f.takeView(l.id, body)
		}
		if err != nil {
			return err
		}
	}
}

func (l *link) acknowledged(body []byte) error {
	r := wire.Reader{B: body}
	seq, outcome := r.Uvarint(), r.Byte()
	l.mu.Lock()
	o := l.take(seq)
	l.progress = time.Now()
	l.mu.Unlock()
	if r.Bad || o == nil {
		return errMalformed
	}
	if outcome == accepted {
		l.f.count.sent.Add(1)
		o.done(nil)
		return nil
	}
	text := "the peer cluster " + l.name + " rejected the stanza: " + strings.ToValidUTF8(string(r.B), "")
	if outcome != deferred {
		code := fault.NotAcceptable
		if outcome == recipientDeleted { // as if the peer's journal had arrived first
			code = fault.NotFound
		}
		o.done(fault.New(code, "relay.send", l.name, text))
		return nil
	}
	o.done(fault.New(fault.Unavailable, "relay.send", l.name, text))
	l.mu.Lock()
	l.deferrals++ // only now: the queue has stopped sending behind the deferred stanza
	l.mu.Unlock()
	return nil
}

// abandon drops the stream and fails the queued stanzas, which their queues send again in order. With all, the link is
// down and the transient ones fail too.
func (l *link) abandon(all bool) {
	var failed []*outgoing
	l.mu.Lock()
	l.stream, l.down = nil, l.down || all
	for _, o := range l.pending {
		if o != nil && (all || o.queued) {
			failed = append(failed, o)
		}
	}
	for _, o := range failed {
		l.take(o.seq)
	}
	l.mu.Unlock()
	if l.f.ctx.Err() != nil {
		return // the stores may be closed; another node sends what is queued
	}
	for _, o := range failed {
		o.done(l.unreachable())
	}
}

// fail shows the peer's users and rooms as gone. It is repeated while the link is down, for the actors that move here.
func (l *link) fail() {
	l.abandon(true)
	if l.f.ctx.Err() != nil {
		return
	}
	l.withdraw()
	l.f.blankViews(l.id)
	if l.ctx.Err() != nil { // removed: its JIDs are no longer routed
		l.f.rooms.ProbePeers()
	}
}

// withdraw scans all rooms and subjects of this node, so it is rate-limited while the failure lasts.
func (l *link) withdraw() {
	l.mu.Lock()
	due := time.Since(l.withdrawn) >= withdrawEvery || l.ctx.Err() != nil
	if due {
		l.withdrawn = time.Now()
	}
	l.mu.Unlock()
	if !due {
		return
	}
	lost := func(j jid.JID) bool { return l.f.Owns(l.id, j) }
	l.f.rooms.Evict(lost)
	l.f.withdrawAll(lost)
}
