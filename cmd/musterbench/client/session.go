package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"muster/cmd/musterbench/ledger"
	"muster/cmd/musterbench/wire"
)

// Owner is the part of a Session that differs between loads. Except for Login, its methods are called with the client
// locked.
type Owner interface {
	// Login connects, and resumes the session with that ID, if any, or else binds a new one.
	Login(ctx context.Context, id string, handled uint32) (*Conn, Managed, error)
	// Server names the server of the last Login, for reports.
	Server() string
	// NewSession returns the first stanzas of a new session.
	NewSession() [][]byte
	// Connected follows the retransmissions on a new connection. The owner calls SetOnline now or later.
	Connected(resumed bool)
	// Receive handles an element from the server, after the client has counted it. It must not retain frame.
	Receive(frame []byte)
	// Disconnected follows each connection and failed attempt, and returns the delay before the next one.
	Disconnected(wasOnline bool, err error) time.Duration
}

// SessionOptions configures a Session.
type SessionOptions struct {
	Owner  Owner
	JID    string         // bare
	Ledger *ledger.Ledger // may be nil only with Unmanaged

	Unmanaged   bool // no stream management: nothing is resumed, acknowledged or retransmitted
	DropBounced bool // do not retransmit a message that has bounced; most libraries do

	SetupTimeout time.Duration // from Login until SetOnline, and for the server to close the stream after Logout
	WriteTimeout time.Duration
	// AckTimeout ends a connection whose server leaves <r/> unanswered. With it, the client also acknowledges by itself.
	// 0: no limit.
	AckTimeout time.Duration
}

// Session is a client that stays online. It reconnects, resumes its session (XEP-0198), retransmits unacknowledged
// stanzas, and records its messages in a ledger. Without AckTimeout, an idle one has one goroutine and no timer.
//
// Its lock also guards the owner's state, and must be held for all methods except Start and Stop.
type Session struct {
	sync.Mutex
	SessionOptions

	conn    *Conn // nil while disconnected
	online  bool
	stopped bool
	quit    chan struct{}
	done    chan struct{}
	stream

	outages    []Outage
	unanswered int
}

// Outage is a lost connection, and how the client came back.
type Outage struct {
	From, To   string // servers
	Lost, Back time.Time
	Cause      string
	Attempts   int    // that failed
	Resumed    bool   // the server answered <resumed/>
	Refusal    string // the server's <failed/>
}

// String describes the outage.
func (o Outage) String() string {
	how := "logged in at " + o.To
	switch {
	case o.Back.IsZero():
		how = "back"
	case o.Resumed:
		how = "resumed at " + o.To
	}
	return fmt.Sprintf("lost %s %s (%.120s%.120s), %s %s after %d attempts", o.From, ledger.Clock(o.Lost), o.Cause, o.Refusal, how, ledger.Clock(o.Back), o.Attempts)
}

// Outages returns the connections that were lost since the first Start.
func (s *Session) Outages() []Outage { return slices.Clone(s.outages) }

// UnansweredResumptions counts the requests to resume that timed out.
func (s *Session) UnansweredResumptions() int { return s.unanswered }

// Start keeps the client online, with a new session, until Logout. When ctx ends, it no longer reconnects.
func (s *Session) Start(ctx context.Context) {
	s.Lock()
	defer s.Unlock()
	s.stopped, s.stream, s.quit, s.done = false, stream{}, make(chan struct{}), make(chan struct{})
	go s.run(ctx, s.quit, s.done)
}

// Stop logs out and waits until the connection has ended.
func (s *Session) Stop() {
	s.Lock()
	s.Logout()
	done := s.done
	s.Unlock()
	<-done
}

// Logout ends the session of a started client, without waiting.
func (s *Session) Logout() {
	if !s.stopped {
		s.stopped = true
		close(s.quit)
		s.endSession()
	}
}

func (s *Session) endSession() {
	if s.Unmanaged {
		s.Disconnect()
	} else if s.Write(s.ack(), []byte(`</stream:stream>`)) == nil {
		_ = s.conn.SetReadDeadline(time.Now().Add(s.SetupTimeout))
	}
}

// LoggedOut reports whether Logout was called since Start.
func (s *Session) LoggedOut() bool { return s.stopped }

// Online reports whether the client is connected and its owner has completed the login.
func (s *Session) Online() bool { return s.online && !s.stopped }

// SetOnline completes the login.
func (s *Session) SetOnline() {
	if s.online = true; s.conn != nil && !s.stopped {
		_ = s.conn.SetReadDeadline(time.Time{})
	}
}

// Disconnect closes the connection, after which the client reconnects.
func (s *Session) Disconnect() {
	if s.conn != nil {
		_ = s.conn.Close()
	}
}

// Abort is Disconnect without the end of the TLS session, as when a network fails.
func (s *Session) Abort() {
	if s.conn == nil {
		return
	}
	if secured, ok := s.conn.Conn.(*tls.Conn); ok {
		_ = secured.NetConn().Close()
	}
	s.Disconnect()
}

// ErrOffline is the result of writing without a connection.
var ErrOffline = errors.New("offline")

// Write sends elements that are not retransmitted. After a failure, the client reconnects.
func (s *Session) Write(elements ...[]byte) error {
	if s.conn == nil {
		return ErrOffline
	}
	_ = s.conn.SetWriteDeadline(time.Now().Add(s.WriteTimeout))
	err := s.conn.SendAll(elements...)
	if err != nil {
		s.Disconnect()
	}
	return err
}

func (s *Session) run(ctx context.Context, quit <-chan struct{}, done chan<- struct{}) {
	defer close(done)
	for {
		conn, err := s.connect(ctx)
		if err == nil {
			err = s.serve(conn)
		}
		select {
		case <-time.After(s.disconnected(err)):
		case <-ctx.Done():
			return
		case <-quit:
			return
		}
		select {
		case <-quit: // the delay was over too
			return
		default:
		}
	}
}

func (s *Session) connect(ctx context.Context) (conn *Conn, err error) {
	s.Lock()
	id, handled := s.id, s.handled
	s.Unlock()
	// The TLS handshake grows the stack. On its own goroutine, idle clients do not retain that memory.
	var m Managed
	var login sync.WaitGroup
	login.Go(func() { conn, m, err = s.Owner.Login(ctx, id, handled) })
	login.Wait()
	s.Lock()
	defer s.Unlock()
	s.resumptionAnswered(m)
	if err == nil {
		s.attach(conn, m)
	}
	return conn, err
}

// resumptionAnswered takes the outcome of a request to resume, which is valid even if the login failed afterwards.
func (s *Session) resumptionAnswered(m Managed) {
	if m.Unanswered {
		s.unanswered++
	}
	if m.Answer == nil {
		return
	}
	s.acknowledged(m.Answer)
	o := &s.outages[len(s.outages)-1] // there is a session to resume only after one
	if o.Resumed, o.Refusal = wire.Named(m.Answer, "resumed"), ""; !o.Resumed {
		s.id, o.Refusal = "", string(m.Answer)
	}
}

func (s *Session) attach(conn *Conn, m Managed) {
	_ = conn.SetDeadline(time.Now().Add(s.SetupTimeout))
	if !m.Resumed {
		s.restart(s.Owner.NewSession())
	}
	s.conn, s.id, s.reported = conn, m.ID, s.handled
	if o := s.currentOutage(); o != nil {
		o.Back, o.To = time.Now(), s.Owner.Server()
	}
	if s.Ledger != nil {
		s.Ledger.Connect(s.JID, time.Now())
	}
	if s.retransmit(); s.stopped {
		s.endSession()
	} else {
		s.Owner.Connected(m.Resumed)
	}
}

// serve reads a connection until it ends.
func (s *Session) serve(conn *Conn) error {
	defer conn.Close()
	if s.AckTimeout == 0 {
		return conn.Serve(s.receive)
	}
	ended := make(chan error, 1)
	go func() { ended <- conn.Serve(s.receive) }()
	tick := time.NewTicker(ackInterval)
	defer tick.Stop()
	for {
		select {
		case err := <-ended:
			return err
		case <-tick.C:
			if err := s.exchangeAcks(); err != nil {
				_ = conn.Close()
				<-ended
				return err
			}
		}
	}
}

// currentOutage returns the outage that has not ended yet, or nil.
func (s *Session) currentOutage() *Outage {
	if n := len(s.outages); n > 0 && s.outages[n-1].Back.IsZero() {
		return &s.outages[n-1]
	}
	return nil
}

func (s *Session) disconnected(err error) (delay time.Duration) {
	s.Lock()
	defer s.Unlock()
	switch o := s.currentOutage(); {
	case s.stopped:
	case s.conn != nil:
		s.outages = append(s.outages, Outage{From: s.Owner.Server(), Lost: time.Now(), Cause: err.Error()})
	case o != nil:
		o.Attempts++
	}
	wasOnline := s.online
	s.conn, s.online, s.requested = nil, false, time.Time{}
	return s.Owner.Disconnected(wasOnline, err)
}
