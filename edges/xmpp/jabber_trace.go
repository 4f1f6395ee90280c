package xmpp

import (
	"cmp"
	"strings"
	"sync"

	"muster/auth"
	"muster/auth/history"
	"muster/auth/sasl"
	"muster/router/stanza"
)

// jabberTrace returns the trace if the stream's client appears to be Cisco Jabber, and otherwise nil.
func (st *stream) jabberTrace(name string) auth.JabberTrace {
	trace := st.run.srv.o.Auth.JabberTrace()
	if trace == nil {
		return nil
	}

	st.neg.jabber = st.neg.jabber || st.neg.mechanism == sasl.OneTimeMechanism ||
		strings.HasPrefix(st.neg.client, "jabber_") || // its resource
		st.transport() == "c2s" && trace.ExpectsXMPP(name, st.lockAddress())
	if !st.neg.jabber {
		return nil
	}
	return trace
}

// traceStep records a step of a Jabber client's login. It failed if there is a reason.
func (st *stream) traceStep(step auth.JabberStep, name, reason string) {
	if trace := st.jabberTrace(name); trace != nil {
		v := st.visit(name)
		v.Reason = reason
		trace.NoteStep(step, v)
	}
}

// traceRefusal records a failed SASL exchange. An unknown mechanism is counted for any client, since it has not said who it is.
func (st *stream) traceRefusal(step sasl.Step) {
	trace := st.run.srv.o.Auth.JabberTrace()
	if trace == nil || step.Recorded {
		return
	}

	switch mechanism := st.neg.mechanism; {
	case step.Failure == sasl.InvalidMechanism:
		trace.NoteUnsupported(auth.SASLMechanism, mechanism)
	case step.Failure == sasl.MalformedRequest && (mechanism == sasl.OAuthBearer || mechanism == sasl.OneTimeMechanism):
		trace.NoteUnsupported(auth.SASLMechanism, mechanism+" in an unknown format")
	}

	name := cmp.Or(step.Name, st.neg.from.Bare().String())
	st.traceStep(auth.JabberSASL, name, cmp.Or(step.Reason, step.Text, string(step.Failure)))
}

// traceSession records that a Jabber client has its session, and starts to watch its requests.
func (st *stream) traceSession(s *session, v history.Visit) {
	if trace := st.jabberTrace(v.User); trace != nil {
		trace.NoteStep(auth.JabberSession, v)
		s.iqWatch.Store(&requestWatch{trace: trace, open: map[string]string{}})
	}
}

// Bounds of a requestWatch.
const (
	maxWatched     = 64
	maxWatchedSize = 512 // bytes of an ID and a namespace
)

// requestWatch finds the IQ namespaces that the server does not implement. An error does not repeat the request's
// payload, so the namespaces of open requests are kept. A nil watch does nothing.
type requestWatch struct {
	trace auth.JabberTrace

	mu   sync.Mutex
	open map[string]string // namespaces by IQ ID
}

// sent notes a request to the user's own account, the IM domain or one of its services.
func (w *requestWatch) sent(p *stanza.Packet) {
	if w == nil || p.Kind != stanza.KindIQ || !p.IsRequest() {
		return
	}

	toServer := p.To.IsZero() || p.To == p.From.Bare() || p.To.IsDomain() && strings.HasSuffix("."+p.To.Domain, "."+p.From.Domain)
	payload, ok := p.Payload()
	if !toServer || !ok || len(p.ID)+len(payload.Space) > maxWatchedSize {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.open) < maxWatched {
		w.open[strings.Clone(p.ID)] = strings.Clone(payload.Space)
	}
}

// delivered counts the namespace of a request that was answered as not implemented.
func (w *requestWatch) delivered(p *stanza.Packet) {
	if w == nil || p.Kind != stanza.KindIQ || p.IsRequest() {
		return
	}

	w.mu.Lock()
	namespace, watched := w.open[p.ID]
	delete(w.open, p.ID)
	w.mu.Unlock()

	child, failed := p.Child(stanza.NSClient, "error")
	if !watched || !failed {
		return
	}

	for _, e := range p.Element(child).Elements() {
		if e.Local == "service-unavailable" || e.Local == "feature-not-implemented" {
			w.trace.NoteUnsupported(auth.IQNamespace, namespace)
		}
	}
}
