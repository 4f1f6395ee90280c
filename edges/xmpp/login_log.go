package xmpp

import (
	"time"

	"muster/auth/history"
	"muster/auth/sasl"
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
func (st *stream) noteLogin(s *session) {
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
	st.run.srv.o.Auth.RecordLogin(v)
	st.traceSession(s, v)
	st.run.srv.o.Live.TLS().Identify(st.remote(), v.User+" ("+v.Client+")")
}
