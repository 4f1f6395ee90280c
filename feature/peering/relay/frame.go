package relay

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/router"
	"muster/router/stanza"
	"muster/router/wire"
)

// A frame is its type, the length of its body as a varint, and the body. Unknown types are skipped.
const (
	framePing = 'P' // both directions, empty

	// From the node that dialed.
	frameStanza   = 'S' // a header and the stanza as XML
	frameAccounts = 'B' // the accounts of the next stanza
	frameResync   = 'R' // presence may have been lost: probe all contacts again
	frameAnnounce = 'N' // a bare JID that is routed to you from now on: exchange its presence again
	frameWatch    = 'W' // a subject and a watcher: send a view now and after each change
	frameUnwatch  = 'U'

	// From the node that accepted.
	frameHello = 'H' // the aliases of its MUC services; the first frame, repeated when they change
	frameAck   = 'A' // a stanza's sequence number, an outcome and its reason
	frameMute  = 'M' // with each ping while its own link to you is down: you get no presence from it
	frameView  = 'V' // a subject, a watcher and a composed.View as JSON
)

// The outcomes of a stanza.
const (
	accepted = iota // persisted, delivered, or answered with an error
	deferred        // the directories disagree; send it again later
	refused
	recipientDeleted
)

const (
	maxFrame   = stanza.MaxBinary // bytes of a body
	maxUnsent  = 64 << 20         // bytes that wait for a connection, above all that the windows allow; then it is closed
	keptBuffer = 256 << 10        // bytes of a buffer that is reused

	pingEvery    = 2 * time.Second
	silenceLimit = 8 * time.Second  // without a frame, after which a connection counts as broken
	writeTimeout = 30 * time.Second // for one write of at most keptBuffer bytes
)

// header precedes a stanza.
type header struct {
	seq       uint64
	deferrals uint64 // how many of this stream's deferrals the sender had handled when it sent the stanza
	id        router.Transfer
	queued    bool // it stays in the sender's outbound queue until it is acknowledged
	again     bool // it was sent on an earlier stream
}

const (
	flagQueued = 1 << iota
	flagAgain
)

func (h header) appendTo(b []byte) []byte {
	b = binary.AppendUvarint(binary.AppendUvarint(b, h.seq), h.deferrals)
	b = wire.AppendUint64(wire.AppendUint64(b, uint64(h.id.Time)), h.id.ID)
	var flags byte
	if h.queued {
		flags |= flagQueued
	}
	if h.again {
		flags |= flagAgain
	}
	return append(b, flags)
}

func parseHeader(body []byte) (h header, xml []byte, ok bool) {
	r := wire.Reader{B: body}
	h = header{seq: r.Uvarint(), deferrals: r.Uvarint(), id: router.Transfer{Time: int64(r.Uint64()), ID: r.Uint64()}}
	flags := r.Byte()
	h.queued, h.again = flags&flagQueued != 0, flags&flagAgain != 0
	return h, r.B, !r.Bad
}

var errMalformed = fault.New(fault.BadRequest, "relay.read", "", "the peer sent a malformed frame on the intercluster link; check that both clusters run supported releases")

// stream carries frames over a connection. Writing never blocks: what gathers during one write goes out with the next.
type stream struct {
	conn   net.Conn
	reader *bufio.Reader
	body   []byte
	idle   func() // runs in read before it waits for the connection
	wake   chan struct{}
	closed chan struct{}
	once   sync.Once

	mu     sync.Mutex
	unsent []byte
}

func newStream(conn net.Conn) *stream {
	s := &stream{conn: conn, idle: func() {}, wake: make(chan struct{}, 1), closed: make(chan struct{})}
	s.reader = bufio.NewReaderSize(timedReader{s}, 32<<10)
	return s
}

type timedReader struct{ *stream }

func (r timedReader) Read(b []byte) (int, error) {
	r.idle()
	_ = r.conn.SetReadDeadline(time.Now().Add(silenceLimit)) // else the read fails
	return r.conn.Read(b)
}

// read returns the next frame. Its body is valid until the next call.
func (s *stream) read() (kind byte, body []byte, err error) {
	if kind, err = s.reader.ReadByte(); err != nil {
		return 0, nil, err
	}
	size, err := binary.ReadUvarint(s.reader)
	switch {
	case err != nil:
		return 0, nil, err
	case size > maxFrame:
		return 0, nil, errMalformed
	case cap(s.body) < int(size) || cap(s.body) > keptBuffer:
		s.body = make([]byte, size, max(size, 4096))
	}
	_, err = io.ReadFull(s.reader, s.body[:size])
	return kind, s.body[:size], err
}

// write queues a frame whose body is the concatenation of parts.
func (s *stream) write(kind byte, parts ...[]byte) {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	s.mu.Lock()
	if len(s.unsent) <= maxUnsent { // else flush closes the stream
		s.unsent = binary.AppendUvarint(append(s.unsent, kind), uint64(size))
		for _, part := range parts {
			s.unsent = append(s.unsent, part...)
		}
	}
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// flush writes the queued frames and pings until the stream is closed, stop ends or healthy reports false.
func (s *stream) flush(stop <-chan struct{}, healthy func() bool) {
	defer s.close()
	tick := time.NewTicker(pingEvery)
	defer tick.Stop()
	var batch []byte
	for {
		select {
		case <-s.wake:
		case <-tick.C:
			if !healthy() {
				return
			}
			s.write(framePing)
		case <-s.closed:
			return
		case <-stop:
			return
		}
		s.mu.Lock()
		batch, s.unsent = s.unsent, batch[:0]
		s.mu.Unlock()
		if len(batch) > maxUnsent || !s.send(batch) {
			return
		}
		if cap(batch) > keptBuffer {
			batch = nil
		}
	}
}

func (s *stream) send(b []byte) bool {
	for len(b) > 0 {
		_ = s.conn.SetWriteDeadline(time.Now().Add(writeTimeout)) // else the write fails
		n, err := s.conn.Write(b[:min(len(b), keptBuffer)])
		if err != nil {
			return false
		}
		b = b[n:]
	}
	return true
}

func (s *stream) close() {
	s.once.Do(func() {
		close(s.closed)
		_ = s.conn.SetDeadline(time.Now()) // a TLS close must not wait for a silent peer
		_ = s.conn.Close()
	})
}
