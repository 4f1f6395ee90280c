package notify

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"mime"
	"mime/quotedprintable"
	"net"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/internal/format/email"
	"muster/internal/outside"
	"muster/internal/security/tlspolicy"
)

// mailAccount is the mail server and the login to it.
type mailAccount struct {
	server                 server
	user, password, trusts string
	tokenURL, clientID     string // with OAuth, password is the client secret
}

// mailer sends mails about alarms: what is to be told at one time is one mail.
type mailer struct {
	mailAccount
	from string
	to   []string

	tokens *email.Tokens
	hub    *outside.Hub

	postponed *postponed // nil: a deferred recipient is skipped
}

func (f *Feature) mailer(live *config.Live, secret string) mailer {
	m := mailer{to: split(live.String(setMailTo)), from: live.String(setMailFrom), tokens: &f.tokens, hub: f.hub,
		mailAccount: mailAccount{user: live.String(setMailUser), password: secret, trusts: live.String(setAuthorities),
			tokenURL: live.String(setMailTokenURL), clientID: live.String(setMailClientID)}}
	m.server, _ = parseServer(live.String(setMailServer), mailPorts)
	if m.from == "" && len(m.to) > 0 {
		m.from = m.to[0]
	}
	return m
}

// open returns a session that is logged in, and its connection for the caller to close.
func (s mailer) open(ctx context.Context, t *trail) (*email.Session, net.Conn, error) {
	if s.password == "" && s.user != "" {
		return nil, nil, t.did("log in as "+s.user, errors.New("no password is set; set it with muster secret set mail"))
	}
	secure := trust(s.server.host, s.trusts)
	first := secure
	if s.server.scheme != "smtps" {
		first = nil
	}
	conn, err := dial(ctx, t, "tcp", s.server, first)
	if err != nil {
		return nil, nil, err
	}

	o := email.Options{Host: s.server.host, From: s.from, User: s.user, Password: s.password,
		Step: func(what string, err error) error {
			if errors.Is(err, email.ErrNoStartTLS) {
				err = fmt.Errorf("%w; smtp+plain:// sends without encryption", err)
			}
			return t.did(what, err)
		}}
	if s.server.scheme == "smtp" {
		o.StartTLS, o.Policy = secure, t.policy
	}
	if s.tokenURL != "" {
		app := email.Application{TokenURL: s.tokenURL, ClientID: s.clientID, Secret: s.password}
		o.OAuth = s.tokens.Login(ctx, app, s.hub.Transport(tlspolicy.Link{CAs: s.trusts}))
	}

	session, err := email.Open(conn, o)
	if err != nil {
		_ = conn.Close()
		return nil, nil, err
	}
	return session, conn, nil
}

func (s mailer) send(ctx context.Context, t *trail, all []Message) error {
	session, conn, err := s.open(ctx, t)
	if err != nil {
		return err
	}
	defer conn.Close()

	message := s.text(all)
	refused, err := session.Envelope(s.to...)
	if err == nil {
		err = session.Data(message)
	}
	if email.Deferred(err) { // no recipient has it, so it stays queued
		return outside.Temporary.Mark(err)
	}
	if err != nil {
		return err
	}
	session.Quit()

	var skipped error
	for _, r := range refused {
		if !email.Deferred(r.Err) || !s.postponed.add(r.To, message) {
			skipped = cmp.Or(skipped, r.Err)
		}
	}
	return skipped
}

// sendTo sends one email on a connection of its own. The error has the class Refused if it concerns only that email.
func (s mailer) sendTo(ctx context.Context, to string, message []byte) error {
	session, conn, err := s.open(ctx, &trail{channel: mail, secrets: []string{s.password}, policy: s.hub.TLS()})
	if err != nil {
		return err
	}
	defer conn.Close()

	if err = session.EnvelopeTo(to); err == nil {
		err = session.Data(message)
	}
	if err == nil {
		session.Quit()
	}
	return err
}

// text is the mail: its id is that of the last message, so that one that comes twice is seen as such.
func (s mailer) text(all []Message) []byte {
	last := all[len(all)-1]
	_, domain, _ := strings.Cut(s.from, "@")
	var b bytes.Buffer
	head := func(name, value string) { fmt.Fprintf(&b, "%s: %s\r\n", name, printable(value)) }
	head("From", s.from)
	head("To", strings.Join(s.to, ", "))
	head("Subject", mime.QEncoding.Encode("utf-8", printable(subjectOf(all))))
	head("Date", last.At.Format(time.RFC1123Z))
	head("Message-ID", "<"+last.ID+"@"+domain+">")
	head("Auto-Submitted", "auto-generated") // no answers from who is on holiday
	head("MIME-Version", "1.0")
	head("Content-Type", "text/plain; charset=utf-8")
	head("Content-Transfer-Encoding", "quoted-printable")
	b.WriteString("\r\n")
	w := quotedprintable.NewWriter(&b)
	for _, m := range all {
		fmt.Fprintf(w, "%s\r\n    %s\r\n\r\n", printable(m.title()), printable(m.Reason))
		fmt.Fprintf(w, "    since %s, reported by %s\r\n", m.Since.UTC().Format("2006-01-02 15:04:05 UTC"), strings.Join(m.Nodes, ", "))
		if m.State == cleared {
			fmt.Fprintf(w, "    over at %s\r\n", m.At.UTC().Format("2006-01-02 15:04:05 UTC"))
		}
		fmt.Fprintf(w, "    id %s\r\n\r\n", m.ID)
	}
	fmt.Fprintf(w, "Run muster status for the current state.\r\n")
	_ = w.Close() // to memory
	return b.Bytes()
}
