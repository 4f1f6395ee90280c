// Package cutproxy is a TCP proxy on loopback that closes connections after a number of bytes. Only tests call it.
package cutproxy

import (
	"net"
	"sync"
	"testing"
)

// Proxy forwards to one server. It counts the bytes of all connections and both directions together.
type Proxy struct {
	Address string // host:port

	mu          sync.Mutex
	bytes, cuts int64
	sent        int64 // those of the bytes that went to the server
	next        int64 // value of bytes at the next cut; negative: none
	period      int64 // bytes between cuts
}

// New runs a proxy for a server's host:port until the test ends.
func New(t testing.TB, server string) *Proxy {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	p := &Proxy{Address: ln.Addr().String(), next: -1}
	go func() {
		for in, err := ln.Accept(); err == nil; in, err = ln.Accept() {
			out, err := net.Dial("tcp", server)
			if err != nil {
				in.Close()
				continue
			}
			go p.forward(in, out, false)
			go p.forward(out, in, true)
		}
	}()
	return p
}

// Cut closes a connection after first more bytes, and another after each period. With period 0, nothing passes any more.
func (p *Proxy) Cut(first, period int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next, p.period = p.bytes+first, period
}

// Heal ends the cuts.
func (p *Proxy) Heal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next = -1
}

// Counts returns the bytes forwarded and the connections cut so far.
func (p *Proxy) Counts() (bytes, cuts int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.bytes, p.cuts
}

// Sent returns the bytes forwarded to the server so far.
func (p *Proxy) Sent() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sent
}

func (p *Proxy) forward(to, from net.Conn, toServer bool) {
	defer to.Close()
	defer from.Close()
	for buf := make([]byte, 64<<10); ; {
		n, err := from.Read(buf)
		passed := p.admit(int64(n), toServer)
		if _, failed := to.Write(buf[:passed]); failed != nil || err != nil || passed < int64(n) {
			return
		}
	}
}

// admit returns how many of n bytes precede the next cut.
func (p *Proxy) admit(n int64, toServer bool) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next >= 0 && p.bytes+n > p.next {
		n = p.next - p.bytes
		p.next += p.period
		p.cuts++
	}
	p.bytes += n
	if toServer {
		p.sent += n
	}
	return n
}
