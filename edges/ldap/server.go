package ldap

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"

	"muster/internal/network/sockets"
	"muster/internal/outside"
	"muster/internal/security/tlspolicy"
)

// Limits of connections to a server.
const (
	maxIdle  = 8           // that wait for the next log-in
	idleTime = time.Minute // after which one is not trusted any more: directories and load balancers close it

	// bindLifetime limits the reuse of the search account's connections. Active Directory evaluates group memberships
	// at the bind, so an older connection lacks the rights that were granted since.
	bindLifetime = time.Minute
)

// server is one of the directory's, with the connections to it that are open.
type server struct {
	address
	trust  tlspolicy.Link
	policy *tlspolicy.Policy
	dial   func(ctx context.Context, address string) (net.Conn, error)

	binding chan struct{} // held during a bind of the search account that may be rejected

	mu     sync.Mutex
	idle   []*link
	schema schema
	bound  time.Time         // when the search account last bound
	secret [sha256.Size]byte // hash of the search account's password
}

// link is a connection. What it is logged in as changes with each password that is checked.
type link struct {
	*ldap.Conn
	tap    *entryTap
	server *server
	search bool // logged in as the account that searches
	opened time.Time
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

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	return sockets.Dial(ctx, "tcp", address)
}

// open makes a connection with TLS.
func (s *server) open(ctx context.Context, timeout time.Duration, tell reporter) (*link, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	due, _ := ctx.Deadline()
	var raw net.Conn
	err := tell.step("connect", func() (_ string, err error) {
		if raw, err = s.dial(ctx, net.JoinHostPort(s.host, s.port)); err != nil {
			return "", err
		}
		return raw.RemoteAddr().String(), raw.SetDeadline(due)
	})
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { raw.SetDeadline(time.Now()) })()
	tap := &entryTap{below: newBurstConn(raw)}
	err = tell.step("TLS", func() (string, error) {
		if !s.tls {
			if err := requestTLS(raw); err != nil {
				return "", err
			}
		}
		secure, err := s.policy.Connect(ctx, tap.below, s.trust)
		if err != nil {
			return "", err
		}

		tap.Conn = secure
		state := secure.ConnectionState()
		return fmt.Sprintf("%s, certificate valid until %s", tls.VersionName(state.Version), state.PeerCertificates[0].NotAfter.Format(time.DateOnly)), nil
	})
	if err != nil {
		raw.Close()
		return nil, err
	}

	conn := ldap.NewConn(tap, true)
	conn.Start()
	conn.SetTimeout(timeout)
	return &link{Conn: conn, tap: tap, server: s, opened: time.Now()}, raw.SetDeadline(time.Time{})
}

// requestTLS performs the StartTLS operation (RFC 4511 section 4.14). The library's would put TLS above the entryTap.
func requestTLS(raw net.Conn) error {
	const startTLS = "1.3.6.1.4.1.1466.20037"
	operation := ber.Encode(ber.ClassApplication, ber.TypeConstructed, ldap.ApplicationExtendedRequest, nil, "")
	operation.AppendChild(ber.NewString(ber.ClassContext, ber.TypePrimitive, 0, startTLS, ""))
	request := ber.NewSequence("")
	request.AppendChild(ber.NewInteger(ber.ClassUniversal, ber.TypePrimitive, ber.TagInteger, 1, ""))
	request.AppendChild(operation)
	if _, err := raw.Write(request.Bytes()); err != nil {
		return err
	}

	response, err := ber.ReadPacket(raw)
	if err != nil {
		return fmt.Errorf("no response to StartTLS: %w", err)
	}
	return ldap.GetLDAPError(response)
}

// idleLink returns a connection that waits, of the wanted sort; nil if there is none.
func (s *server) idleLink(search bool) *link {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, l := range slices.Backward(s.idle) {

		if l.search != search {
			continue
		}
		s.idle = append(s.idle[:i], s.idle[i+1:]...)
		outdated := search && time.Since(l.opened) >= bindLifetime
		if !l.IsClosing() && !outdated && time.Since(l.used) < idleTime {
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

// useSecret drops the pooled connections if the search account's password has changed, so that a wrong one shows at once.
func (s *server) useSecret(password string) {
	hash := sha256.Sum256([]byte(password))
	s.mu.Lock()
	changed := s.secret != hash
	if changed {
		s.secret, s.bound = hash, time.Time{}
	}
	s.mu.Unlock()
	if changed {
		s.close()
	}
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

// use calls fn with a connection, and returns a classified error. login is nil for a connection that users bind on.
// If a pooled connection turns out to be dead, fn is called again with a new one.
func (s *server) use(ctx context.Context, p *plan, login func(context.Context, *link) error, fn func(*link) error) error {
	if l := s.idleLink(login != nil); l != nil {
		begun := time.Now()
		err := s.run(ctx, l, fn)
		if outside.ClassOf(err) != outside.Temporary || ctx.Err() != nil {
			return err
		}
		s.close() // the other pooled connections are no better
		if hung := time.Since(begun) >= p.timeout; hung && s != p.servers[len(p.servers)-1] {
			return err
		}
	}
	l, err := s.open(ctx, p.timeout, nil)
	if err != nil {
		return withoutCode(err)
	}
	l.search = login != nil
	return s.run(ctx, l, func(l *link) error {
		if login != nil {
			if err := login(ctx, l); err != nil {
				return err
			}
		}
		return fn(l)
	})
}

// run calls fn, and pools the connection if it is still usable.
func (s *server) run(ctx context.Context, l *link, fn func(*link) error) error {
	stop := context.AfterFunc(ctx, func() { l.Close() })
	err := classify(fn(l))
	if stop() && answered(err) {
		s.giveBack(l)
	} else {
		go l.Close()
	}
	return err
}
