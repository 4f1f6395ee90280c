// Package email composes MIME messages and submits them over SMTP.
//
// Callers: alarm notifications, email about missed messages, journaling and compliance exports. Invariant: a password is
// sent only over TLS or to localhost, and a token only over TLS.
package email

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/smtp"
	"net/textproto"
	"strconv"
	"strings"

	"muster/internal/outside"
	"muster/internal/security/tlspolicy"
)

// Options describe an SMTP session.
type Options struct {
	Host           string
	From           string            // envelope sender; its domain is also the name in EHLO
	StartTLS       *tlspolicy.Link   // not nil: STARTTLS is required
	Policy         *tlspolicy.Policy // for StartTLS
	User, Password string            // no User: no authentication
	OAuth          *Login            // not nil: User logs in with XOAUTH2 instead of the password

	// Step is told each step's result, and returns the error for the caller.
	Step func(what string, err error) error
}

// ErrNoStartTLS says that the server does not offer encryption.
var ErrNoStartTLS = errors.New("the server does not offer STARTTLS")

// Session is a connection that is ready for messages. Its errors have the classes of package outside.
type Session struct {
	c *smtp.Client
	o Options
}

// Open greets the server, encrypts and logs in. The caller sets deadlines on conn and closes it.
func Open(conn net.Conn, o Options) (*Session, error) {
	c, err := smtp.NewClient(conn, o.Host)
	if err == nil {
		_, domain, _ := strings.Cut(o.From, "@")
		err = c.Hello(domain)
	}
	if err := o.Step("greet the mail server", err); err != nil {
		return nil, err
	}
	if o.StartTLS != nil {
		err := ErrNoStartTLS
		if ok, _ := c.Extension("STARTTLS"); ok {
			err = o.Policy.StartTLS(conn, *o.StartTLS, func(config *tls.Config) (tls.ConnectionState, error) {
				err := c.StartTLS(config)
				state, _ := c.TLSConnectionState()
				return state, err
			})
		}
		if err := o.Step("encrypt with STARTTLS", err); err != nil {
			return nil, err
		}
	}
	s := &Session{c, o}
	switch {
	case o.OAuth != nil && o.User == "":
		err = o.Step("log in with XOAUTH2", errors.New("OAuth requires the mailbox's address as the user name"))
	case o.OAuth != nil:
		err = s.authenticateWithToken()
	case o.User != "":
		err = o.Step("log in as "+o.User, s.authenticate())
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// MaxSize returns the size limit that the server announces (RFC 1870), in bytes; 0 if there is none.
func (s *Session) MaxSize() int {
	_, limit := s.c.Extension("SIZE")
	n, _ := strconv.Atoi(limit)
	return max(n, 0)
}

// Refusal is the server's reply to a recipient who will not get a message. Err has the class Refused.
type Refusal struct {
	To  string
	Err error
}

// Envelope begins a message. If all recipients are refused, as by a relay restriction, that is a Temporary failure.
func (s *Session) Envelope(to ...string) (refused []Refusal, err error) {
	if err := s.sendFrom(); err != nil {
		return nil, err
	}

	for _, address := range to {
		switch err := s.sendTo(address); {
		case outside.ClassOf(err) == outside.Refused:
			refused = append(refused, Refusal{address, err})
		case err != nil:
			return nil, err
		}
	}
	if len(refused) > 0 && len(refused) == len(to) {
		return nil, outside.Temporary.Mark(refused[0].Err)
	}
	return refused, nil
}

// EnvelopeTo begins a message to one recipient, whose refusal has the class Refused.
func (s *Session) EnvelopeTo(address string) error {
	if err := s.sendFrom(); err != nil {
		return err
	}
	return s.sendTo(address)
}

func (s *Session) sendFrom() error {
	return s.o.Step("send from "+s.o.From, explainBasicAuth(s.c.Mail(s.o.From)))
}

func (s *Session) sendTo(address string) error {
	return s.itemStep("send to "+address, s.c.Rcpt(address))
}

// Data sends the message that Envelope began. The session stays usable after success and after the class Refused.
func (s *Session) Data(message []byte) error {
	const what = "send the message"
	w, err := s.c.Data()
	if err == nil {
		_, err = w.Write(message)
	}
	if err != nil {
		return s.o.Step(what, explainBasicAuth(err))
	}
	return s.itemStep(what, w.Close())
}

// Quit ends the session. What the server has accepted stays accepted, so a failure does not matter.
func (s *Session) Quit() { _ = s.c.Quit() }

func (s *Session) authenticate() error {
	_, offered := s.c.Extension("AUTH")
	if strings.TrimSpace(offered) == "XOAUTH2" {
		return errNoPasswords
	}
	return explainBasicAuth(markReply(s.c.Auth(s.login()), outside.Rejected, "534", "535"))
}

var errNoPasswords = errors.New("the server accepts no password, so configure OAuth (notify.mail_token_url or journal.token_url), " +
	"or send without a user name through a relay or, for Exchange Online, an inbound connector")

// explainBasicAuth adds the remedy to Exchange Online's refusal of all passwords. It is never about one message.
func explainBasicAuth(err error) error {
	reply, ok := errors.AsType[*textproto.Error](err)
	if !ok || reply.Code < 500 || !strings.Contains(strings.ToLower(reply.Msg), "basic authentication is") {
		return err
	}
	return outside.Rejected.Mark(fmt.Errorf("%w: %w", reply, errNoPasswords))
}

// login chooses a mechanism that the server offers: Exchange offers only LOGIN.
func (s *Session) login() smtp.Auth {
	if _, offered := s.c.Extension("AUTH"); !strings.Contains(" "+offered+" ", " PLAIN ") && strings.Contains(" "+offered+" ", " LOGIN ") {
		return &loginAuth{user: s.o.User, password: s.o.Password}
	}
	return smtp.PlainAuth("", s.o.User, s.o.Password, s.o.Host)
}

// loginAuth is the mechanism LOGIN, over TLS only.
type loginAuth struct {
	user, password string
	asked          int
}

// Start implements smtp.Auth.
func (a *loginAuth) Start(s *smtp.ServerInfo) (string, []byte, error) {
	if !s.TLS {
		return "", nil, errors.New("the connection is not encrypted, so the password is not sent")
	}
	return "LOGIN", nil, nil
}

// Next implements smtp.Auth: the server asks for the name, then for the password.
func (a *loginAuth) Next(_ []byte, more bool) ([]byte, error) {
	a.asked++
	switch {
	case !more:
		return nil, nil
	case a.asked == 1:
		return []byte(a.user), nil
	case a.asked == 2:
		return []byte(a.password), nil
	}
	return nil, errors.New("the server requires an unsupported authentication step")
}
