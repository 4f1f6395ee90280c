package scale

import (
	"bytes"
	"fmt"
	"strings"

	"muster/cmd/musterbench/webchat"
	"muster/cmd/musterbench/wire"
)

// webLogin is a session's progress through the web chat's login.
type webLogin struct {
	round    int               // the next one
	requests map[string]string // namespaces of the unanswered requests, by ID
}

// advanceLogin sends the next round once the previous one is answered, and reports whether the login is complete. s is locked.
func (s *session) advanceLogin() bool {
	if !s.pool.config.Web {
		return s.Acknowledged() >= loginStanzas
	}
	for s.login != nil && len(s.login.requests) == 0 && !s.joining() {
		if s.login.round == webchat.Rounds() {
			s.login = nil
			s.RequestAck() // as the page does after a silence
		} else {
			s.sendRound()
		}
	}
	return s.login == nil
}

func (s *session) sendRound() {
	users := s.pool.config.Users
	model := webchat.Login{Local: account(s.user).Local, Domain: domain, Stranger: account((s.user + users/2) % users).JID(), Rooms: s.pool.teams.roomsOf(s.user)}
	for i, stanza := range model.Round(s.login.round) {
		room, _, isJoin := strings.Cut(string(wire.Attr([]byte(stanza), "to")), "/")
		switch rest, isRequest := strings.CutPrefix(stanza, "<iq "); {
		case isRequest:
			id := fmt.Sprintf("login-%d-%d", s.login.round, i)
			s.login.requests[id] = string(wire.Attr([]byte(rest[strings.IndexByte(rest, '<'):]), "xmlns"))
			s.send([]byte("<iq id='" + id + "' " + rest))
		case isJoin:
			s.join(room)
		default:
			s.send(s.presence())
		}
	}
	s.login.round++
}

// repeatRound prepares for a resumed login, whose answers may have been lost with a node.
func (l *webLogin) repeatRound() {
	if l != nil && len(l.requests) > 0 {
		l.round--
		clear(l.requests)
	}
}

// loginAnswered takes an IQ result or error. Like the page, the login continues after an error. s is locked.
func (s *session) loginAnswered(frame []byte) {
	if s.login == nil {
		return
	}
	id := string(wire.Attr(frame, "id"))
	namespace, ok := s.login.requests[id]
	delete(s.login.requests, id)
	emptyNode := strings.HasSuffix(namespace, "/pubsub") && bytes.Contains(frame, []byte("<item-not-found"))
	if ok && string(wire.Attr(frame, "type")) == "error" && !emptyNode {
		s.pool.refused(namespace)
	}
}
