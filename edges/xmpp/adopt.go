package xmpp

import (
	"context"
	"encoding/json"
	"time"

	"muster/internal/fault"
	"muster/router"
	routersession "muster/router/session"
)

// adoption is what this edge knows of a session besides its queue. A node that adopts the session has no client to ask.
type adoption struct {
	ID      string        `json:"id"`
	Expires time.Duration `json:"expires"` // the rest of the client's time to resume
	Silent  bool          `json:"silent,omitempty"`
	Lost    time.Time     `json:"lost,omitzero"`
	Away    bool          `json:"away,omitempty"` // see management.shownAway
	Direct  bool          `json:"direct,omitempty"`
	Web     bool          `json:"web,omitempty"`
	Client  *string       `json:"client,omitempty"`

	// The grant, so that a revocation still ends the session.
	Account  uint64 `json:"account"`
	Epoch    uint64 `json:"epoch"`
	Password uint64 `json:"password"`
	SSO      string `json:"sso,omitempty"`
}

// adoption describes a session that awaits resumption. s.mu is held.
func (s *session) adoption() adoption {
	a := adoption{ID: s.sm.id, Expires: time.Until(s.sm.until), Silent: s.sm.silent, Lost: s.sm.lost, Away: s.sm.shownAway,
		Direct: s.direct, Web: s.web, Client: s.client.Load()}
	if g := s.grant.Load(); g != nil {
		a.Account, a.Epoch, a.Password, a.SSO = g.incarnation, g.Epoch, g.Password, g.sso
	}
	return a
}

// adopt implements router.Adopter.
func (s *Server) adopt(q router.ResumeRequest, state []byte) error {
	var a adoption
	if err := json.Unmarshal(state, &a); err != nil {
		return err
	}
	r := s.running()
	if r == nil {
		return fault.New(fault.Unavailable, "xmpp.adopt", q.User.String(), "the XMPP service is not running")
	}

	adopted := &session{run: r, user: q.User, direct: a.Direct, web: a.Web, sm: &management{id: a.ID, acked: q.Handled, moved: time.Now()}}
	adopted.client.Store(a.Client)
	q.Grant = routersession.Grant{Epoch: a.Epoch, Password: a.Password}
	adopted.grant.Store(&grant{a.Account, q.Grant, a.SSO})
	q.Sink = adopted
	if a.Away {
		q.Unreachable = a.Lost
	}

	until := time.Now().Add(a.Expires)
	ctx, cancel := context.WithTimeout(r.ctx, max(a.Expires, s.resumeWait))
	defer cancel()
	c := &comeback{s: adopted}
	c.bound, c.at, c.err = s.o.Router.Resume(ctx, q)
	if c.err != nil {
		return c.err
	}

	c.leave(until, a.Silent)
	adopted.inheritLoss(a)
	return nil
}
