package xmpp

import (
	"time"

	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	routersession "muster/router/session"
	"muster/router/stanza"
)

// Each node ends its own sessions on revocation, connected or awaiting resumption, because only it knows
// the credential that each was opened with. FAST tokens need no action: they derive from the password,
// or from the recorded state of the LDAP entry.

// grant identifies the credential that a client logged in with.
type grant struct {
	incarnation uint64 // of the account
	routersession.Grant
	sso string // the single sign-on session; "": none
}

// noteGrant records the account and password that the stream's user just authenticated against.
func (st *stream) noteGrant(incarnation uint64, storedKey []byte) {
	u, _ := user.Get(st.run.srv.o.State, st.user.String())
	st.grant = &grant{incarnation, routersession.GrantOf(u), ""}
	st.grant.Password = routersession.PasswordMark(storedKey)
}

// expireAt ends the stream and its session at a time, unless that is zero. A session that another stream has resumed
// goes on, because that stream has logged in again.
func (st *stream) expireAt(until time.Time) {
	if until.IsZero() {
		return
	}

	st.expiry = time.AfterFunc(time.Until(until), func() {
		st.end(stanza.StreamReset, "the single sign-on session has expired; log in again", nil)
	})
}

// revoked handles the revocation event.
func (s *Server) revoked(e router.Revocation) {
	if !e.All && len(e.Accounts) == 0 {
		return
	}
	for _, one := range s.sessionsWhere(func(account jid.JID) bool { return e.Affects(account, user.RightLogin) }) {
		if u, ok := user.Get(s.o.State, one.user.String()); ok {
			one.endIfRevoked(u)
		} else {
			one.revoke(user.CauseDeleted)
		}
	}
}

// loggedOut ends the sessions of those users whose single sign-on session has ended.
func (s *Server) loggedOut(affected func(user string) bool) {
	for _, one := range s.sessionsWhere(func(account jid.JID) bool { return affected(account.String()) }) {
		if g := one.grant.Load(); g != nil && g.sso != "" {
			if u, ok := user.Get(s.o.State, one.user.String()); ok {
				one.endIfRevoked(u)
			}
		}
	}
}

// recheckGrant ends a new session whose login was revoked between authentication and binding.
func (s *session) recheckGrant() {
	if u, ok := user.Get(s.run.srv.o.State, s.user.String()); ok && (!u.Active() || *s.grant.Load() != grantOf(u)) {
		go s.endIfRevoked(u)
	}
}

func grantOf(u user.User) grant {
	return grant{u.Incarnation(), routersession.GrantOf(u), ""}
}

func (s *session) endIfRevoked(u user.User) {
	s.mu.Lock()
	resource, bound := s.full.Resource, s.bound
	s.mu.Unlock()
	had, now := s.grant.Load(), grantOf(u)
	var cause user.Cause
	switch {
	case had == nil:
		return
	case had.incarnation != now.incarnation:
		cause = user.CauseDeleted
	case !u.Active():
		cause = user.CauseDisabled
	case had.sso != "" && !s.run.srv.o.Auth.SessionValid(u.Name, had.sso):
		s.terminate("the single sign-on session has ended")
		return
	case had.Password != now.Password && resource != "" && resource == u.Retained.Resource: // it set the password
		s.grant.Store(&now)
		bound.SetGrant(now.Grant)
		return
	case had.Epoch < now.Epoch, had.Password != now.Password && !u.Retained.Sessions && s.run.srv.o.Live.Bool(user.EndOnPassword):
		cause = user.CausePassword
	default:
		return
	}
	s.revoke(cause)
}

// revoke ends the session through the router, which first answers a client that deleted its own account (XEP-0077 section 3.2).
func (s *session) revoke(cause user.Cause) {
	s.terminate(user.EndReason(s.run.srv.o.State, s.user.String(), cause))
}

func (s *session) terminate(reason string) {
	s.mu.Lock()
	end := s.End
	if s.bound != nil {
		end = s.bound.Terminate
	}
	s.mu.Unlock()
	end(stanza.StreamNotAuthorized, reason)
}
