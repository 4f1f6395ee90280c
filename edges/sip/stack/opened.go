package stack

import (
	"net"
	"sync"
)

// opened passes the connections that this node opens over one transport to sipgo. It acts as a listener, so sipgo reads
// them in the same way as inbound ones.
type opened struct {
	conns chan net.Conn
	taken chan struct{} // sipgo has registered the last connection
	done  chan struct{}
	given bool // there is a last connection

	mu    sync.Mutex
	dials map[string]func() error // in progress; callers that need the same connection share one
}

func newOpened() *opened {
	return &opened{conns: make(chan net.Conn), taken: make(chan struct{}), done: make(chan struct{}), dials: map[string]func() error{}}
}

// Accept implements net.Listener. sipgo calls it again once it has registered the previous connection.
func (o *opened) Accept() (net.Conn, error) {
	if o.given {
		select {
		case o.taken <- struct{}{}:
		case <-o.done:
		}
	}
	select {
	case c := <-o.conns:
		o.given = true
		return c, nil
	case <-o.done:
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener.
func (*opened) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero} }

// Close implements net.Listener. It is called once.
func (o *opened) Close() error {
	close(o.done)
	return nil
}

// give passes a connection to sipgo, and waits until it is registered.
func (o *opened) give(c net.Conn) error {
	select {
	case o.conns <- c:
	case <-o.done:
		_ = c.Close()
		return net.ErrClosed
	}
	select {
	case <-o.taken:
		return nil
	case <-o.done:
		return net.ErrClosed
	}
}

// once dials, or waits for the attempt in progress.
func (o *opened) once(key string, dial func() error) error {
	o.mu.Lock()
	under := o.dials[key]
	if under == nil {
		under = sync.OnceValue(func() error {
			defer func() {
				o.mu.Lock()
				defer o.mu.Unlock()
				delete(o.dials, key)
			}()
			return dial()
		})
		o.dials[key] = under
	}
	o.mu.Unlock()
	return under()
}
