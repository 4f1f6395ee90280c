package link

import (
	"bufio"
	"encoding/binary"
	"net"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/process/pause"
)

// connection is one network connection to the peer. The goroutine that calls run() reads from it, and a second
// goroutine writes.
type connection struct {
	l          *Link
	conn       net.Conn
	r          *bufio.Reader
	generation uint64
	mine       uint64 // this node's random channel ID (Link.mine), as sent in this connection's handshake
	closed     chan struct{}
	greeted    chan struct{} // closed when our hello has been sent or has failed
	ready      chan struct{} // closed when the handshake has succeeded
	pong       struct {
		sync.Mutex
		clock uint64 // timestamp from the peer's last ping, to be echoed in a pong; 0 if no pong is due
	}
}

func (c *connection) run() error {
	first := c.l.hello()
	c.mine = first.mine
	var writer sync.WaitGroup
	writer.Go(func() { c.write(first) })
	err := c.read()
	_ = c.conn.Close()
	close(c.closed)
	writer.Wait()
	return err
}

// hello returns the handshake message with the channel's current ID and frame counters.
func (l *Link) hello() *hello {
	l.calls.Lock() // pause frame delivery, so that Handler.Hello's data and the frame counters describe the same moment
	defer l.calls.Unlock()
	extra := l.m.handler.Hello(l.peer)
	l.mu.Lock()
	defer l.mu.Unlock()
	return &hello{node: l.m.self, incarnation: l.m.handler.Incarnation(), mine: l.mine, theirs: l.theirs, base: l.base, received: l.received, extra: extra}
}

func (c *connection) read() error {
	var buf []byte
	_ = c.conn.SetReadDeadline(time.Now().Add(c.l.m.Patient(helloTimeout)))
	kind, payload, err := readFrame(c.r, &buf)
	if err != nil {
		return err
	}
	if kind != kindHello {
		return malformed("a link must open with a hello")
	}
	h, err := parseHello(payload)
	if err != nil {
		return err
	}
	<-c.greeted // Send our handshake first, because the check below may disconnect. Without it, the peer would keep retrying with the same mismatched state.
	if err := c.reconcile(h); err != nil {
		return err
	}
	_ = c.conn.SetReadDeadline(time.Time{}) // from here on, the writer goroutine detects a silent peer
	close(c.ready)
	for {
		kind, payload, err := readFrame(c.r, &buf)
		if err != nil {
			return err
		}
		c.l.lastReceived.Store(c.l.m.now())
		if kind >= FirstKind {
			err = c.deliver(kind, payload)
		} else {
			err = c.control(kind, payload)
		}
		if err != nil {
			return err
		}
	}
}

// reconcile compares the channel IDs and frame counters in the peer's handshake with this node's own. If they are
// consistent, delivery continues where it stopped. Otherwise the channel is reset. Both nodes apply the same rule, so
// they reach the same decision.
func (c *connection) reconcile(h *hello) error {
	l := c.l
	if h.node != l.peer {
		return fault.New(fault.Forbidden, "link.hello", "", "the wrong cluster node answered at a node's address, so the connection was closed; check cluster.advertise in each node's musterd.yaml")
	}
	if !l.m.handler.Admit(h.node, h.incarnation) {
		return fault.New(fault.Stale, "link.hello", "", "the connection to another cluster node was refused, because that node is marked as down or is no longer a member; check it with muster node list")
	}
	l.calls.Lock()
	l.mu.Lock()
	fits := l.mine == c.mine && (h.theirs == l.mine || h.theirs == 0 && l.base == 0) && l.base <= h.received &&
		(l.theirs == h.mine || l.theirs == 0 && h.base == 0) && h.base <= l.received &&
		h.received <= l.base+uint64(len(l.queue))
	if !fits {
		untouched := l.theirs == 0 && l.base == 0 // this node has completed no handshake on the channel yet, so there is nothing to reset
		l.mu.Unlock()
		l.calls.Unlock()
		if !untouched {
			l.reset()
		}
		return fault.New(fault.Stale, "link.hello", "", "the connection between two cluster nodes cannot be resumed, for example after a restart; they reconnect automatically")
	}
	defer l.calls.Unlock()
	fresh := l.theirs == 0
	l.theirs, l.connected, l.since = h.mine, true, time.Now()
	c.generation = l.generation
	l.mu.Unlock()
	if err := l.acknowledge(h.received); err != nil {
		return err
	}
	l.mu.Lock()
	l.sent, l.acked = l.base, l.received
	l.mu.Unlock()
	l.lastReceived.Store(l.m.now())
	l.m.handler.Up(l.peer, h.extra, fresh)
	return nil
}

// deliver passes a received data frame to the handler.
func (c *connection) deliver(kind byte, payload []byte) error {
	l := c.l
	l.calls.Lock()
	defer l.calls.Unlock()
	l.mu.Lock()
	if l.generation != c.generation {
		l.mu.Unlock()
		return fault.New(fault.Stale, "link.read", "", "the link between the nodes was reset; they reconnect automatically")
	}
	l.received++
	ack := l.received-l.acked >= ackEvery
	l.mu.Unlock()
	l.m.counters.received.Add(1)
	l.m.handler.Frame(l.peer, kind, payload)
	if ack {
		l.poke()
	}
	return nil
}

func (c *connection) control(kind byte, payload []byte) error {
	if kind != kindAck && kind != kindPing && kind != kindPong {
		return malformed("unknown frame")
	}
	clock, received, err := parseCounts(kind, payload)
	if err != nil {
		return err
	}
	switch kind {
	case kindPing:
		c.pong.Lock()
		c.pong.clock = clock
		c.pong.Unlock()
		c.l.poke()
	case kindPong:
		c.l.mu.Lock()
		if rtt := time.Duration(c.l.m.now() - int64(clock)); rtt >= 0 && rtt < time.Minute {
			c.l.rtt = rtt
		}
		c.l.mu.Unlock()
	}
	return c.l.acknowledge(received)
}

// write is the connection's writer goroutine. It sends the handshake message first. It then sends queued frames,
// acknowledgements and pings until the connection closes.
func (c *connection) write(first *hello) {
	defer c.conn.Close()
	w := bufio.NewWriterSize(c.conn, bufferSize)
	err := c.emit(w, kindHello, appendHello(nil, first))
	if err == nil {
		err = c.flush(w)
	}
	close(c.greeted)
	if err != nil {
		return
	}
	select {
	case <-c.ready:
	case <-c.closed:
		return
	}
	tick := pause.Tick(Heartbeat)
	ping := true
	for {
		if c.writePending(w, ping) != nil {
			return
		}
		ping = false
		select {
		case <-c.l.wake:
		case <-tick:
			tick, ping = pause.Tick(Heartbeat), true
			if silent := c.l.m.now() - c.l.lastReceived.Load(); silent > int64(c.l.m.Patient(SilentAfter)) {
				return
			}
		case <-c.closed:
			return
		}
	}
}

// writePending writes the pending control frames and all queued frames, and flushes.
func (c *connection) writePending(w *bufio.Writer, ping bool) error {
	if err := c.writeControl(w, ping); err != nil {
		return err
	}
	for {
		batch, overflow := c.batch()
		if overflow {
			go c.l.reset()
			return fault.New(fault.Overloaded, "link.write", "", "the send queue of the link between the nodes overflowed, so the link is reset; check the network and the other node's load")
		}
		if len(batch) == 0 {
			return c.flush(w)
		}
		_ = c.conn.SetWriteDeadline(time.Now().Add(c.l.m.Patient(writeTimeout)))
		for _, f := range batch {
			if err := c.emit(w, f.Kind, f.Payload); err != nil {
				return err
			}
		}
		c.l.m.counters.sent.Add(uint64(len(batch)))
	}
}

// batch returns the next frames to write.
func (c *connection) batch() (batch []Frame, overflow bool) {
	l := c.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.generation != c.generation || l.overflow {
		return nil, l.overflow
	}
	rest := l.queue[l.sent-l.base:]
	n, size := 0, 0
	for n < len(rest) && size < batchBytes {
		size += len(rest[n].Payload)
		n++
	}
	l.sent += uint64(n)
	return append(batch, rest[:n]...), false // return a copy: an acknowledgement may clear these queue entries while the caller is still writing them
}

// writeControl writes a ping, a pong and an ack, each only if needed.
func (c *connection) writeControl(w *bufio.Writer, ping bool) error {
	c.pong.Lock()
	clock := c.pong.clock
	c.pong.clock = 0
	c.pong.Unlock()
	l := c.l
	l.mu.Lock()
	received, ack := l.received, l.received > l.acked
	l.acked = received
	l.mu.Unlock()
	counts := func(clock uint64) []byte {
		return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, clock), received)
	}
	var err error
	if ping {
		err, ack = c.emit(w, kindPing, counts(uint64(max(1, c.l.m.now())))), false
	}
	if clock != 0 && err == nil {
		err, ack = c.emit(w, kindPong, counts(clock)), false
	}
	if ack && err == nil {
		err = c.emit(w, kindAck, counts(0)[8:])
	}
	return err
}

func (c *connection) emit(w *bufio.Writer, kind byte, payload []byte) error {
	var head [5]byte
	if _, err := w.Write(appendFrameHeader(head[:0], kind, len(payload))); err != nil {
		return err
	}
	_, err := w.Write(payload)
	return err
}

func (c *connection) flush(w *bufio.Writer) error {
	if w.Buffered() == 0 {
		return nil
	}
	_ = c.conn.SetWriteDeadline(time.Now().Add(c.l.m.Patient(writeTimeout)))
	return w.Flush()
}
