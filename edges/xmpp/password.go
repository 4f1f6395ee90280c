package xmpp

import (
	"encoding/binary"
	"time"

	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/auth/sasl"
	"muster/internal/jid"
	"muster/router/stanza"
)

// A new password ends the sessions that were opened with another one: it may have been set because a phone is
// lost. Each node ends its own, since it knows which password each was opened with. The entry of the new
// password says what it keeps; tokens end by themselves, as they derive from the password.

// passwordMark tells the passwords of an account apart.
func passwordMark(storedKey []byte) uint64 {
	if len(storedKey) < 8 {
		return 0
	}
	return binary.BigEndian.Uint64(storedKey)
}

// Changes follows the directory of users. It does not wait.
func (s *Server) Changes(changes []fsm.Change) {
	for _, c := range changes {
		if c.Table != user.Table || c.Before == nil {
			continue
		}
		_, before, after, _ := user.DecodeChange(c)
		if after != nil && passwordMark(before.SHA256.StoredKey) != passwordMark(after.SHA256.StoredKey) {
			go s.endOutdated(*after)
		}
	}
}

// endOutdated ends the sessions on this node that were opened with an earlier password of u, but those that it keeps.
func (s *Server) endOutdated(u user.User) {
	account, err := jid.Parse(u.Name)
	if err != nil {
		return
	}
	for _, one := range s.sessionsOf(account) {
		one.endIfOutdated(u)
	}
}

func (s *session) endIfOutdated(u user.User) {
	s.mu.Lock()
	resource := s.full.Resource
	s.mu.Unlock()
	if s.password.Load() == passwordMark(u.SHA256.StoredKey) || u.Kept.Sessions || resource != "" && resource == u.Kept.Resource ||
		!s.run.srv.o.Live.Bool(EndOnPassword) {
		return
	}
	s.End(stanza.StreamNotAuthorized, "the password was changed")
}

// sessionsOf returns the account's sessions on this node, those included that wait for their client.
func (s *Server) sessionsOf(account jid.JID) []*session {
	r := s.running()
	if r == nil {
		return nil
	}
	found := map[*session]bool{}
	r.streams.each(func(st *stream) {
		if one := st.sess.Load(); one != nil && one.user == account {
			found[one] = true
		}
	})
	for _, one := range r.resumable.all() {
		if one.user == account {
			found[one] = true
		}
	}
	out := make([]*session, 0, len(found))
	for one := range found { // order: they end one by one, in any
		one.mu.Lock()
		over := one.over
		one.mu.Unlock()
		if !over {
			out = append(out, one)
		}
	}
	return out
}

// Sessions returns how many sessions an account has on this node, also those that show no presence or have lost their connection.
func (s *Server) Sessions(account jid.JID) int { return len(s.sessionsOf(account)) }

// Client is a session of an account on this node.
type Client struct {
	Resource string
	Address  string    // "": the connection is lost, and its client may resume the session
	Since    time.Time // of the connection
}

// Clients returns an account's sessions on this node, as Sessions counts them.
func (s *Server) Clients(account jid.JID) []Client {
	var out []Client
	for _, one := range s.sessionsOf(account) {
		one.mu.Lock()
		c := Client{Resource: one.full.Resource}
		if one.st != nil {
			c.Address, c.Since = one.st.lockAddress(), one.st.began
		}
		one.mu.Unlock()
		out = append(out, c)
	}
	return out
}

// endIfChanged ends the session if the password was changed while its client logged in with the old one.
func (s *session) endIfChanged() {
	if u, ok := user.Get(s.run.srv.o.State, s.user.String()); ok && passwordMark(u.SHA256.StoredKey) != s.password.Load() {
		go s.endIfOutdated(u)
	}
}

// markPassword remembers which password the account has as its client logs in.
func (st *stream) markPassword(a sasl.Account) { st.password = passwordMark(a.SHA256.StoredKey) }
