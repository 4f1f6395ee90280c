package ldap

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/fault"
)

// Limits of connections to a server.
const (
	maxIdle   = 8                // that wait for the next log-in
	idleTime  = time.Minute      // after which one is not trusted any more: directories and load balancers close it
	awayPause = 10 * time.Second // in which a server that did not answer is not asked for log-ins
)

// server is one of the directory's, with the connections to it that are open.
type server struct {
	address
	trust *tls.Config

	mu   sync.Mutex
	idle []*link
	err  error     // why it does not answer; nil: it does, as far as anybody knows
	away time.Time // since when
	next time.Time // when it may be asked again
}

// link is a connection. What it is logged in as changes with each password that is checked.
type link struct {
	*ldap.Conn
	search bool // logged in as the account that searches
	used   time.Time
}

// reporter hears how a step went.
type reporter func(step string, took time.Duration, result string, err error)

// step runs one and reports it.
func (tell reporter) step(what string, do func() (string, error)) error {
	begun := time.Now()
	result, err := do()
	if tell != nil {
		tell(what, time.Since(begun), result, err)
	}
	return err
}

// open makes a connection with TLS.
func (s *server) open(ctx context.Context, timeout time.Duration, tell reporter) (*link, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	due, _ := ctx.Deadline()
	var raw net.Conn
	err := tell.step("connect", func() (_ string, err error) {
		if raw, err = new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(s.host, s.port)); err != nil {
			return "", err
		}
		return raw.RemoteAddr().String(), raw.SetDeadline(due)
	})
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { raw.SetDeadline(time.Now()) })()
	var conn *ldap.Conn
	err = tell.step("TLS", func() (string, error) {
		var state tls.ConnectionState
		if s.tls {
			secure := tls.Client(raw, s.trust)
			if err := secure.HandshakeContext(ctx); err != nil {
				return "", err
			}
			state = secure.ConnectionState()
			conn = ldap.NewConn(secure, true)
			conn.Start()
		} else {
			conn = ldap.NewConn(raw, false)
			conn.Start()
			if err := conn.StartTLS(s.trust); err != nil {
				conn.Close()
				return "", err
			}
			state, _ = conn.TLSConnectionState()
		}
		return fmt.Sprintf("%s, certificate valid until %s", tls.VersionName(state.Version), state.PeerCertificates[0].NotAfter.Format(time.DateOnly)), nil
	})
	if err != nil {
		raw.Close()
		return nil, err
	}
	conn.SetTimeout(timeout)
	return &link{Conn: conn}, raw.SetDeadline(time.Time{})
}

// idleLink returns a connection that waits, of the wanted sort; nil if there is none.
func (s *server) idleLink(search bool) *link {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := len(s.idle) - 1; i >= 0; i-- {
		l := s.idle[i]
		if l.search != search {
			continue
		}
		s.idle = append(s.idle[:i], s.idle[i+1:]...)
		if !l.IsClosing() && time.Since(l.used) < idleTime {
			return l
		}
		go l.Close() // it may wait for the network
	}
	return nil
}

func (s *server) giveBack(l *link) {
	l.used = time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.idle) >= maxIdle {
		go s.idle[0].Close()
		s.idle = s.idle[1:]
	}
	s.idle = append(s.idle, l)
}

// close closes the connections that wait.
func (s *server) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.idle {
		go l.Close()
	}
	s.idle = nil
}

// use calls fn with a connection. One that waited may have died meanwhile: then fn is called again with a new one.
func (s *server) use(ctx context.Context, p *plan, login func(*link) error, fn func(*link) error) error {
	for {
		l := s.idleLink(login != nil)
		old := l != nil
		var err error
		if !old {
			if l, err = s.open(ctx, p.timeout, nil); err != nil {
				return lost{err}
			}
			if login != nil {
				if err = login(l); err != nil {
					go l.Close()
					return err
				}
				l.search = true
			}
		}
		stop := context.AfterFunc(ctx, func() { l.Close() })
		err = fn(l)
		if !stop() || isLost(err) {
			go l.Close()
			if old && ctx.Err() == nil {
				continue
			}
			return err
		}
		s.giveBack(l)
		return err
	}
}

// lost is an error of the way to a server, or of a server that cannot work now.
type lost struct{ error }

func (l lost) Unwrap() error { return l.error }

func isLost(err error) bool {
	var (
		l      lost
		answer *ldap.Error
		ours   *fault.Error
	)
	switch {
	case err == nil:
		return false
	case errors.As(err, &l):
		return true
	case !errors.As(err, &answer):
		return !errors.As(err, &ours) // the connection's own
	}
	return ldap.IsErrorAnyOf(err, ldap.ErrorNetwork, ldap.ErrorUnexpectedMessage, ldap.ErrorUnexpectedResponse,
		ldap.LDAPResultBusy, ldap.LDAPResultUnavailable, ldap.LDAPResultTimeout)
}

// setState remembers whether the server answered.
func (s *server) setState(err error) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil:
		s.away = time.Time{}
	case s.err == nil:
		s.away = now
	}
	s.err, s.next = err, now.Add(awayPause)
}

// state returns why and since when the server does not answer; nil if it does.
func (s *server) state() (since time.Time, rests bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.away, s.err != nil && time.Now().Before(s.next), s.err
}

// ask calls fn with a connection to the first server that answers. Those that did not of late are left out.
func (p *plan) ask(ctx context.Context, login func(*link) error, fn func(*link) error) error {
	var last error
	for _, s := range p.servers {
		if _, rests, err := s.state(); rests {
			last = fmt.Errorf("%s: %w", s, err)
			continue
		}
		err := s.use(ctx, p, login, fn)
		if ctx.Err() != nil {
			return &fault.Error{Code: fault.Unavailable, Op: "directory.ask", Text: noAnswer, Err: ctx.Err()}
		}
		if !isLost(err) {
			if !fault.Is(err, fault.Unavailable) { // the account that searches is refused: the watch tells that
				s.setState(nil)
			}
			return err
		}
		s.setState(err)
		last = fmt.Errorf("%s: %w", s, err)
	}
	var refused *fault.Error
	if errors.As(last, &refused) {
		return refused
	}
	return &fault.Error{Code: fault.Unavailable, Op: "directory.ask", Text: noAnswer, Err: last}
}

// noAnswer is what people are told.
const noAnswer = "the LDAP directory is not responding: try again in a moment"
