package journal

import (
	"errors"
	"net"
	"regexp"
	"strconv"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/internal/format/email"
)

const secretName = "journal.password"

var (
	setServer = config.String("journal.server", "", checkServer, config.Cluster,
		"SMTP server of the archiving service: smtp://HOST[:PORT] (STARTTLS required, port 587) or smtps://HOST[:PORT] (TLS, port 465). Empty: no journaling.")
	setTo = config.String("journal.to", "", checkAddress, config.Cluster,
		"Email address of the journal mailbox at the archiving service. Required for journaling.")
	setFrom = config.String("journal.from", "", checkAddress, config.Cluster,
		"Envelope sender of journal emails, who receives bounces. Empty: the address in journal.to.")
	setUser = config.String("journal.user", "", checkUser, config.Cluster,
		"SMTP user name for journal.server. Set its password with muster secret set journal. Empty: no authentication.")
	setTokenURL = config.String("journal.token_url", "", email.CheckTokenURL, config.Cluster,
		"OAuth token endpoint for logging in to journal.server with XOAUTH2. The secret from muster secret set journal is then the client secret. Empty: log in with a password.")
	setClientID = config.String("journal.client_id", "", checkUser, config.Cluster,
		"OAuth client ID (application ID) for journal.token_url.")
	setAuthorities = config.Certificates("journal.authorities",
		"CA certificates (PEM) for verifying journal.server. Empty: use tls.trusted_cas and the system's CAs.")
	setMaxSize = config.Int("journal.max_size", 20<<20, 2<<20, 150<<20, config.Cluster,
		"Maximum size of a journal email, in bytes. A longer conversation is split, and a larger file is listed but not attached.").Size(config.Bytes)
	setConnections = config.Int("journal.connections", 1, 1, 16, config.Cluster,
		"Number of concurrent SMTP connections to journal.server.")
	setMaxLag = config.Duration("journal.max_lag", 12*time.Hour, time.Minute, 30*24*time.Hour, config.Cluster,
		"Maximum delay in sending a day's conversations to the email archiving service, counted from the end of that day. A longer delay raises the journal-lag alarm.")
)

// The checks use no parser of the standard library, because nodes of different releases must agree.
var (
	serverPattern  = regexp.MustCompile(`^(smtps?)://(?:([A-Za-z0-9._-]+)|\[([0-9A-Fa-f.]*:[0-9A-Fa-f:.]+)\])(?::([0-9]{1,5}))?/?$`)
	addressPattern = regexp.MustCompile(`^[A-Za-z0-9.!#$%&*+/=?^_{|}~-]{1,64}@[A-Za-z0-9.-]{1,253}$`)
)

type server struct {
	host, address string
	implicitTLS   bool
}

func parseServer(text string) (s server, ok bool) {
	m := serverPattern.FindStringSubmatch(text)
	if m == nil {
		return s, false
	}
	s.host, s.implicitTLS = m[2]+m[3], m[1] == "smtps"
	port := m[4]
	if port == "" {
		if port = "587"; s.implicitTLS {
			port = "465"
		}
	}
	n, err := strconv.ParseUint(port, 10, 16)
	s.address = net.JoinHostPort(s.host, port)
	return s, err == nil && n > 0
}

func checkServer(text string) error {
	if _, ok := parseServer(text); !ok && text != "" {
		return errors.New("must be smtp:// or smtps://, a host and an optional port, such as smtp://archive.example.com:25")
	}
	return nil
}

func checkAddress(text string) error {
	if text != "" && !addressPattern.MatchString(text) {
		return errors.New("must be one email address, such as journal@archive.example.com")
	}
	return nil
}

func checkUser(text string) error {
	if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return errors.New("must be one line")
	}
	return nil
}
