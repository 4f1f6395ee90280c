package xmpp

import (
	"cmp"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"muster/internal/fault"
	"muster/internal/network/rawio"
)

// poller tells when a parked connection has something to read. It watches
// duplicates of nothing: the descriptors stay the runtime's, and closing one
// takes it out of the set.
type poller struct {
	workers *workers
	fd      int
	set     *os.File // the same, for which the runtime waits
	raw     syscall.RawConn
	wakeR   int // a pipe that ends the wait
	wakeW   int
	start   sync.Once // of loop: a server without TCP connections, as simulations have, needs none
	done    chan struct{}
	rounds  atomic.Int64 // waits that have ended

	mu      sync.RWMutex
	streams []*stream // by slot; a stale event wakes a wrong stream for nothing
	free    []int32
}

// pollBatch is how many connections one wait reports; the rest comes with the next.
const pollBatch = 256

func newPoller(w *workers) (*poller, error) {
	p := &poller{workers: w, done: make(chan struct{})}
	var err error
	if p.fd, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return nil, fault.Wrap(err, fault.Internal, "xmpp.poller", "")
	}
	if err = p.follow(); err != nil {
		return nil, fault.Wrap(err, fault.Internal, "xmpp.poller", "")
	}
	var ends [2]int
	if err := unix.Pipe2(ends[:], unix.O_CLOEXEC|unix.O_NONBLOCK); err != nil {
		p.set.Close()
		return nil, fault.Wrap(err, fault.Internal, "xmpp.poller", "")
	}
	p.wakeR, p.wakeW = ends[0], ends[1]
	ev := unix.EpollEvent{Events: unix.EPOLLIN, Fd: -1}
	if err := unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, p.wakeR, &ev); err != nil {
		p.closeFiles()
		return nil, fault.Wrap(err, fault.Internal, "xmpp.poller", "")
	}
	return p, nil
}

// follow has the runtime wait for the set, which is closed if that is not possible.
func (p *poller) follow() (err error) {
	if err = unix.SetNonblock(p.fd, true); err != nil {
		unix.Close(p.fd)
		return err
	}
	p.set = os.NewFile(uintptr(p.fd), "epoll")
	if err = p.set.SetReadDeadline(time.Time{}); err == nil { // it fails where the runtime cannot wait
		p.raw, err = p.set.SyscallConn()
	}
	if err != nil {
		p.set.Close()
	}
	return err
}

// add makes the stream's connection parkable if it is a TCP connection. Call it after the handshake.
func (p *poller) add(st *stream) {
	tcp, ok := st.wire.Conn.(syscall.Conn)
	if p == nil || !ok {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return // it keeps its goroutine
	}
	p.start.Do(func() { go p.loop() })
	p.mu.Lock()
	slot := int32(len(p.streams))
	if n := len(p.free); n > 0 {
		slot, p.free = p.free[n-1], p.free[:n-1]
		p.streams[slot] = st
	} else {
		p.streams = append(p.streams, st)
	}
	p.mu.Unlock()
	ok = false
	ev := unix.EpollEvent{Events: unix.EPOLLONESHOT, Fd: slot} // errors and hang-ups are always reported: once, not for ever
	_ = raw.Control(func(fd uintptr) { ok = unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, int(fd), &ev) == nil })
	if !ok {
		p.drop(slot)
		return
	}
	w := st.wire
	w.raw, w.read = raw, w.readOnce
	w.parkable, st.slot = true, slot
	w.write = w.writeOnce
	w.quick.Store(true)
}

// arm asks for one wake-up of the stream; false if its connection is closed.
func (p *poller) arm(st *stream) bool {
	ok := false
	ev := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLONESHOT, Fd: st.slot}
	err := st.wire.raw.Control(func(fd uintptr) { ok = unix.EpollCtl(p.fd, unix.EPOLL_CTL_MOD, int(fd), &ev) == nil })
	return err == nil && ok
}

// remove forgets a stream whose connection is closed.
func (p *poller) remove(st *stream) {
	if p != nil && st.wire.parkable {
		p.drop(st.slot)
	}
}

func (p *poller) drop(slot int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.streams[slot] = nil
	p.free = append(p.free, slot)
}

func (p *poller) loop() {
	defer close(p.done)
	events := make([]unix.EpollEvent, pollBatch)
	for {
		n, err := p.wait(events)
		p.rounds.Add(1)
		if err != nil {
			return // only when the set was closed
		}
		for _, ev := range events[:n] {
			if ev.Fd < 0 {
				return
			}
			p.mu.RLock()
			st := p.streams[ev.Fd]
			p.mu.RUnlock()
			if st != nil {
				st.wake()
			}
		}
	}
}

// wait returns what has happened, and waits as goroutines do where nothing has: a thread of its own that sleeps in the kernel
// would have to be given a processor back each time, and the runtime would look after it all the while.
func (p *poller) wait(events []unix.EpollEvent) (n int, err error) {
	failed := p.raw.Read(func(fd uintptr) bool {
		for {
			got, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, fd, uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), 0, 0, 0)
			switch errno {
			case unix.EINTR:
				continue
			case 0:
				n = int(got)
				return n > 0
			}
			err = errno
			return true
		}
	})
	return n, cmp.Or(failed, err)
}

// close ends the poller; no connection may be parked any more.
func (p *poller) close() {
	if p == nil {
		return
	}
	p.start.Do(func() { close(p.done) })
	_, _ = unix.Write(p.wakeW, []byte{0})
	<-p.done
	p.closeFiles()
}

func (p *poller) closeFiles() {
	p.set.Close()
	unix.Close(p.wakeR)
	unix.Close(p.wakeW)
}

// hungUp reports whether the client has closed the connection, without reading from it.
func (w *wire) hungUp() bool {
	var n int
	var got error
	err := withDescriptor(w.Conn, func(fd uintptr) {
		var one [1]byte
		n, _, got = unix.Recvfrom(int(fd), one[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
	})
	if err != nil {
		return err != errNoDescriptor
	}
	return n <= 0 && got != unix.EAGAIN && got != unix.EINTR
}

// inputAge returns how long ago the kernel last received data on the connection; 0 if that is unknown.
func (w *wire) inputAge() (age time.Duration) {
	_ = withDescriptor(w.Conn, func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			age = time.Duration(info.Last_data_recv) * time.Millisecond
		}
	})
	return age
}

// readNow reads what there is. After a read that did not fill its buffer it does
// not ask again: what comes meanwhile wakes the stream as soon as it is armed.
func (w *wire) readNow(b []byte) (int, error) {
	if w.dry {
		w.dry = false
		return 0, errWait
	}
	w.buf = b
	err := w.raw.Read(w.read)
	w.buf = nil
	switch {
	case err != nil:
		return 0, err
	case w.err == syscall.EAGAIN:
		return 0, errWait
	case w.err != nil:
		return 0, w.err
	case w.n == 0:
		return 0, io.EOF
	}
	w.dry = w.n < len(b)
	return w.n, nil
}

// readOnce is what RawConn.Read calls; it returns true so as never to wait.
func (w *wire) readOnce(fd uintptr) bool {
	w.n, w.err = rawio.Read(fd, w.buf)
	return true
}

// writeNow writes what the connection takes at once, which mostly is all, and waits for the rest.
func (w *wire) writeNow(b []byte) (int, error) {
	w.unsent = b
	err := w.raw.Control(w.write)
	w.unsent = nil
	switch {
	case err != nil:
		return 0, err
	case w.failed != nil && w.failed != syscall.EAGAIN:
		return 0, w.failed
	}
	n := w.sent
	w.out.Add(uint64(n))
	if n == len(b) {
		return n, nil
	}
	if v := w.volley.Swap(nil); v != nil {
		v.Wait()
	}
	rest, err := w.writeAll(b[n:])
	return n + rest, err
}

// writeOnce is what RawConn.Control calls.
func (w *wire) writeOnce(fd uintptr) { w.sent, w.failed = rawio.Write(fd, w.unsent) }
