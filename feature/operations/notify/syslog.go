package notify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"muster/internal/security/certs"
	"muster/internal/security/tlspolicy"
)

const (
	facility  = 3               // daemons
	maxPacket = 2048            // bytes that receivers should take over UDP (RFC 5424 section 6.1)
	farewell  = 2 * time.Second // for a receiver to refuse what it was sent
)

// newSyslog sends alarms to a syslog server: RFC 5424, over TLS as RFC 5425 says, over TCP with the same frames, over UDP (RFC 5426).
func newSyslog(to server, node, authorities string, own *certs.Set) sender {
	return one(func(ctx context.Context, t *trail, m Message) error {
		text := syslogLine(node, m)
		if to.scheme == "udp" {
			c, err := dial(ctx, t, "udp", to, nil)
			if err != nil {
				return err
			}
			defer c.Close()
			_, err = c.Write([]byte(strings.ToValidUTF8(text[:min(len(text), maxPacket)], "")))
			return t.did("send the message (UDP delivery is unconfirmed)", err)
		}
		if to.scheme == "tcp" {
			return sendFrame(ctx, t, to, nil, text)
		}

		secure := trust(to.host, authorities)
		secure.Identity = own

		before := len(t.steps)
		var last error // the trail shows the last attempt
		fallback := tlspolicy.Fallback{AnonymousFirst: true}
		_, _ = fallback.Try(ctx, to.host, *secure, func(link tlspolicy.Link) error {
			t.steps = t.steps[:before]
			last = sendFrame(ctx, t, to, &link, text)
			return last
		})
		return last
	})
}

func sendFrame(ctx context.Context, t *trail, to server, secure *tlspolicy.Link, text string) error {
	c, err := dial(ctx, t, "tcp", to, secure)
	if err != nil {
		return err
	}
	defer c.Close()

	text += "\n" // counted too, for receivers that split at line feeds instead
	if _, err = fmt.Fprintf(c, "%d %s", len(text), text); err == nil {
		err = refused(c)
	}
	return t.did("send the message", err)
}

// refused says that there is no more, and waits a moment for the receiver's side: it answers nothing, but it may break off.
func refused(c net.Conn) error {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		if err := half.CloseWrite(); err != nil {
			return err
		}
	}
	_ = c.SetReadDeadline(time.Now().Add(farewell))
	_, err := c.Read(make([]byte, 1))
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}
	return err
}

// syslogLine writes a message as RFC 5424 section 6 has it. The severities are its own: critical 2, warning 4, notice 5.
func syslogLine(node string, m Message) string {
	severity := map[string]int{"critical": 2, "warning": 4}[m.Severity]
	if m.State != raised || severity == 0 {
		severity = 5
	}
	const origin = "[origin software=\"muster\"]"
	return fmt.Sprintf("<%d>1 %s %s muster - alarm-%s %s \uFEFF%s alarm=%s id=%s incident=%s",
		facility*8+severity, m.At.UTC().Format("2006-01-02T15:04:05.000Z"), word(node), m.State, origin, printable(m.Text), word(m.Name), m.ID, m.Incident)
}

// word makes a name fit for a header's field.
func word(s string) string {
	s = strings.Map(func(r rune) rune {
		if r <= ' ' || r > '~' {
			return '_'
		}
		return r
	}, s)
	if s == "" {
		return "-"
	}
	return s[:min(len(s), 255)]
}
