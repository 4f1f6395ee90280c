package notify

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"mime"
	"mime/quotedprintable"
	"net/smtp"
	"net/textproto"
	"strings"
	"time"

	"muster/internal/outside"
)

// mailer sends mails about alarms: what is to be told at one time is one mail.
type mailer struct {
	server                 server
	from                   string
	to                     []string
	user, password, trusts string
}

func (s mailer) send(ctx context.Context, t *trail, all []Message) error {
	if s.password == "" && s.user != "" {
		return t.did("log in as "+s.user, errors.New("no password is set; set it with muster alarm secret mail"))
	}
	secure := trust(s.server.host, s.trusts)
	first := secure
	if s.server.scheme != "smtps" {
		first = nil
	}
	conn, err := dial(ctx, t, "tcp", s.server, first)
	if err != nil {
		return err
	}
	defer conn.Close()
	c, err := smtp.NewClient(conn, s.server.host)
	if err == nil {
		_, domain, _ := strings.Cut(s.from, "@")
		err = c.Hello(domain)
	}
	if err := t.did("greet the mail server", err); err != nil {
		return err
	}
	if s.server.scheme == "smtp" {
		err := errors.New("the server does not offer STARTTLS; smtp+plain:// sends without encryption")
		if ok, _ := c.Extension("STARTTLS"); ok {
			err = c.StartTLS(secure)
		}
		if err := t.did("encrypt with STARTTLS", err); err != nil {
			return err
		}
	}
	if s.user != "" {
		if err := t.did("log in as "+s.user, markReply(c.Auth(s.login(c)), outside.Rejected, "534", "535")); err != nil {
			return err
		}
	}
	if err := t.did("send from "+s.from, c.Mail(s.from)); err != nil {
		return err
	}
	var refused []error
	for _, to := range s.to {
		err := t.did("send to "+to, markReply(c.Rcpt(to), outside.Refused, "5", "450 4.2.2", "452 4.2.2")) // 4.2.2: mailbox full
		if outside.ClassOf(err) == outside.Refused {
			refused = append(refused, err)
		} else if err != nil {
			return err
		}
	}
	if len(refused) == len(s.to) { // such as a relay restriction: the alarms stay queued
		return outside.Temporary.Mark(refused[0])
	}
	w, err := c.Data()
	if err == nil {
		if _, err = w.Write(s.text(all)); err == nil {
			err = markReply(w.Close(), outside.Refused, "552", "554", "550 5.6")
		}
	}
	if err := t.did("send the message", err); err != nil {
		return err
	}
	_ = c.Quit() // the mail is taken
	if len(refused) > 0 {
		return refused[0]
	}
	return nil
}

// markReply gives err a class if it is an SMTP reply that begins with one of the prefixes.
func markReply(err error, class outside.Class, prefixes ...string) error {
	if reply, ok := errors.AsType[*textproto.Error](err); ok {
		for _, prefix := range prefixes {
			if strings.HasPrefix(fmt.Sprint(reply.Code, " ", reply.Msg), prefix) {
				return class.Mark(err)
			}
		}
	}
	return err
}

// login chooses what the server takes: Exchange offers LOGIN alone.
func (s mailer) login(c *smtp.Client) smtp.Auth {
	if _, offered := c.Extension("AUTH"); !strings.Contains(" "+offered+" ", " PLAIN ") && strings.Contains(" "+offered+" ", " LOGIN ") {
		return &loginAuth{user: s.user, password: s.password}
	}
	return smtp.PlainAuth("", s.user, s.password, s.server.host)
}

// loginAuth is the mechanism LOGIN, only where nobody can listen.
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

// text is the mail: its id is that of the last message, so that one that comes twice is seen as such.
func (s mailer) text(all []Message) []byte {
	last := all[len(all)-1]
	subject := last.title()
	if len(all) > 1 {
		subject = fmt.Sprintf("%s: %d alarm changes, most recently: %s", last.Cluster, len(all), strings.TrimPrefix(last.title(), last.Cluster+": "))
	}
	_, domain, _ := strings.Cut(s.from, "@")
	var b bytes.Buffer
	head := func(name, value string) { fmt.Fprintf(&b, "%s: %s\r\n", name, printable(value)) }
	head("From", s.from)
	head("To", strings.Join(s.to, ", "))
	head("Subject", mime.QEncoding.Encode("utf-8", printable(subject)))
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
	fmt.Fprintf(w, "muster status shows how the cluster is now.\r\n")
	_ = w.Close() // to memory
	return b.Bytes()
}
