package xmpp

import (
	"maps"
	"sync"
	"sync/atomic"

	"muster/internal/process/metric"
	"muster/router/stanza"
)

// counters count since the server was made; they survive a restart of the service.
type counters struct {
	accepted, tlsFailed, panics, throttled, overflows atomic.Int64
	logins, tokenLogins                               atomic.Int64
	tokensIssued                                      atomic.Int64
	registrations, registrationsRefused               atomic.Int64
	sessions, hibernated, webSockets, bosh            atomic.Int64
	resumed, resumeFailed, resumePut, moved           atomic.Int64
	stanzasIn, stanzasOut                             atomic.Int64

	mu      sync.Mutex
	refused map[string]int64
	errors  map[string]int64
}

func (c *counters) count(m *map[string]int64, key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if *m == nil {
		*m = map[string]int64{}
	}
	(*m)[key]++
}

func (c *counters) refuse(why refusal)                      { c.count(&c.refused, string(why)) }
func (c *counters) streamError(cond stanza.StreamCondition) { c.count(&c.errors, string(cond)) }

// Figures is a snapshot of the server's counters; those without "now" count since the process began.
type Figures struct {
	Connections     int64            `json:"connections"`     // now
	WebSockets      int64            `json:"webSockets"`      // of those, over WebSocket
	Bosh            int64            `json:"bosh"`            // likewise, over BOSH
	Unauthenticated int64            `json:"unauthenticated"` // connections now that have not logged in
	LoginsWaiting   int64            `json:"loginsWaiting"`   // connections now that wait for their TLS handshake
	Sessions        int64            `json:"sessions"`        // bound now, lost connections included
	Hibernated      int64            `json:"hibernated"`      // sessions now whose connection is lost
	Accepted        int64            `json:"accepted"`
	Refused         map[string]int64 `json:"refused"` // connections, by limit
	TLSFailed       int64            `json:"tlsFailed"`
	Logins          int64            `json:"logins"`
	TokenLogins     int64            `json:"tokenLogins"`  // of those, by a token
	TokensIssued    int64            `json:"tokensIssued"` // to clients, renewals included
	LoginsFailed    int64            `json:"loginsFailed"`
	LockedOut       int64            `json:"lockedOut"`       // logins not tried because of lock-out
	Registrations   int64            `json:"registrations"`   // accounts that clients made
	RegisterRefused int64            `json:"registerRefused"` // accounts that clients asked for in vain
	Resumed         int64            `json:"resumed"`
	ResumeFailed    int64            `json:"resumeFailed"`
	ResumePutOff    int64            `json:"resumePutOff"` // resumptions whose client was told to try again
	StanzasIn       int64            `json:"stanzasIn"`
	StanzasOut      int64            `json:"stanzasOut"`
	BytesIn         int64            `json:"bytesIn"`  // on the wire, TLS included
	BytesOut        int64            `json:"bytesOut"` // likewise
	Throttled       int64            `json:"throttled"`
	Overflows       int64            `json:"overflows"` // sessions ended because their client did not read
	Panics          int64            `json:"panics"`
	StreamErrors    map[string]int64 `json:"streamErrors"` // sent, by condition
}

// carried returns the bytes of all connections since the server was made.
func (s *Server) carried() (in, out int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil {
		return 0, 0
	}
	in, out = s.last.streams.carried()
	return s.earlier.in + in, s.earlier.out + out
}

// Figures returns the counters now.
func (s *Server) Figures() Figures {
	c := &s.counters
	consoleLogins, failed, lockedOut := s.o.Auth.PasswordCounts()
	m := Figures{
		WebSockets: c.webSockets.Load(), Bosh: c.bosh.Load(), Sessions: c.sessions.Load(), Hibernated: c.hibernated.Load(), Accepted: c.accepted.Load(),
		TLSFailed: c.tlsFailed.Load(), Logins: c.logins.Load() + consoleLogins, TokenLogins: c.tokenLogins.Load(), TokensIssued: c.tokensIssued.Load(),
		LoginsFailed: failed, LockedOut: lockedOut,
		Registrations: c.registrations.Load(), RegisterRefused: c.registrationsRefused.Load(),
		Resumed: c.resumed.Load(), ResumeFailed: c.resumeFailed.Load(), ResumePutOff: c.resumePut.Load(), StanzasIn: c.stanzasIn.Load(), StanzasOut: c.stanzasOut.Load(),
		Throttled: c.throttled.Load(), Overflows: c.overflows.Load(), Panics: c.panics.Load(),
	}
	m.BytesIn, m.BytesOut = s.carried()
	if r := s.running(); r != nil {
		m.Connections, m.Unauthenticated = int64(r.streams.count()), int64(r.gate.unauthenticated())
		m.LoginsWaiting = int64(s.admission.slots.waiting() + s.admission.reserve.waiting())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	m.Refused, m.StreamErrors = maps.Clone(c.refused), maps.Clone(c.errors)
	return m
}

// Metrics implements metric.Source.
func (s *Server) Metrics() []metric.Sample {
	m := s.Figures()
	out := []metric.Sample{
		metric.Gauge("muster_client_connections", "Client connections.", float64(m.Connections)),
		metric.Gauge("muster_client_websockets", "Client connections over WebSocket.", float64(m.WebSockets)),
		metric.Gauge("muster_client_bosh", "Client connections over BOSH.", float64(m.Bosh)),
		metric.Gauge("muster_client_logins_waiting", "Client connections queued for a TLS handshake or a session.", float64(m.LoginsWaiting)),
		metric.Gauge("muster_client_unauthenticated", "Unauthenticated client connections.", float64(m.Unauthenticated)),
		metric.Gauge("muster_client_hibernated", "Disconnected sessions awaiting resumption.", float64(m.Hibernated)),
		metric.Counter("muster_client_accepted_total", "Client connections accepted.", float64(m.Accepted)),
		metric.Counter("muster_client_tls_failed_total", "TLS handshakes that failed.", float64(m.TLSFailed)),
		metric.Counter("muster_client_logins_total", "Logins.", float64(m.Logins)),
		metric.Counter("muster_client_token_logins_total", "Logins with a FAST token.", float64(m.TokenLogins)),
		metric.Counter("muster_client_tokens_issued_total", "FAST tokens issued.", float64(m.TokensIssued)),
		metric.Counter("muster_client_logins_failed_total", "Logins that failed.", float64(m.LoginsFailed)),
		metric.Counter("muster_client_locked_out_total", "Logins rejected by lockout.", float64(m.LockedOut)),
		metric.Counter("muster_client_resumed_total", "Sessions resumed.", float64(m.Resumed)),
		metric.Counter("muster_client_resume_failed_total", "Rejected session resumptions.", float64(m.ResumeFailed)),
		metric.Counter("muster_client_resume_put_off_total", "Session resumptions deferred with a temporary error.", float64(m.ResumePutOff)),
		metric.Counter("muster_client_moved_total", "Clients disconnected by a drain or a rebalancing.", float64(s.counters.moved.Load())),
		metric.Counter("muster_client_stanzas_in_total", "Stanzas from clients.", float64(m.StanzasIn)),
		metric.Counter("muster_client_stanzas_out_total", "Stanzas to clients.", float64(m.StanzasOut)),
		metric.Counter("muster_client_throttled_total", "Reads delayed by a client's rate limit.", float64(m.Throttled)),
		metric.Counter("muster_client_overflows_total", "Sessions ended because their outbound queue overflowed.", float64(m.Overflows)),
	}
	for why, count := range m.Refused {
		out = append(out, metric.Counter("muster_client_refused_total", "Rejected client connections, by limit.", float64(count), metric.Label{Name: "limit", Value: why}))
	}
	return out
}
