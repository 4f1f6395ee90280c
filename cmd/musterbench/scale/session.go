package scale

import (
	"bytes"
	"context"
	"maps"
	"math/rand/v2"
	"strings"
	"syscall"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/wire"
)

const (
	loginTimeout = 45 * time.Second
	pageSetup    = time.Hour // a page limits each request, but not the whole login
	writeTimeout = 5 * time.Second

	rosterGet = `<iq type='get' id='roster'><query xmlns='jabber:iq:roster'/></iq>`
	pingID    = "final-ping"
	ping      = `<iq type='get' id='` + pingID + `' to='` + domain + `'><ping xmlns='urn:xmpp:ping'/></iq>`

	loginStanzas = 2 // the roster request and initial presence
)

// session is a user's client.
type session struct {
	client.Session
	pool *pool
	user int

	// Used only by the client's goroutines, one at a time.
	node    int    // of the current connection or attempt
	release func() // frees the place in a limiter; nil if it has none
	backoff client.Backoff
	dialer  *dialer // nil: the pool chooses the node

	resumed bool
	lost    time.Time            // when it was last online
	status  string               // of its own presence
	pinging bool                 // the final ping is unanswered
	view    map[string]string    // status by full JID of available contacts; nil outside the sample
	tab     *tab                 // nil with the minimal login
	rooms   map[string]*occupant // by JID

	ackTimeout  time.Duration // as learned from slow acknowledgements
	replacement *replacement  // nil while the connection answers
}

func newSession(p *pool, user int) *session {
	s := &session{pool: p, user: user, rooms: map[string]*occupant{}}
	s.SessionOptions = client.SessionOptions{Owner: s, JID: account(user).JID(), Ledger: p.ledger, SetupTimeout: loginTimeout, WriteTimeout: writeTimeout}
	page := p.config.page()
	if page != nil {
		s.tab = &tab{session: s, page: page}
	}

	if p.config.asPage() {
		open := func(ctx context.Context, node int) (*client.Conn, error) {
			if p.isDown(node) { // as the kernel would answer, but without taking CPU time from the other nodes
				return nil, syscall.ECONNREFUSED
			}
			return client.Dial(ctx, p.options(user, node), domain)
		}
		order := nodeOrder(p.config.Nodes, len(p.sessions)%p.config.Nodes)
		s.dialer = &dialer{Connection: page.Connection, open: open, failed: p.dialFailed, order: order}
		s.SetupTimeout = pageSetup
	}
	return s
}

// Login implements client.Owner.
func (s *session) Login(ctx context.Context, id string, handled uint32) (*client.Conn, client.Managed, error) {
	if s.release == nil {
		s.release = s.pool.reconnects.acquire()
	}
	if r := s.takeReplacement(); r != nil {
		return s.loginAsPage(ctx, <-r.opened, id, handled)
	}
	if s.choosesNode() {
		return s.loginAsPage(ctx, s.dialer.dial(ctx), id, handled)
	}

	s.node = s.pool.reserve()
	login := client.ManagedLogin
	if s.tab != nil {
		login = client.WebLogin
	}
	return login(ctx, s.pool.options(s.user, s.node), account(s.user), id, handled)
}

func (s *session) choosesNode() bool { return s.dialer != nil && !s.pool.balanced.Load() }

func (s *session) loginAsPage(ctx context.Context, opened attempt, id string, handled uint32) (*client.Conn, client.Managed, error) {
	s.node = opened.node
	s.pool.reserveAt(s.node)
	if opened.err != nil {
		return nil, client.Managed{}, opened.err
	}

	o := s.pool.options(s.user, s.node)
	o.Dialed, o.Timeout = opened.conn, s.dialer.LoginTime.Duration()
	conn, m, err := client.WebLogin(ctx, o, account(s.user), id, handled)
	if err == nil {
		s.dialer.loggedIn(s.node)
	}
	return conn, m, err
}

// Server implements client.Owner.
func (s *session) Server() string { return s.pool.config.Addresses[s.node] }

// NewSession implements client.Owner.
func (s *session) NewSession() [][]byte {
	s.pinging = false
	clear(s.view)
	for _, o := range s.rooms {
		o.pending, o.joined, o.unanswered = false, false, nil
	}
	if s.tab != nil {
		s.tab.beginLogin()
		return nil
	}
	return [][]byte{[]byte(rosterGet), s.presence()}
}

// Connected implements client.Owner.
func (s *session) Connected(resumed bool) {
	s.resumed = resumed
	if s.tab != nil {
		s.tab.heard = time.Now()
		if resumed {
			s.tab.beginResumption()
		}
	}
	s.continueLogin()
}

// Receive implements client.Owner.
func (s *session) Receive(frame []byte) {
	if s.tab != nil {
		s.tab.hear(frame)
	}
	s.handle(frame)
	s.continueLogin()
}

// advanceLogin reports whether the login or resumption is complete. s is locked.
func (s *session) advanceLogin() bool {
	if s.tab != nil {
		return s.tab.advance()
	}
	return s.Acknowledged() >= loginStanzas
}

func (s *session) continueLogin() {
	if s.Online() || s.LoggedOut() || !s.advanceLogin() {
		return
	}
	if s.rooms[allHandsRoom] != nil {
		s.join(allHandsRoom) // a new session is in no room
	}
	s.SetOnline()
	s.pool.connected(s.node, s.resumed, s.lost)
	s.leaveLimiter()
}

// Disconnected implements client.Owner.
func (s *session) Disconnected(wasOnline bool, err error) time.Duration {
	if wasOnline {
		s.lost, s.backoff = time.Now(), client.Backoff{}
	}
	s.pool.disconnected(s.node, wasOnline, err)
	s.leaveLimiter()
	if s.tab != nil {
		s.tab.keepalive = keepalive{}
	}

	switch {
	case s.replacement != nil:
	case s.dialer == nil, !wasOnline && !s.choosesNode():
		return s.backoff.Next()
	case wasOnline && s.pool.config.hidden(s.user):
		return rand.N(s.dialer.HiddenDelay.Duration() + 1)
	}
	return 0
}

func (s *session) leaveLimiter() {
	if s.release != nil {
		s.release()
		s.release = nil
	}
}

func (s *session) presence() []byte {
	var inner string
	if s.status != "" {
		inner = `<status>` + s.status + `</status>`
	}
	if s.tab != nil {
		inner += s.tab.page.Caps.Element
	}
	if inner == "" {
		return []byte(`<presence/>`)
	}
	return []byte(`<presence>` + inner + `</presence>`)
}

// handle processes one inbound frame. s is locked.
func (s *session) handle(frame []byte) {
	switch {
	case wire.Named(frame, "presence"):
		if s.fromRoom(frame) || s.view == nil {
			return
		}
		switch from := string(wire.Attr(frame, "from")); string(wire.Attr(frame, "type")) {
		case "":
			s.view[from] = string(wire.Text(frame, "status"))
			if strings.HasSuffix(from, composedResource) {
				s.pool.count(Activity{CallsSeen: 1})
			}
		case "unavailable":
			delete(s.view, from)
			maps.DeleteFunc(s.view, func(full, _ string) bool { return strings.HasPrefix(full, from+"/") }) // a bare JID stands for all resources
		}
	case wire.Named(frame, "message"):
		if bytes.Contains(frame, []byte(nsChatStates)) && string(wire.Attr(frame, "type")) == "chat" {
			s.pool.count(Activity{ChatStatesReceived: 1})
		}
		if !s.fromRoom(frame) && s.tab != nil {
			s.tab.takeMessage(frame)
		}
	case wire.Named(frame, "iq"):
		switch id := wire.Attr(frame, "id"); string(wire.Attr(frame, "type")) {
		case "get", "set":
			var payload string
			if s.tab != nil && bytes.Contains(frame, []byte("disco#info")) {
				payload = s.tab.page.Caps.DiscoInfo
			}
			s.send(client.IQ("result", string(id), domain, payload))
		case "result":
			s.pinging = s.pinging && string(id) != pingID
			fallthrough
		case "error":
			if s.tab != nil {
				s.tab.answered(frame)
			}
		}
	case wire.Named(frame, "/stream:stream"):
		s.Disconnect()
	}
}

// send queues a stanza and, unless it is an IQ, requests an acknowledgement. s is locked.
func (s *session) send(stanza []byte) {
	if wire.Named(stanza, "iq") {
		s.Queue(stanza)
	} else {
		s.Send(stanza)
	}
}

// ifOnline calls act with s locked if the client is online, and reports whether it did.
func (s *session) ifOnline(act func(*session)) bool {
	s.Lock()
	defer s.Unlock()
	online := s.Online()
	if online {
		act(s)
	}
	return online
}
