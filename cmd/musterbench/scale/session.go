package scale

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/webchat"
	"muster/cmd/musterbench/wire"
	"muster/internal/fault"
	"muster/internal/process/pause"
)

const (
	loginTimeout = 45 * time.Second
	writeTimeout = 5 * time.Second

	ackRequest = `<r xmlns='urn:xmpp:sm:3'/>`
	rosterGet  = `<iq type='get' id='roster'><query xmlns='jabber:iq:roster'/></iq>`
	pingID     = "final-ping"
	ping       = `<iq type='get' id='` + pingID + `' to='` + domain + `'><ping xmlns='urn:xmpp:ping'/></iq>`

	loginStanzas = 2 // the roster request and initial presence
)

// session is a client with stream management (XEP-0198) that reconnects until it logs out.
type session struct {
	pool *pool
	user int

	mu        sync.Mutex
	conn      *client.Conn // nil while disconnected
	online    bool         // connected, and the login is complete
	lost      time.Time    // when it was last online
	loggedOut bool
	id        string               // for resumption
	handled   uint32               // inbound stanzas
	acked     uint32               // outbound stanzas
	unacked   [][]byte             // sent after those
	status    string               // of its own presence
	pinging   bool                 // the final ping is unanswered
	view      map[string]string    // status by full JID of available contacts; nil outside the sample
	login     *webLogin            // nil unless one is in progress
	rooms     map[string]*occupant // by JID
}

// run keeps the session connected. It calls started when the first attempt has succeeded or failed.
func (s *session) run(ctx context.Context, started func()) {
	var backoff client.Backoff
	for release := started; ; release = s.pool.reconnects.acquire() {
		if s.attempt(ctx, sync.OnceFunc(release)) {
			backoff = client.Backoff{}
		}
		s.mu.Lock()
		done := s.loggedOut
		s.mu.Unlock()
		if done || pause.For(ctx, backoff.Next()) != nil {
			return
		}
	}
}

// attempt serves one connection to its end, and reports whether the client came online.
func (s *session) attempt(ctx context.Context, release func()) bool {
	defer release()
	node := s.pool.reserve()
	var conn *client.Conn
	var resumed bool
	// The TLS handshake grows the stack. On its own goroutine, idle clients do not retain that memory.
	result := make(chan error)
	go func() {
		var err error
		conn, resumed, err = s.connect(ctx, node)
		result <- err
	}()
	if err := <-result; err != nil {
		s.pool.disconnected(node, false, err)
		return false
	}
	receive := func(frame []byte) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.handle(frame)
		if !s.online && s.advanceLogin() {
			if s.rooms[allHandsRoom] != nil {
				s.join(allHandsRoom) // a new session is in no room
			}
			s.online = true
			_ = conn.SetReadDeadline(time.Time{})
			s.pool.connected(node, resumed, s.lost)
			release()
		}
	}
	receive(nil) // a resumed session is online before its first frame
	err := conn.Serve(receive)
	_ = conn.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	wasOnline := s.online
	if wasOnline {
		s.lost = time.Now()
	}
	s.conn, s.online = nil, false
	s.pool.disconnected(node, wasOnline, err)
	return wasOnline
}

// connect resumes the session or, if the server no longer has it, binds a new one. It retransmits unacknowledged stanzas.
func (s *session) connect(ctx context.Context, node int) (*client.Conn, bool, error) {
	login := minimalLogin
	if s.pool.config.Web {
		login = client.WebLogin
	}
	conn, m, err := login(ctx, s.pool.options(s.user, node), account(s.user), s.id, s.handled)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.acknowledge(m.Answer); wire.Named(m.Answer, "failed") {
		s.id = ""
	}
	if err != nil {
		return nil, false, err
	}
	_ = conn.SetDeadline(time.Now().Add(loginTimeout))
	if m.Resumed {
		s.login.repeatRound()
	} else {
		s.reset()
	}
	s.conn, s.id = conn, m.ID
	s.pool.ledger.connect(s.user, time.Now())
	if len(s.unacked) > 0 {
		s.write(append(slices.Clip(s.unacked), []byte(ackRequest))...)
	}
	return conn, m.Resumed, nil
}

// minimalLogin is client.WebLogin with the separate steps of RFC 6120 and XEP-0198.
func minimalLogin(ctx context.Context, o client.Options, user target.User, id string, handled uint32) (conn *client.Conn, m client.Managed, err error) {
	if conn, err = client.Login(ctx, o, user); err != nil {
		return nil, m, err
	}
	_ = conn.SetDeadline(time.Now().Add(loginTimeout))
	if id != "" {
		m.Answer, err = conn.Resume(id, handled)
		m.ID, m.Resumed = id, err == nil
	}
	if id == "" || fault.Is(err, fault.NotFound) {
		if err = conn.Bind(resource); err == nil {
			m.ID, err = conn.Enable()
		}
	}
	if err != nil {
		_ = conn.Close()
	}
	return conn, m, err
}

// reset begins a new session, carrying over unacknowledged messages. s.mu is held.
func (s *session) reset() {
	s.unacked = slices.DeleteFunc(s.unacked, func(stanza []byte) bool { return !wire.Named(stanza, "message") })
	if s.pool.config.Web {
		s.login = &webLogin{requests: map[string]string{}}
	} else {
		s.unacked = append([][]byte{[]byte(rosterGet), s.presence()}, s.unacked...)
	}
	s.acked, s.handled, s.pinging = 0, 0, false
	clear(s.view)
	for _, o := range s.rooms {
		o.pending, o.joined = false, false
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

// acknowledge applies the h attribute of <a/>, <resumed/> or <failed/>. s.mu is held.
func (s *session) acknowledge(frame []byte) {
	h, err := strconv.ParseUint(string(wire.Attr(frame, "h")), 10, 32)
	if err != nil {
		return
	}
	n := int(h) - int(s.acked)
	if n > len(s.unacked) || n < 0 && !wire.Named(frame, "failed") {
		s.pool.violation(fmt.Sprintf("%s received %s with %d stanzas acknowledged and %d outstanding", account(s.user).JID(), frame, s.acked, len(s.unacked)))
	}
	n = max(0, min(n, len(s.unacked)))
	for _, stanza := range s.unacked[:n] {
		s.pool.ledger.acknowledge(wire.Attr(stanza, "id"))
	}
	s.acked, s.unacked = uint32(h), slices.Delete(s.unacked, 0, n)
}

// handle processes one inbound frame. s.mu is held.
func (s *session) handle(frame []byte) {
	switch {
	case wire.Named(frame, "presence"):
		s.handled++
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
	case wire.Named(frame, "r"):
		s.write(fmt.Appendf(nil, `<a xmlns='urn:xmpp:sm:3' h='%d'/>`, s.handled))
	case wire.Named(frame, "a"):
		s.acknowledge(frame)
	case wire.Named(frame, "message"):
		s.handled++
		if s.fromRoom(frame) {
			return
		}
		if id := wire.Attr(frame, "id"); string(wire.Attr(frame, "type")) == "error" {
			s.pool.ledger.bounce(id, s.user, string(frame))
		} else {
			s.pool.ledger.deliver(id, s.user, time.Now())
		}
	case wire.Named(frame, "iq"):
		s.handled++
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
		_ = s.conn.Close()
	}
}

// send queues a stanza and, unless it is an IQ, requests an acknowledgement. s.mu is held.
func (s *session) send(stanza []byte) {
	if wire.Named(stanza, "iq") {
		s.queue(stanza)
	} else {
		s.queue(stanza, []byte(ackRequest))
	}
}

// queue transmits a stanza and the elements after it, and retains the stanza until it is acknowledged. s.mu is held.
func (s *session) queue(elements ...[]byte) {
	s.unacked = append(s.unacked, elements[0])
	s.write(elements...)
}

// write closes the connection on failure, which makes the reader reconnect. s.mu is held.
func (s *session) write(elements ...[]byte) {
	if s.conn == nil {
		return
	}
	_ = s.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	if s.conn.SendAll(elements...) != nil {
		_ = s.conn.Close()
	}
}

// ifOnline calls act with s.mu held if the client is online, and reports whether it did.
func (s *session) ifOnline(act func(*session)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.online {
		act(s)
	}
	return s.online
}
