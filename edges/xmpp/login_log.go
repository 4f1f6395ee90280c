package xmpp

import (
	"time"

	"muster/auth/history"
	"muster/auth/sasl"
	"muster/fsm/token"
	"muster/internal/jid"
)

// visit describes the login that the stream's client tries.
func (st *stream) visit(name string) history.Visit {
	return history.Visit{At: time.Now(), User: name, Address: st.lockAddress(), Client: st.neg.client, Mechanism: st.neg.mechanism}
}

// noteRefusal tells the log and the history why a login was refused: the client may hear less.
func (st *stream) noteRefusal(step sasl.Step) {
	st.run.srv.o.Auth.RecordFailure(st.visit(step.Name), step)
	st.traceRefusal(step)
}

// noteUnbound records the login of a stream that ends after SASL, without a session. Otherwise a password could be verified unnoticed.
func (st *stream) noteUnbound() {
	if st.neg != nil && !st.neg.accepted.IsZero() && !st.neg.unconfirmed {
		v := st.visit(st.user.String())
		v.At = st.neg.accepted
		st.run.srv.o.Auth.RecordLogin(v)
	}
}

// noteLogin tells the history that the stream's client has a session now.
func (st *stream) noteLogin(s *session, resource string) {
	if st.neg == nil {
		return
	}
	v := st.visit(st.user.String())
	if name := v.Client; name != "" {
		s.client.Store(&name)
	}
	if v.Client == "" {
		v.Client = s.full.Resource // of a session that goes on; a new one's is what its client asked for
	}
	v.Device = st.device(resource)
	st.run.srv.o.Auth.RecordLogin(v)
	st.traceSession(s, v)
	st.run.srv.o.Live.TLS().Identify(st.remote(), v.User+" ("+v.Client+")")
}

// noteToken remembers the newest FAST token that a client has after its login.
func (st *stream) noteToken(agent token.Agent, step sasl.Step, issued bool) {
	st.neg.agent, st.neg.tokenDay = agent, step.TokenDay
	if issued {
		t := st.run.srv.tokens
		st.neg.tokenDay = max(token.DayOf(t.now()), t.standing(tokenClient{step.Account.User.String(), agent}).Before)
	}
}

// device describes the stream's client if it can log in again without a password.
func (st *stream) device(resource string) *history.Device {
	if st.grant == nil || st.neg.tokenDay == 0 && st.grant.sso == "" {
		return nil
	}

	id := history.Installation(resource)
	st.installation.Store(&id)
	return &history.Device{
		ID:          id,
		Agent:       st.neg.agent,
		TokenDay:    st.neg.tokenDay,
		Credentials: token.Credentials(st.run.srv.o.State, st.user.String()),
		SSO:         st.grant.sso,
	}
}

// noteDisconnection records when a device was last active. A stopping node's clients log in again at once.
func (st *stream) noteDisconnection(user jid.JID) {
	if id := st.installation.Load(); id != nil && st.run.ctx.Err() == nil && !st.run.handedOver.Load() {
		st.run.srv.o.Auth.RecordDisconnection(user.String(), *id, time.Unix(0, st.heard.Load()))
	}
}
