package ldap

import (
	"bufio"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// The LDAP library builds a tree for each entry and passes it through three goroutines, and a server's packet for each
// entry wakes the process. For a listing of all users, that is most of a node's idle CPU time.

const (
	readBuffer = 64 << 10              // bytes
	burstBytes = 256 << 10             // more than most pages have
	burstPause = 10 * time.Millisecond // in which a server sends about one page
)

// burstConn is a TCP connection that can wait for more data before it reads.
type burstConn struct {
	net.Conn
	in     *bufio.Reader
	pauses atomic.Bool
	full   bool // the last read filled the buffer, so more is waiting
}

func newBurstConn(c net.Conn) *burstConn {
	return &burstConn{Conn: c, in: bufio.NewReaderSize(c, readBuffer)}
}

// Read implements net.Conn.
func (c *burstConn) Read(p []byte) (int, error) {
	if c.in.Buffered() > 0 {
		return c.in.Read(p)
	}
	if c.pauses.Load() && !c.full {
		if err := c.pause(); err != nil {
			return 0, err
		}
	}

	n, err := c.in.Read(p)
	c.full = n+c.in.Buffered() >= readBuffer
	return n, err
}

func (c *burstConn) pause() error {
	refusal := setLowWater(c.Conn, burstBytes)
	time.Sleep(burstPause)
	if refusal != nil {
		return nil // the pause only saves less
	}
	return setLowWater(c.Conn, 1)
}

// entryTap is the connection that the LDAP library reads. It can take the entries of a search out of the stream.
type entryTap struct {
	net.Conn
	below *burstConn

	message []byte // the last one that was read
	unread  []byte // what the library has yet to read of it

	mu        sync.Mutex
	capturing bool
	inBursts  bool
	captured  []byte // SearchResultEntry elements
	request   int    // the highest message ID of a response
}

// capture returns the entries that arrive while search runs, which the library does not see. It overwrites buffer.
// inBursts saves CPU time, but delays the result.
func (t *entryTap) capture(buffer []byte, inBursts bool, search func()) []byte {
	t.mu.Lock()
	t.capturing, t.inBursts, t.captured = true, inBursts, buffer[:0]
	t.mu.Unlock()

	search()

	t.mu.Lock()
	defer t.mu.Unlock()
	buffer = t.captured
	t.capturing, t.captured = false, nil
	return buffer
}

// Read implements net.Conn.
func (t *entryTap) Read(p []byte) (int, error) {
	for len(t.unread) == 0 {
		if err := t.readMessage(); err != nil {
			return 0, err
		}
		if !t.take(t.message) {
			t.unread = t.message
		}
	}

	n := copy(p, t.unread)
	t.unread = t.unread[n:]
	return n, nil
}

func (t *entryTap) readMessage() error {
	if cap(t.message) > readBuffer {
		t.message, t.unread = nil, nil
	}
	t.message = t.message[:0]

	if err := t.readTo(2); err != nil {
		return err
	}
	if err := t.readTo(headerSize(t.message)); err != nil {
		return err
	}
	size, ok := contentSize(t.message)
	if !ok {
		return errMalformed
	}
	return t.readTo(len(t.message) + size)
}

// readTo extends the message to a size.
func (t *entryTap) readTo(size int) error {
	had := len(t.message)
	t.message = slices.Grow(t.message, size-had)[:size]
	_, err := io.ReadFull(t.Conn, t.message[had:])
	return err
}

// take captures a message if it is an entry of the current search.
func (t *entryTap) take(message []byte) (taken bool) {
	content, _, _ := cutElement(message, tagSequence)
	id, operation, _ := cutElement(content, tagInteger)
	_, controls, isEntry := cutElement(operation, tagEntry)
	request := 0
	for _, b := range id {
		request = request<<8 | int(b)
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if request > t.request { // what came before was the late response to a request that timed out
		t.request, t.captured = request, t.captured[:0]
	}
	taken = t.capturing && isEntry && request == t.request
	if taken {
		t.captured = append(t.captured, operation[:len(operation)-len(controls)]...)
	}
	t.below.pauses.Store(taken && t.inBursts)
	return taken
}
