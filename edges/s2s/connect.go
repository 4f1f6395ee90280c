package s2s

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// features are what another server offers.
type features struct {
	startTLS, external, dialback, management, bidi bool
	maxBytes                                       int // of a stanza (XEP-0478); 0: not advertised
}

// step tells what was done, and how it ended; nil: nobody asks.
type step func(name string, took time.Duration, err error)

func (tell step) run(name string, fn func() error) error {
	began := time.Now()
	err := fn()
	if tell != nil {
		tell(name, time.Since(began), err)
	}
	return err
}

// Time limits for one target, after which the next one is tried.
const (
	openTime = 10 * time.Second // from the TCP connection to the stream features after TLS
	authTime = 35 * time.Second // for authentication, which with dialback includes a connection back
)

// connect tries each server of a domain in turn (RFC 6120 section 3.2.1), until one completes TLS and, unless it is
// nil, login. The error is NotFound only if that holds for every server.
func (s *Server) connect(ctx context.Context, key pair, tell step, login func(*stream, features) error) (*stream, error) {
	var all []target
	problem := tell.run("find the server in DNS", func() (err error) {
		if all, err = s.targets(ctx, key.remote); err == nil && tell != nil {
			if err = s.checkFallback(ctx, all[0]); err != nil {
				all = nil
			}
		}
		return err
	})
	for _, t := range all {
		st, f, err := s.connectTo(ctx, key, t, tell)
		if err == nil && login != nil {
			err = st.within(ctx, authTime, key, func() error { return login(st, f) })
		}
		if err == nil {
			return st, nil
		}
		if problem == nil || !fault.Is(err, fault.NotFound) {
			problem = err
		}
		if ctx.Err() != nil {
			break
		}
	}
	return nil, problem
}

// within runs a step of the negotiation, and closes the stream if that fails or takes too long.
func (st *stream) within(ctx context.Context, limit time.Duration, key pair, fn func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { st.socket.Close() })
	err := fn()
	if !stop() {
		return fault.New(fault.Timeout, "server.link", key.remote, key.remote+" timed out during s2s stream negotiation; check the remote server and any firewall in between")
	}
	if err != nil {
		st.conn.Close()
	}
	return err
}

func (s *Server) connectTo(ctx context.Context, key pair, t target, tell step) (*stream, features, error) {
	var st *stream
	var f features
	err := tell.run("connect to "+t.String(), func() error {
		conn, err := s.dial(ctx, t)
		if err == nil {
			st = newStream(conn)
			if tell != nil {
				st.wait = probeWait
			}
		}
		return err
	})
	if err != nil {
		return nil, f, err
	}
	ctx, cancel := context.WithTimeout(ctx, openTime)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { st.socket.Close() })
	defer stop()
	if !t.direct {
		err = tell.run("open the stream", func() (err error) {
			if f, _, err = st.greet(key); err != nil {
				return beginning(err)
			}
			if !f.startTLS {
				return fault.New(fault.NotSupported, "server.tls", key.remote, key.remote+" does not offer TLS, which is required")
			}
			if err = st.write([]byte("<starttls xmlns='" + stanza.NSTLS + "'/>")); err != nil {
				return err
			}
			item, err := st.element()
			if err == nil && item.Local != "proceed" {
				err = fault.New(fault.Unavailable, "server.tls", key.remote, "the remote server rejected STARTTLS; ask its administrator to check its TLS configuration")
			}
			return err
		})
	}
	if err == nil {
		err = tell.run("TLS", func() error {
			conn, err := s.n.Live.TLS().Connect(ctx, st.conn, s.clientTLS(key))
			if err != nil {
				return &fault.Error{Code: fault.Unavailable, Op: "server.tls", Subject: key.remote, Text: "TLS failed: " + err.Error(), Err: err}
			}
			st.restart(conn)
			return nil
		})
	}
	if err == nil {
		err = tell.run("its certificate", func() error {
			err := s.judgeWith(s.settings(ctx), st.conn.(*tls.Conn).ConnectionState().PeerCertificates, key.remote)
			if s.settings(ctx).String(setTrust) == trustDialback {
				return nil // DNS said where it is
			}
			return err
		})
	}
	if err == nil {
		err = tell.run("restart the stream after TLS", func() (err error) {
			f, st.id, err = st.greet(key)
			return beginning(err)
		})
	}
	if err != nil {
		st.conn.Close()
		return nil, f, err
	}
	return st, f, nil
}

// beginning says in words why a stream did not begin.
func beginning(err error) error {
	text := ""
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, net.ErrClosed):
		text = "the remote server accepted the connection but sent nothing: is this its s2s port?"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET):
		text = "the remote server closed the connection immediately"
	case errors.Is(err, xmltok.ErrNotWellFormed):
		text = "the peer is not an XMPP server; check the remote domain's DNS SRV records and s2s port"
	default:
		return err // it says so itself
	}
	return &fault.Error{Code: fault.Unavailable, Op: "server.stream", Text: text, Err: err}
}

// greet exchanges headers and returns what the other side offers.
func (st *stream) greet(key pair) (f features, id string, err error) {
	if err = st.write(header(key.local, key.remote, "")); err != nil {
		return f, "", err
	}
	item, err := st.next()
	if err != nil {
		return f, "", err
	}
	if item.Local != "stream" || item.Space != stanza.NSStream {
		return f, "", fault.New(fault.Unavailable, "server.stream", key.remote, "the peer is not an XMPP server; check the remote domain's DNS SRV records and s2s port")
	}
	if id = item.Attr("id"); item.Attr("version") == "" {
		return features{dialback: true}, id, nil // a server of old sends no features
	}
	if item, err = st.element(); err != nil {
		return f, "", err
	}
	e, err := stanza.ElementOf(&item)
	if err != nil {
		return f, "", err
	}
	f.startTLS = e.Find(stanza.NSTLS, "starttls") != nil
	f.dialback = e.Find(nsOffer, "dialback") != nil
	f.bidi = e.Find(nsBidiOffer, "bidi") != nil
	f.management = e.Find(stanza.NSSM, "sm") != nil
	if limits := e.Find(stanza.NSStreamLimits, "limits"); limits != nil {
		if most := limits.Find(stanza.NSStreamLimits, "max-bytes"); most != nil {
			f.maxBytes, _ = strconv.Atoi(strings.TrimSpace(most.Text())) // malformed: no limit
			f.maxBytes = max(f.maxBytes, 0)
		}
	}
	if m := e.Find(stanza.NSSASL, "mechanisms"); m != nil {
		for _, one := range m.Elements() {
			f.external = f.external || one.Text() == "EXTERNAL"
		}
	}
	return f, id, nil
}

// login proves to the other server that this one speaks for its domain: by the certificate, or by dialback.
func (s *Server) login(st *stream, key pair, f features, tell step) (features, error) {
	if f.external {
		var next features
		err := tell.run("log in by certificate", func() (err error) {
			next, err = st.external(key)
			return err
		})
		if err == nil {
			return next, nil
		}
		if !fault.Is(err, fault.Unauthorized) {
			return f, err // the stream is over
		}
	}
	f.maxBytes = 0 // a limit advertised before authentication may be lower than the one after it
	return f, tell.run("log in by dialback", func() error {
		if err := st.write(dialback("result", key.local, key.remote, "", "", s.key(key.remote, key.local, st.id))); err != nil {
			return err
		}
		for {
			item, err := st.element()
			if err != nil {
				return err
			}
			if item.Space != nsDialback || item.Local != "result" {
				continue
			}
			if item.Attr("type") != "valid" {
				return fault.New(fault.Unauthorized, "server.login", key.remote, key.remote+" rejected dialback for "+key.local+"; check that domain's DNS records and s2s port")
			}
			return nil
		}
	})
}

func (st *stream) external(key pair) (features, error) {
	auth := "<auth xmlns='" + stanza.NSSASL + "' mechanism='EXTERNAL'>" + base64.StdEncoding.EncodeToString([]byte(key.local)) + "</auth>"
	if err := st.write([]byte(auth)); err != nil {
		return features{}, err
	}
	item, err := st.element()
	if err != nil {
		return features{}, err
	}
	if item.Local != "success" {
		return features{}, fault.New(fault.Unauthorized, "server.login", key.remote, "the remote server rejected this server's certificate; install one that names the IM domain, from a CA that the remote server trusts")
	}
	st.restart(st.conn)
	f, id, err := st.greet(key)
	st.id = id
	return f, err
}

// Limits of a probe. Whoever asked for it is answered by HTTP, which has half a minute for that.
const (
	probeTime = 25 * time.Second // for all steps
	probeWait = 8 * time.Second  // for the other side's next word
)

// probe tries to reach a domain, from the first domain of this cluster.
func (s *Server) probe(ctx context.Context, domain string, tell func(string, time.Duration, error)) {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	own := s.n.Router.IMDomains()
	if len(own) == 0 {
		tell("begin", 0, fault.New(fault.NotFound, "server.probe", domain, "this cluster has no domain yet; add one with muster domain add"))
		return
	}
	if restore.Pending(s.n.State) {
		tell("begin", 0, fault.New(fault.Unavailable, "server.probe", domain, "this restored cluster does not federate until you run muster backup confirm-restore"))
		return
	}
	key := pair{own[0], domain}
	st, err := s.connect(ctx, key, tell, func(st *stream, f features) error {
		_, err := s.login(st, key, f, tell)
		return err
	})
	if err == nil { // else it was told
		st.end("", "")
		st.conn.Close()
	}
}
