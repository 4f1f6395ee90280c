// Package link provides one reliable, ordered channel of frames between this node and each other node. A channel
// survives the loss of its connection. Package router is the only user.
//
// Invariants:
//   - Between two resets of a channel, every frame is delivered exactly once and in order, however often the connection
//     breaks. The sender buffers frames until they are acknowledged, and both sides compare counters when they connect.
//   - If the counters cannot be reconciled, because the peer restarted or a queue overflowed, both sides reset the
//     channel, and the sender's Handler gets the unacknowledged frames back.
//   - The node with the lower ID dials.
//   - Queues are bounded in frames and bytes.
package link

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/binary"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/fault"
	"muster/internal/process/pause"
)

// Timing of a link.
const (
	Heartbeat    = 3 * pause.Grid  // interval between pings
	SilentAfter  = 3 * time.Second // a connection that receives nothing for this long is closed
	writeTimeout = 3 * time.Second // a write that blocks this long closes the connection, because the peer has stopped reading
	helloTimeout = 5 * time.Second // maximum wait for the peer's handshake message
	dialTimeout  = 2 * time.Second
	firstBackoff = 50 * time.Millisecond // delay after the first failed dial; doubles with each further failure
	maxBackoff   = time.Second
)

// Send queue limits. Above the soft limits only urgent frames are accepted; above the hard limits the channel is reset.
const (
	softFrames    = 8192
	softBytes     = 8 << 20
	hardFrames    = 1 << 17
	hardBytes     = 64 << 20
	lowWaterBytes = 1 << 20 // Stream.Wait blocks while the queue holds more than this many bytes
	ackEvery      = 64      // an ack is sent after this many received frames, or else with the next heartbeat
	batchBytes    = 64 << 10
)

// Frame is a data frame, which the link delivers reliably and in order.
type Frame struct {
	Kind    byte
	Payload []byte // never changed once sent
}

// Handler receives the frames and events of the links. For one peer, its methods are called one at a time, in event
// order. They must not block and must not call Reset.
type Handler interface {
	// Incarnation returns a number that identifies this server process. It changes when the node restarts.
	Incarnation() uint64
	// Hello returns the data to send to a peer in the handshake, at most 4 KiB.
	Hello(peer uint32) []byte
	// Admit decides whether a peer may connect. The second argument identifies the peer's server process and changes
	// when the peer restarts.
	Admit(peer uint32, incarnation uint64) bool
	// Up reports that a connection to the peer is established, and passes on the peer's handshake data. The boolean is
	// true for a new channel, on which no frames have been exchanged yet.
	Up(peer uint32, extra []byte, fresh bool)
	// Frame delivers the next frame. payload is valid only during the call.
	Frame(peer uint32, kind byte, payload []byte)
	// Lost reports that the channel was reset, and passes back the frames that the peer may not have received.
	Lost(peer uint32, unacknowledged []Frame)
}

// Link is the channel to one peer.
type Link struct {
	m    *Manager
	peer uint32

	calls sync.Mutex // serializes calls to the Handler with each other and with channel resets

	mu         sync.Mutex
	drained    *sync.Cond // signaled when the queue shrinks or the channel is reset or closed; uses l.mu
	generation uint64
	queue      []Frame // frames that the peer has not acknowledged; the first has number base+1
	bytes      int     // total payload size of the queued frames
	base       uint64  // number of frames that the peer has acknowledged
	sent       uint64  // number of the last frame written to the current connection
	received   uint64
	acked      uint64 // number of received frames that have been acknowledged to the peer
	mine       uint64 // random ID that this node chose for the channel; changes on each reset, so that the peer detects the reset
	theirs     uint64 // random ID that the peer chose for the channel; 0 until the first handshake
	overflow   bool
	gathering  bool     // a timer is set to wake the writer for delayed frames
	conn       net.Conn // the current connection, or nil
	newest     *turn    // the latest connection, which may still wait for its predecessor; nil before the first
	connected  bool     // the handshake succeeded
	since      time.Time
	rtt        time.Duration
	resets     uint64

	lastReceived atomic.Int64 // when the last frame arrived, on the manager's clock
	wake         chan struct{}
	redial       chan struct{} // ends the wait before the next dial
	done         chan struct{} // closed when the peer is removed
}

func newLink(m *Manager, peer uint32) *Link {
	l := &Link{m: m, peer: peer, mine: identity(), since: time.Now(), wake: make(chan struct{}, 1), redial: make(chan struct{}, 1), done: make(chan struct{})}
	l.drained = sync.NewCond(&l.mu)
	l.lastReceived.Store(m.now())
	return l
}

// identity returns a random number that is not 0.
func identity() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:]) | 1
}

// A delayed frame waits this long for others, unless that many frames are unsent.
const (
	gatherFor    = 2 * time.Millisecond
	gatherFrames = 64
)

// send queues a frame.
func (l *Link) send(f Frame, urgent, delayed bool) error {
	if len(f.Payload)+1 > MaxFrame {
		return fault.New(fault.TooLarge, "link.send", "", "the frame is too large for the link between the cluster nodes and was not sent")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !urgent && (len(l.queue) >= softFrames || l.bytes >= softBytes) {
		return fault.New(fault.Overloaded, "link.send", "", "the link to the other node is congested; try again")
	}
	if len(l.queue) >= hardFrames || l.bytes >= hardBytes {
		l.overflow = true // request a channel reset; the writer goroutine performs it, or the next connection if there is none now
		l.poke()
		return fault.New(fault.Overloaded, "link.send", "", "the link to the other node is congested; try again")
	}
	l.queue = append(l.queue, f)
	l.bytes += len(f.Payload)
	switch {
	case !l.connected:
	case !delayed || l.base+uint64(len(l.queue)) >= l.sent+gatherFrames:
		l.poke()
	case !l.gathering:
		l.gathering = true
		time.AfterFunc(gatherFor, l.endGathering)
	}
	return nil
}

func (l *Link) endGathering() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gathering = false
	l.poke()
}

func (l *Link) poke() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// acknowledge removes delivered frames from the send queue. The argument is the total number of frames that the peer
// has received. It is an error if the peer reports more frames than were ever queued.
func (l *Link) acknowledge(received uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if received < l.base {
		return nil
	}
	n := received - l.base
	if n > uint64(len(l.queue)) {
		return malformed("more frames acknowledged than sent")
	}
	for i := range l.queue[:n] {
		l.bytes -= len(l.queue[i].Payload)
		l.queue[i] = Frame{}
	}
	if l.queue = l.queue[n:]; len(l.queue) == 0 {
		l.queue = nil
	}
	l.base = received
	l.sent = max(l.sent, received)
	l.drained.Broadcast()
	return nil
}

// reset empties the send queue, closes the connection and restarts frame numbering. Frames that the peer has not
// acknowledged are passed to Handler.Lost.
func (l *Link) reset() {
	l.calls.Lock()
	defer l.calls.Unlock()
	l.mu.Lock()
	lost := l.queue
	l.generation++
	l.resets++
	l.queue, l.bytes, l.overflow = nil, 0, false
	l.base, l.sent, l.received, l.acked = 0, 0, 0, 0
	l.mine, l.theirs = identity(), 0
	if l.conn != nil {
		_ = l.conn.Close()
	}
	l.connected = false
	l.drained.Broadcast()
	l.mu.Unlock()
	l.m.handler.Lost(l.peer, lost)
}

// dialLoop maintains the connection to a peer with a higher ID, redialing with backoff.
func (l *Link) dialLoop() {
	backoff := pause.Backoff{First: firstBackoff, Max: maxBackoff}
	delay := firstBackoff
	for !l.ended() {
		ctx, cancel := context.WithTimeout(l.m.ctx, l.m.Patient(dialTimeout))
		conn, err := l.m.mesh.Dial(ctx, l.peer)
		cancel()
		if err == nil {
			started := time.Now()
			err = l.use(l.enqueue(conn))
			if time.Since(started) > maxBackoff || fault.Is(err, fault.Stale) {
				delay = firstBackoff
			}
		}
		l.m.logger.Debug("link_down", "peer", l.peer, "error", err)
		select {
		case <-time.After(delay):
		case <-l.redial:
			delay = firstBackoff / 8 // the peer accepts links a moment after its start is committed
		case <-l.done:
		case <-l.m.ctx.Done():
		}
		delay = backoff.Next(delay)
	}
}

func (l *Link) ended() bool {
	select {
	case <-l.done:
		return true
	case <-l.m.ctx.Done():
		return true
	default:
		return false
	}
}

// turn is a connection's place in the order in which a link serves them, one at a time.
type turn struct {
	conn  net.Conn
	ended chan struct{}
}

// enqueue makes conn the latest connection. It is called in the order in which connections arrive, and its results are
// passed to use. previous is nil for the first connection.
func (l *Link) enqueue(conn net.Conn) (previous, next *turn) {
	l.mu.Lock()
	defer l.mu.Unlock()

	previous = l.newest
	l.newest = &turn{conn, make(chan struct{})}
	return previous, l.newest
}

// use exchanges frames with the peer over a new connection until that connection breaks. It first ends the previous
// connection, which the peer has abandoned.
func (l *Link) use(previous, next *turn) error {
	conn := next.conn
	defer close(next.ended)
	defer conn.Close()

	if previous != nil {
		_ = previous.conn.Close()
		<-previous.ended
	}

	l.mu.Lock()
	l.conn = conn
	overflow := l.overflow
	l.mu.Unlock()
	if l.ended() {
		return fault.New(fault.Gone, "link.use", "", "")
	}
	if overflow {
		l.reset()
		return fault.New(fault.Stale, "link.use", "", "the send queue of the link between the nodes overflowed, so the link is reset; check the network and the other node's load")
	}
	c := &connection{l: l, conn: conn, r: bufio.NewReaderSize(conn, bufferSize), closed: make(chan struct{}), greeted: make(chan struct{}), ready: make(chan struct{})}
	err := c.run()
	l.mu.Lock()
	if l.conn == conn {
		l.conn = nil
	}
	if l.connected {
		l.connected, l.since = false, time.Now()
	}
	l.mu.Unlock()
	return err
}
