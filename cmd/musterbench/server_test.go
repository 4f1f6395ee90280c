package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/cmd/internal/localcluster"
	"muster/cmd/internal/modules"
	"muster/cmd/internal/node"
	"muster/cmd/internal/nodetest"
	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/load"
	"muster/cmd/musterbench/proc"
	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
	"muster/edges/http/adminapi"
	"muster/internal/network/sockets"
)

const (
	domain   = nodetest.Domain
	password = "secret, =strong="
	pattern  = "user%d@" + domain + ":" + password

	latency = 5 * time.Millisecond // of the proxy, so that virtual time advances in a closed loop
)

// server is a node with numbered users, behind a proxy that records the traffic and injects faults.
type server struct {
	localcluster.Node
	t     *testing.T
	users []target.User
	ca    string // PEM file
	proxy string // address, for direct TLS

	mu       sync.Mutex
	up, down filter // of what clients send and receive
	seen     strings.Builder
	conns    []net.Conn
}

// filter returns what the proxy passes on in place of a frame. nil passes everything. It runs with the server locked.
type filter func(frame string) string

// onVirtualTime runs a test with a server of so many users.
func onVirtualTime(t *testing.T, users int, test func(*testing.T, *server)) {
	t.Helper()
	nodetest.Run(t, func(t *testing.T) { test(t, newServer(t, users)) })
}

func newServer(t *testing.T, users int) *server {
	t.Helper()
	config, ca := nodetest.NewCluster(t)
	nodetest.StartReady(t, node.Open, node.Options{Config: config, Features: modules.Features(""), Logger: nodetest.Logger()})
	s := &server{t: t, ca: filepath.Join(t.TempDir(), "ca.pem"), Admin: adminapi.NewClient(config.Data)}
	s.Addresses = localcluster.Addresses{Client: config.ClientListen, ClientTLS: config.ClientTLSListen}
	s.must(os.WriteFile(s.ca, ca.PEM(), 0o600))
	s.must(s.Set(t.Context(), "c2s.unlimited_networks", "127.0.0.0/8", "presence.max_updates", "1000"))
	s.createUsers(users)

	certificate, err := ca.IssueSource(time.Now(), domain)
	s.must(err)
	listener := tls.NewListener(nodetest.Listen(t), &tls.Config{GetCertificate: certificate.GetCertificate})
	s.proxy = listener.Addr().String()
	go s.accept(listener, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}})
	t.Cleanup(s.disconnect)
	return s
}

func (s *server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

var verifiers = sync.OnceValues(func() (adminapi.NewUser, error) {
	return localcluster.WithPassword(password, []byte("musterbench-salt"))
})

func (s *server) createUsers(count int) {
	account, err := verifiers()
	s.must(err)
	s.users, err = target.Expand(pattern, 1, count)
	s.must(err)

	var all []adminapi.NewUser
	for _, u := range s.users {
		account.JID = u.JID()
		all = append(all, account)
	}
	s.must(s.CreateUsers(s.t.Context(), all))
}

func (s *server) openRegistration() {
	s.must(s.Set(s.t.Context(), "register.enabled", "true", "register.per_address_per_hour", "100"))
}

// befriend gives each user so many neighbors on the ring as contacts.
func (s *server) befriend(contacts int) {
	var pairs []adminapi.Pair
	for i, u := range s.users {
		for _, j := range target.Contacts(i, len(s.users), contacts) {
			pairs = append(pairs, adminapi.Pair{User: u.JID(), Contact: s.users[j].JID()})
		}
	}
	s.must(s.AddContacts(s.t.Context(), pairs))
}

// options returns how a client reaches the proxy, or with STARTTLS the node itself. It checks the certificate.
func (s *server) options(transport client.Transport) client.Options {
	config, err := client.TLSConfig(s.ca, domain, transport, false)
	s.must(err)
	o := client.Options{Address: s.proxy, Transport: transport, TLS: config, Mechanism: "SCRAM-SHA-1", Resource: "bench", Timeout: time.Minute}
	o.Dial = func(ctx context.Context, address string) (net.Conn, error) { return sockets.Dial(ctx, "tcp", address) }
	if transport == client.StartTLS {
		o.Address = s.Addresses.Client
	}
	return o
}

// env returns an Env that measures no process. Its two nodes are the same, so sessions can come back at either.
func (s *server) env() *load.Env {
	nodes := []target.Node{{Name: "one", DirectTLS: s.proxy, StartTLS: s.Addresses.Client}, {Name: "other", DirectTLS: s.proxy, StartTLS: s.Addresses.Client}}
	return &load.Env{
		Target:  &target.Target{Users: slices.Clone(s.users), Nodes: nodes},
		Options: s.options(client.Direct),
		Tree:    proc.New("/proc"),
		Workers: 4,
		Drain:   10 * time.Second,
		Log:     nodetest.Logger(),
	}
}

// metered is env with the CPU time and memory of this process.
func (s *server) metered() *load.Env {
	e := s.env()
	e.Tree = proc.New("/proc", os.Getpid())
	return e
}

// inject sets the filters, and forgets the traffic so far.
func (s *server) inject(up, down filter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.up, s.down = up, down
	s.seen.Reset()
}

// count returns how often a text has reached the proxy since inject.
func (s *server) count(text string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Count(s.seen.String(), text)
}

// logins counts the sessions that the node has bound.
func (s *server) logins() int { return s.count("</jid></bind>") + s.count("<bound ") }

func (s *server) tokenLogins() int { return s.count("mechanism='HT-SHA-256-NONE'><initial-response>") }

// disconnect breaks all connections.
func (s *server) disconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeAll()
}

// closeAll is disconnect for a filter.
func (s *server) closeAll() {
	for _, conn := range s.conns {
		_ = conn.Close()
	}
}

func (s *server) accept(listener net.Listener, toNode *tls.Config) {
	for {
		front, err := listener.Accept()
		if err != nil {
			return
		}
		raw, err := sockets.Dial(s.t.Context(), "tcp", s.Addresses.ClientTLS)
		if err != nil {
			_ = front.Close()
			continue
		}

		back := tls.Client(raw, toNode)
		s.mu.Lock()
		s.conns = append(s.conns, raw)
		s.mu.Unlock()
		go s.pass(front, back, &s.up)
		go s.pass(back, front, &s.down)
	}
}

// pass copies one direction of a connection through a filter.
func (s *server) pass(from, to net.Conn, f *filter) {
	defer to.Close()
	var scanner wire.Scanner
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		if bytes.Contains(buffer[:n], []byte("<stream:stream ")) {
			scanner.Reset()
		}

		var passed []byte
		s.mu.Lock()
		s.seen.Write(buffer[:n])
		_ = scanner.Feed(buffer[:n], func(frame []byte) error { // neither side sends too much
			if *f != nil {
				frame = []byte((*f)(string(frame)))
			}
			passed = append(passed, frame...)
			return nil
		})
		s.mu.Unlock()

		time.Sleep(latency)
		if _, err := to.Write(passed); err != nil {
			return
		}
	}
}

// replacing rewrites the matches of a regular expression.
func replacing(expression, with string) filter {
	compiled := regexp.MustCompile(expression)
	return func(frame string) string { return compiled.ReplaceAllString(frame, with) }
}

// losing drops every n-th frame that matches a regular expression.
func losing(n int, expression string) filter {
	compiled, count := regexp.MustCompile(expression), 0
	return func(frame string) string {
		if compiled.MatchString(frame) {
			count++
			if count%n == 0 {
				return ""
			}
		}
		return frame
	}
}

const chatMessage = `^<message [^>]*type=.chat.*`

var (
	duplicating = replacing(chatMessage, "$0$0")
	wrongProof  = replacing(`^(<success.*?>)[\w+/=]{20,}<`, "${1}dj1BQUFB<") // "v=AAAA"
)
