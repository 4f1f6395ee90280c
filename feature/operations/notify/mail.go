package notify

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"mime"
	"mime/quotedprintable"
	"strings"
	"time"

	"muster/internal/format/email"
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
		return t.did("log in as "+s.user, errors.New("no password is set; set it with muster secret set mail"))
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
	o := email.Options{Host: s.server.host, From: s.from, User: s.user, Password: s.password, Refusals: []string{"552", "554", "550 5.6"},
		Step: func(what string, err error) error {
			if errors.Is(err, email.ErrNoStartTLS) {
				err = fmt.Errorf("%w; smtp+plain:// sends without encryption", err)
			}
			return t.did(what, err)
		}}
	if s.server.scheme == "smtp" {
		o.StartTLS, o.Policy = secure, t.policy
	}
	session, err := email.Open(conn, o)
	if err != nil {
		return err
	}
	skipped, err := session.Envelope(s.to...)
	if err == nil {
		err = session.Data(s.text(all))
	}
	if err != nil {
		return err
	}
	session.Quit()
	return skipped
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
