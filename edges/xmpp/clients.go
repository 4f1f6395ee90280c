package xmpp

import (
	"time"

	"muster/internal/jid"
)

// sessionsOf returns the account's sessions on this node, those included that wait for their client.
func (s *Server) sessionsOf(account jid.JID) []*session {
	return s.sessionsWhere(func(other jid.JID) bool { return other == account })
}

// sessionsWhere is sessionsOf for all accounts that match, in one pass.
func (s *Server) sessionsWhere(match func(account jid.JID) bool) []*session {
	r := s.running()
	if r == nil {
		return nil
	}
	found := map[*session]bool{}
	r.streams.each(func(st *stream) {
		if one := st.sess.Load(); one != nil && match(one.user) {
			found[one] = true
		}
	})
	for _, one := range r.resumable.all() {
		if match(one.user) {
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
	Name     string    // as the client gave it at login
	Address  string    // "": the connection is lost, and its client may resume the session
	Since    time.Time // of the connection
}

// Clients returns an account's sessions on this node, as Sessions counts them.
func (s *Server) Clients(account jid.JID) []Client {
	var out []Client
	for _, one := range s.sessionsOf(account) {
		one.mu.Lock()
		c := Client{Resource: one.full.Resource}
		if name := one.client.Load(); name != nil {
			c.Name = *name
		}
		if one.st != nil {
			c.Address, c.Since = one.st.lockAddress(), one.st.began
		}
		one.mu.Unlock()
		out = append(out, c)
	}
	return out
}

// LogOut ends the session of a full JID if it is on this node, and tells its client why.
func (s *Server) LogOut(client jid.JID, reason string) {
	for _, one := range s.sessionsOf(client.Bare()) {
		one.mu.Lock()
		full := one.full
		one.mu.Unlock()

		if full == client {
			one.terminate(reason)
		}
	}
}

// ClientNames returns the names that the accounts' clients on this node gave at login, by full JID.
func (s *Server) ClientNames(accounts map[jid.JID]bool) map[string]string {
	names := map[string]string{}
	for _, one := range s.sessionsWhere(func(account jid.JID) bool { return accounts[account] }) {
		one.mu.Lock()
		full := one.full
		one.mu.Unlock()

		if name := one.client.Load(); name != nil && *name != full.Resource {
			names[full.String()] = *name
		}
	}
	return names
}
