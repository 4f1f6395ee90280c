// Package bytestreams accepts SOCKS5 connections for the file transfer proxy (XEP-0065) and passes them to
// feature/filetransfer/bytestreams, which pairs them.
//
// Invariants: it implements only the subset of SOCKS5 that the XEP needs, and never dials out; a client that is silent
// or speaks another protocol is disconnected within seconds.
package bytestreams

import (
	"context"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"muster/edges"
	"muster/internal/fault"
	"muster/internal/process/panics"
	"muster/monitor"
)

// Edge declares the edge.
func Edge() edges.Edge {
	return edges.Edge{Name: "bytestreams", Harm: monitor.ImpactNone, Open: open, Listeners: []edges.Listener{{Key: "listen", Name: "bytestreams", Demo: 7777, Plaintext: true,
		Help: "SOCKS5 file transfer proxy (XEP-0065), usually :7777"}}}
}

// joiner is the feature that joins clients.
type joiner interface {
	// Join takes a connection that names a stream until it ends, and calls ready when it waits for the other one.
	// False: there is no room for it.
	Join(name string, conn net.Conn, ready func() error) bool
}

const (
	greetTime   = 10 * time.Second // for a client to say which stream it wants
	acceptPause = 100 * time.Millisecond
)

type service struct {
	n    *edges.Node
	join joiner

	mu    sync.Mutex
	ln    net.Listener
	conns map[net.Conn]bool
	done  sync.WaitGroup
}

func open(n *edges.Node) (monitor.Service, error) {
	s := &service{n: n, conns: map[net.Conn]bool{}}
	for _, f := range n.Features {
		if j, ok := f.(joiner); ok {
			s.join = j
		}
	}
	if s.join == nil {
		return nil, fault.New(fault.Internal, "bytestreams.open", "", "internal error: the bytestreams service cannot start, because this build of musterd does not include it")
	}
	return s, nil
}

// Name implements monitor.Service.
func (*service) Name() string { return "bytestreams" }

// Needs implements monitor.Service.
func (*service) Needs() []monitor.Gate { return monitor.FeatureGates() }

// Health implements monitor.Service.
func (*service) Health() monitor.Health { return monitor.Health{State: monitor.Started} }

// Start implements monitor.Service.
func (s *service) Start(context.Context) error {
	address := s.n.Addresses["listen"]
	if address == "" {
		return nil
	}
	ln, err := s.n.Listen(address)
	if err != nil {
		return &fault.Error{Code: fault.Unavailable, Op: "bytestreams.start", Subject: address, Err: err,
			Text: "cannot listen on " + address + " (bytestreams.listen): is the port in use?"}
	}
	s.mu.Lock()
	s.ln = ln
	s.mu.Unlock()
	s.done.Go(func() { s.accept(ln) })
	return nil
}

func (s *service) accept(ln net.Listener) {
	logged := rate.Sometimes{Interval: time.Minute}
	for {
		c, err := ln.Accept()
		switch {
		case err == nil:
			s.done.Go(func() { s.serve(c) })
		case errors.Is(err, net.ErrClosed):
			return
		default: // too many open files, perhaps
			logged.Do(func() { s.n.Logger.Warn("accept_failed", "error", err) })
			time.Sleep(acceptPause)
		}
	}
}

// Stop implements monitor.Service.
func (s *service) Stop(context.Context) error {
	s.mu.Lock()
	if s.ln != nil {
		s.ln.Close()
		s.ln = nil
	}
	for c := range s.conns { // order: all are closed
		c.Close()
	}
	s.mu.Unlock()
	s.done.Wait()
	return nil
}

// hold notes a connection that Stop must close; false if it came too late.
func (s *service) hold(c net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ln != nil {
		s.conns[c] = true
	}
	return s.ln != nil
}

func (s *service) serve(c net.Conn) {
	defer c.Close()
	defer func() {
		s.mu.Lock()
		delete(s.conns, c)
		s.mu.Unlock()
	}()
	defer panics.Recover(s.n.Logger, "bytestreams_panicked", nil)
	if !s.hold(c) {
		return
	}
	_ = c.SetDeadline(time.Now().Add(greetTime))
	name, err := greet(c)
	if err != nil {
		s.n.Logger.Debug("bytestream_refused", "remote", c.RemoteAddr().String(), "error", err)
		return
	}
	if !s.join.Join(name, c, func() error {
		_ = c.SetDeadline(time.Time{})
		return reply(c, succeeded, name)
	}) {
		_ = reply(c, refused, name) // it is closed anyway
	}
}

// Numbers of SOCKS 5 (RFC 1928).
const (
	version     = 5
	noLogin     = 0
	noneOfThese = 0xff
	connect     = 1
	byName      = 3
	succeeded   = 0
	refused     = 5
	noCommand   = 7
	noAddress   = 8
	nameLength  = 40 // letters of the stream's name: a SHA-1 in hexadecimal
)

var errGreeting = errors.New("the connection is not a SOCKS5 bytestream (XEP-0065)")

// greet takes a client's greeting and returns the stream that it names.
func greet(c io.ReadWriter) (string, error) {
	var head [2]byte
	if _, err := io.ReadFull(c, head[:]); err != nil || head[0] != version {
		return "", errors.Join(errGreeting, err)
	}
	ways := make([]byte, head[1])
	if _, err := io.ReadFull(c, ways); err != nil {
		return "", err
	}
	way := byte(noneOfThese)
	for _, w := range ways {
		if w == noLogin {
			way = noLogin
		}
	}
	if _, err := c.Write([]byte{version, way}); err != nil || way != noLogin {
		return "", errors.Join(errGreeting, err)
	}
	return wish(c)
}

// wish reads which stream a client wants.
func wish(c io.ReadWriter) (string, error) {
	var head [5]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return "", err
	}
	why := byte(succeeded)
	switch {
	case head[0] != version || head[1] != connect:
		why = noCommand
	case head[3] != byName || head[4] != nameLength:
		why = noAddress
	}
	if why != succeeded {
		return "", errors.Join(errGreeting, reply(c, why, ""))
	}
	var rest [nameLength + 2]byte // and a port, which is 0
	if _, err := io.ReadFull(c, rest[:]); err != nil {
		return "", err
	}
	name := string(rest[:nameLength])
	if _, err := hex.DecodeString(name); err != nil {
		return "", errors.Join(errGreeting, reply(c, noAddress, ""))
	}
	return name, nil
}

// reply answers a wish.
func reply(c io.Writer, why byte, name string) error {
	b := append([]byte{version, why, 0, byName, byte(len(name))}, name...)
	_, err := c.Write(append(b, 0, 0))
	return err
}
