package message_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"muster/feature/messaging/carbons"
	"muster/feature/messaging/message"
	"muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/testutil/routertest"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// server is a node alone: the real router with both logs in memory.
type server struct {
	t        *testing.T
	r        *router.Router
	control  *routertest.Log
	messages *routertest.Replica
	log      *writer // of messages
	feature  *message.Feature
	logged   lines
}

// lines is what was logged as a warning or an error.
type lines struct {
	mu  sync.Mutex
	all strings.Builder
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.all.Write(b)
}

// writer counts and delays the records of a log.
type writer struct {
	mu      sync.Mutex
	log     *routertest.Log
	held    chan struct{} // if set, records wait until it is closed
	records []int         // how many messages each had
}

func (w *writer) Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	w.mu.Lock()
	held, puts := w.held, 0
	for _, e := range entries {
		if e.Kind == log.MessagePut {
			puts++
		}
	}
	if puts > 0 {
		w.records = append(w.records, puts)
	}
	w.mu.Unlock()
	if held != nil {
		<-held
	}
	return w.log.Propose(ctx, entries...)
}

// serve runs fn in a bubble, with a server of the users alice, bob and carol. What the server warns of fails the test.
func serve(t *testing.T, fn func(s *server)) { t.Helper(); serveWith(t, nil, fn) }

// serveWith is serve with settings.
func serveWith(t *testing.T, settings map[string]string, fn func(s *server)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := routertest.Alone(t, []fsm.Module{cluster.Module(), config.Module(), user.Module()}, []fsm.Module{state.Module()})
		s := &server{t: t, control: n.Cluster.Control, messages: n.Messages, log: &writer{log: n.Cluster.Messages}, feature: message.New(nil)}
		s.control.Must(config.AddDomainEntry("example.com"))
		for name, value := range settings {
			s.control.Must(config.SetEntry(name, value, 0))
		}
		verifier := user.Verifier{Iterations: 4096, Salt: make([]byte, 16), StoredKey: make([]byte, 32), ServerKey: make([]byte, 32)}
		for _, name := range []string{"alice", "bob", "carol"} {
			s.control.Must(user.CreateEntry(user.User{Name: name + "@example.com", IM: true, Presence: true, SHA256: verifier}))
		}

		var err error
		s.r, err = router.New(router.Options{NodeID: 1, State: n.Control.M, Live: n.Live, Proposer: s.control, PresenceStore: n.Presence,
			Features: []router.Feature{s.feature, carbons.New()}, Messages: s.messages.M, MessageLog: s.log,
			Incarnation: n.Incarnation, Logger: slog.New(slog.NewTextHandler(&s.logged, &slog.HandlerOptions{Level: slog.LevelWarn}))})
		if err != nil {
			t.Fatal(err)
		}
		s.messages.M.OnApply(s.r.MessageChanges)
		if err := s.r.Start(); err != nil {
			t.Fatal(err)
		}
		fn(s)
		synctest.Wait()
		if err := s.r.Stop(t.Context()); err != nil {
			t.Error(err)
		}
		if said := s.logged.all.String(); said != "" {
			t.Errorf("the server warned:\n%s", said)
		}
	})
}

// client is a session's client that confirms what it gets unless it is deaf.
type client struct {
	s    *server
	sess *router.Session
	deaf bool

	mu  sync.Mutex
	got []*stanza.Packet
}

// Deliver implements router.Sink.
func (c *client) Deliver(p *stanza.Packet) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.got = append(c.got, p)
	return nil
}

// End implements router.Sink.
func (c *client) End(stanza.StreamCondition, string) {
	if c.sess != nil {
		go c.sess.End(false, nil)
	}
}

// login binds a session; the address may have no resource.
func (s *server) login(address string) *client {
	s.t.Helper()
	j := jid.MustParse(address)
	c := &client{s: s}
	sess, err := s.r.Bind(s.t.Context(), router.BindRequest{User: j.Bare(), Resource: j.Resource, Sink: c, Transport: "c2s", Remote: "test"})
	if err != nil {
		s.t.Fatal(err)
	}
	c.sess = sess
	return c
}

// online is login for a client that is available.
func (s *server) online(address string) *client {
	s.t.Helper()
	c := s.login(address)
	c.send("<presence/>")
	synctest.Wait()
	return c
}

func (c *client) send(xml string) {
	c.s.t.Helper()
	p, err := stanza.ParsePacket([]byte(xml))
	if err != nil {
		c.s.t.Fatal(err)
	}
	p.From = c.sess.JID()
	if err := c.sess.Receive(context.Background(), p); err != nil {
		c.s.t.Fatal(err)
	}
	synctest.Wait()
}

// leave ends the session; what the client did not confirm is given back.
func (c *client) leave() {
	var rest []*stanza.Packet
	if c.deaf {
		rest = c.got
	}
	c.sess.End(true, rest)
	synctest.Wait()
}

// take returns the messages that came since the last take, and confirms them.
func (c *client) take() (out []*stanza.Packet) {
	synctest.Wait()
	c.mu.Lock()
	got := c.got
	if !c.deaf {
		c.got = nil
	}
	c.mu.Unlock()
	for _, p := range got {
		if p.Kind == stanza.KindMessage {
			out = append(out, p)
		}
	}
	if !c.deaf && len(out) > 0 {
		c.sess.Acknowledged(out)
	}
	return out
}

// want fails the test unless exactly these texts came since the last take.
func (c *client) want(texts ...string) {
	c.s.t.Helper()
	var got []string
	for _, p := range c.take() {
		if b, ok := p.Child(stanza.NSClient, "body"); ok {
			got = append(got, p.Element(b).Text())
		} else {
			got = append(got, string(p.Inner))
		}
	}
	if !slices.Equal(got, texts) {
		c.s.t.Errorf("%s got %q, want %q", c.sess.JID(), got, texts)
	}
}
