package scale

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/resuming"
	"muster/cmd/musterbench/webchat"
	"muster/cmd/musterbench/wire"
)

const (
	loginTimeout = 45 * time.Second
	writeTimeout = 5 * time.Second

	rosterGet = `<iq type='get' id='roster'><query xmlns='jabber:iq:roster'/></iq>`
	pingID    = "final-ping"
	ping      = `<iq type='get' id='` + pingID + `' to='` + domain + `'><ping xmlns='urn:xmpp:ping'/></iq>`

	loginStanzas = 2 // the roster request and initial presence
)

// session is a user's client, which logs in at the least loaded node.
type session struct {
	resuming.Client
	pool *pool
	user int

	// Used only by the client's goroutines, one at a time.
	node    int    // of the current connection or attempt
	release func() // frees the place in a limiter; nil if it has none
	backoff client.Backoff

	resumed bool
	lost    time.Time            // when it was last online
	status  string               // of its own presence
	pinging bool                 // the final ping is unanswered
	view    map[string]string    // status by full JID of available contacts; nil outside the sample
	login   *webLogin            // nil unless one is in progress
	rooms   map[string]*occupant // by JID
}

func newSession(p *pool, user int) *session {
	s := &session{pool: p, user: user, rooms: map[string]*occupant{}}
	s.Options = resuming.Options{Owner: s, JID: account(user).JID(), Ledger: p.ledger, SetupTimeout: loginTimeout, WriteTimeout: writeTimeout}
	return s
}

// Login implements resuming.Owner.
func (s *session) Login(ctx context.Context, id string, handled uint32) (*client.Conn, client.Managed, error) {
	if s.release == nil {
		s.release = s.pool.reconnects.acquire()
	}
	s.node = s.pool.reserve()
	login := client.ManagedLogin
	if s.pool.config.Web {
		login = client.WebLogin
	}
	return login(ctx, s.pool.options(s.user, s.node), account(s.user), id, handled)
}

// Server implements resuming.Owner.
func (s *session) Server() string { return s.pool.config.Addresses[s.node] }

// NewSession implements resuming.Owner.
func (s *session) NewSession() [][]byte {
	s.pinging = false
	clear(s.view)
	for _, o := range s.rooms {
		o.pending, o.joined = false, false
	}
	if s.pool.config.Web {
		s.login = &webLogin{requests: map[string]string{}}
		return nil
	}
	return [][]byte{[]byte(rosterGet), s.presence()}
}

// Connected implements resuming.Owner.
func (s *session) Connected(resumed bool) {
	if s.resumed = resumed; resumed {
		s.login.repeatRound()
	}
	s.continueLogin()
}

// Receive implements resuming.Owner.
func (s *session) Receive(frame []byte) {
	s.handle(frame)
	s.continueLogin()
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

// Disconnected implements resuming.Owner.
func (s *session) Disconnected(wasOnline bool, err error) time.Duration {
	if wasOnline {
		s.lost, s.backoff = time.Now(), client.Backoff{}
	}
	s.pool.disconnected(s.node, wasOnline, err)
	s.leaveLimiter()
	return s.backoff.Next()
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
	if s.pool.config.Web {
		inner += webchat.Caps()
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
		case "unavailable":
			delete(s.view, from)
			maps.DeleteFunc(s.view, func(full, _ string) bool { return strings.HasPrefix(full, from+"/") }) // a bare JID stands for all resources
		}
	case wire.Named(frame, "message"):
		s.fromRoom(frame)
	case wire.Named(frame, "iq"):
		switch id := wire.Attr(frame, "id"); string(wire.Attr(frame, "type")) {
		case "get", "set":
			var payload string
			if s.pool.config.Web && bytes.Contains(frame, []byte("disco#info")) {
				payload = webchat.DiscoInfo()
			}
			s.send(fmt.Appendf(nil, `<iq type='result' id='%s' to='%s'>%s</iq>`, id, domain, payload))
		case "result":
			s.pinging = s.pinging && string(id) != pingID
			s.loginAnswered(frame)
		case "error":
			s.loginAnswered(frame)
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
