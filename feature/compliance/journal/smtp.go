package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/textproto"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/internal/format/email"
	"muster/internal/network/sockets"
	"muster/internal/outside"
	"muster/internal/security/tlspolicy"
)

const (
	connectTimeout = 30 * time.Second // until the session is ready
	emailTimeout   = 10 * time.Minute // RFC 5321 section 4.5.3.2.6
	maxReason      = 300              // characters of an SMTP reply that are shown
)

var errNoRecipient = errors.New(textNoRecipient.Text())

// connection is an SMTP session with the archiving service.
type connection struct {
	*email.Session
	conn net.Conn
	to   string
	stop func() bool
}

// connect returns a connection that ends with ctx. note is told the result of each step.
func (f *Feature) connect(ctx context.Context, live *config.Live, password string, note func(what string, err error)) (*connection, error) {
	step := func(what string, err error) error {
		if note(what, err); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		return nil
	}
	to, user := live.String(setTo), live.String(setUser)
	switch {
	case to == "":
		return nil, errNoRecipient
	case user != "" && password == "":
		return nil, errors.New(textNoPassword.Text())
	}
	s, _ := parseServer(live.String(setServer))
	secure := tlspolicy.Link{Host: s.host, CAs: live.String(setAuthorities)}
	deadline := time.Now().Add(connectTimeout)
	raw, err := (&sockets.Dialer{Deadline: deadline}).DialContext(ctx, "tcp", s.address)
	if err := step("connect to "+s.address, err); err != nil {
		return nil, err
	}
	c := &connection{conn: raw, to: to, stop: context.AfterFunc(ctx, func() { _ = raw.Close() })}
	_ = raw.SetDeadline(deadline)
	conn, o := raw, email.Options{Host: s.host, From: cmp.Or(live.String(setFrom), to), User: user, Password: password, Step: step}
	if url := live.String(setTokenURL); url != "" {
		login, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		app := email.Application{TokenURL: url, ClientID: live.String(setClientID), Secret: password}
		o.OAuth = f.tokens.Login(login, app, f.hub.Transport(tlspolicy.Link{CAs: secure.CAs}))
	}
	if s.implicitTLS {
		conn, err = live.TLS().Connect(ctx, raw, secure)
		err = step("encrypt with TLS", err)
	} else {
		o.StartTLS, o.Policy = &secure, live.TLS()
	}
	if err == nil {
		c.Session, err = email.Open(conn, o)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *connection) close() {
	if c.Session != nil {
		_ = c.conn.SetDeadline(time.Now().Add(time.Second))
		c.Quit()
	}
	c.stop()
	_ = c.conn.Close()
}

// refusal says why one conversation was not journaled, although the connection works.
type refusal struct {
	reason   string
	deferred bool // by a 4xx reply, so it is retried soon
}

func (r *refusal) Error() string { return r.reason }

func (c *connection) send(m message) error {
	_ = c.conn.SetDeadline(time.Now().Add(emailTimeout))
	_, err := c.Envelope(c.to)
	if err == nil {
		err = c.Data(m.content)
	}
	if outside.ClassOf(err) == outside.Refused {
		if reply, ok := errors.AsType[*textproto.Error](err); ok && email.Deferred(err) {
			return &refusal{reason: textDeferred.Text(m.id, oneLine(reply)), deferred: true}
		}
		return &refusal{reason: textRefused.Text(m.id, oneLine(errors.Unwrap(err)))}
	}
	return err
}

func oneLine(err error) string {
	return fmt.Sprintf("%.*s", maxReason, strings.Join(strings.Fields(strings.ToValidUTF8(err.Error(), "")), " "))
}
