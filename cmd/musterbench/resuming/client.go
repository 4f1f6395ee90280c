// Package resuming is a test client that stays online. It reconnects, resumes its session (XEP-0198), retransmits
// unacknowledged stanzas, and records its messages in a ledger.
//
// Callers: `musterbench scale` and the crash and chaos tests, whose Owner chooses the server and handles stanzas.
// Without AckTimeout, an idle client has one goroutine and no timer.
package resuming

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/ledger"
	"muster/cmd/musterbench/wire"
)

// Owner is the part of a client that differs between tests. Except for Login, its methods are called with the client
// locked.
type Owner interface {
	// Login connects, and resumes the session with that ID, if any, or else binds a new one.
	Login(ctx context.Context, id string, handled uint32) (*client.Conn, client.Managed, error)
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

// Options configures a client.
type Options struct {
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

// Client is one user's client. Its lock also guards the owner's state, and must be held for all methods except Start
// and Stop.
type Client struct {
	sync.Mutex
	Options

	conn    *client.Conn // nil while disconnected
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
func (c *Client) Outages() []Outage { return slices.Clone(c.outages) }

// UnansweredResumptions counts the requests to resume that timed out.
func (c *Client) UnansweredResumptions() int { return c.unanswered }

// Start keeps the client online, with a new session, until Logout. When ctx ends, it no longer reconnects.
func (c *Client) Start(ctx context.Context) {
	c.Lock()
	defer c.Unlock()
	c.stopped, c.stream, c.quit, c.done = false, stream{}, make(chan struct{}), make(chan struct{})
	go c.run(ctx, c.quit, c.done)
}

// Stop logs out and waits until the connection has ended.
func (c *Client) Stop() {
	c.Lock()
	c.Logout()
	done := c.done
	c.Unlock()
	<-done
}

// Logout ends the session of a started client, without waiting.
func (c *Client) Logout() {
	if !c.stopped {
		c.stopped = true
		close(c.quit)
		c.endSession()
	}
}

func (c *Client) endSession() {
	if c.Unmanaged {
		c.Disconnect()
	} else if c.Write(c.ack(), []byte(`</stream:stream>`)) == nil {
		_ = c.conn.SetReadDeadline(time.Now().Add(c.SetupTimeout))
	}
}

// LoggedOut reports whether Logout was called since Start.
func (c *Client) LoggedOut() bool { return c.stopped }

// Online reports whether the client is connected and its owner has completed the login.
func (c *Client) Online() bool { return c.online && !c.stopped }

// SetOnline completes the login.
func (c *Client) SetOnline() {
	if c.online = true; c.conn != nil && !c.stopped {
		_ = c.conn.SetReadDeadline(time.Time{})
	}
}

// Disconnect closes the connection, after which the client reconnects.
func (c *Client) Disconnect() {
	if c.conn != nil {
		_ = c.conn.Close()
	}
}

// ErrOffline is the result of writing without a connection.
var ErrOffline = errors.New("offline")

// Write sends elements that are not retransmitted. After a failure, the client reconnects.
func (c *Client) Write(elements ...[]byte) error {
	if c.conn == nil {
		return ErrOffline
	}
	_ = c.conn.SetWriteDeadline(time.Now().Add(c.WriteTimeout))
	err := c.conn.SendAll(elements...)
	if err != nil {
		c.Disconnect()
	}
	return err
}

func (c *Client) run(ctx context.Context, quit <-chan struct{}, done chan<- struct{}) {
	defer close(done)
	for {
		conn, err := c.connect(ctx)
		if err == nil {
			err = c.serve(conn)
		}
		select {
		case <-time.After(c.disconnected(err)):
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

func (c *Client) connect(ctx context.Context) (conn *client.Conn, err error) {
	c.Lock()
	id, handled := c.id, c.handled
	c.Unlock()
	// The TLS handshake grows the stack. On its own goroutine, idle clients do not retain that memory.
	var m client.Managed
	var login sync.WaitGroup
	login.Go(func() { conn, m, err = c.Owner.Login(ctx, id, handled) })
	login.Wait()
	c.Lock()
	defer c.Unlock()
	c.resumptionAnswered(m)
	if err == nil {
		c.attach(conn, m)
	}
	return conn, err
}

// resumptionAnswered takes the outcome of a request to resume, which is valid even if the login failed afterwards.
func (c *Client) resumptionAnswered(m client.Managed) {
	if m.Unanswered {
		c.unanswered++
	}
	if m.Answer == nil {
		return
	}
	c.acknowledged(m.Answer)
	o := &c.outages[len(c.outages)-1] // there is a session to resume only after one
	if o.Resumed, o.Refusal = wire.Named(m.Answer, "resumed"), ""; !o.Resumed {
		c.id, o.Refusal = "", string(m.Answer)
	}
}

func (c *Client) attach(conn *client.Conn, m client.Managed) {
	_ = conn.SetDeadline(time.Now().Add(c.SetupTimeout))
	if !m.Resumed {
		c.restart(c.Owner.NewSession())
	}
	c.conn, c.id, c.reported = conn, m.ID, c.handled
	if o := c.currentOutage(); o != nil {
		o.Back, o.To = time.Now(), c.Owner.Server()
	}
	if c.Ledger != nil {
		c.Ledger.Connect(c.JID, time.Now())
	}
	if c.retransmit(); c.stopped {
		c.endSession()
	} else {
		c.Owner.Connected(m.Resumed)
	}
}

// serve reads a connection until it ends.
func (c *Client) serve(conn *client.Conn) error {
	defer conn.Close()
	if c.AckTimeout == 0 {
		return conn.Serve(c.receive)
	}
	ended := make(chan error, 1)
	go func() { ended <- conn.Serve(c.receive) }()
	tick := time.NewTicker(ackInterval)
	defer tick.Stop()
	for {
		select {
		case err := <-ended:
			return err
		case <-tick.C:
			if err := c.exchangeAcks(); err != nil {
				_ = conn.Close()
				<-ended
				return err
			}
		}
	}
}

// currentOutage returns the outage that has not ended yet, or nil.
func (c *Client) currentOutage() *Outage {
	if n := len(c.outages); n > 0 && c.outages[n-1].Back.IsZero() {
		return &c.outages[n-1]
	}
	return nil
}

func (c *Client) disconnected(err error) (delay time.Duration) {
	c.Lock()
	defer c.Unlock()
	switch o := c.currentOutage(); {
	case c.stopped:
	case c.conn != nil:
		c.outages = append(c.outages, Outage{From: c.Owner.Server(), Lost: time.Now(), Cause: err.Error()})
	case o != nil:
		o.Attempts++
	}
	wasOnline := c.online
	c.conn, c.online, c.requested = nil, false, time.Time{}
	return c.Owner.Disconnected(wasOnline, err)
}
