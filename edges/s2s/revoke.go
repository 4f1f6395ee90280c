package s2s

import (
	"crypto/tls"
	"crypto/x509"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/router"
	"muster/router/stanza"
)

// grants holds the authenticated s2s or component streams, each with the checks that it must keep passing.
type grants struct {
	mu  sync.Mutex
	all map[*stream][]grantCheck
}

// grantCheck returns why a stream is no longer authorized, or nil.
type grantCheck func() *streamEnd

// add registers a check for a stream that just authenticated. It also runs the check: the settings may have
// changed during authentication.
func (g *grants) add(st *stream, check grantCheck) {
	g.mu.Lock()
	if g.all == nil {
		g.all = map[*stream][]grantCheck{}
	}
	if !st.released {
		g.all[st] = append(slices.Clip(g.all[st]), check)
	}
	g.mu.Unlock()
	st.revoke(check())
}

// release drops a stream that has ended.
func (g *grants) release(st *stream) {
	g.mu.Lock()
	defer g.mu.Unlock()
	st.released = true // a dialback answer may still arrive
	delete(g.all, st)
}

// revoked handles the revocation event.
func (g *grants) revoked(e router.Revocation) {
	if !e.Trust {
		return
	}
	g.mu.Lock()
	all := maps.Clone(g.all)
	g.mu.Unlock()
	for st, checks := range all { // order: independent
		for _, check := range checks {
			st.revoke(check())
		}
	}
}

// revoke ends a stream unless why is nil. Nothing more is read from it, even if the peer ignores the stream error.
func (st *stream) revoke(why *streamEnd) {
	if why != nil && st.revoked.CompareAndSwap(nil, why) {
		go func() { // the peer may not be reading
			time.AfterFunc(partingTime, func() { st.socket.Close() })
			st.end(why.condition, why.text)
		}()
	}
}

// secured returns the connection of a stream that has negotiated TLS.
func (st *stream) secured() *tls.Conn {
	st.out.Lock()
	defer st.out.Unlock()
	return st.conn.(*tls.Conn)
}

// peerChain returns the certificates that the peer presented.
func (st *stream) peerChain() []*x509.Certificate {
	return st.secured().ConnectionState().PeerCertificates
}

// grantDomain registers an s2s stream that was authenticated for a remote domain. viaDNS says that
// DNS vouched for the peer, which suffices only while federation.trust is dialback.
func (s *Server) grantDomain(st *stream, domain string, viaDNS bool) {
	chain := st.peerChain()
	s.grants.add(st, func() *streamEnd {
		if !s.fed.Talks(domain) {
			return &streamEnd{stanza.StreamPolicyViolation, "federation with your domain is no longer allowed"}
		}
		if viaDNS && s.n.Live.String(setTrust) == trustDialback {
			return nil
		}
		if err := s.judge(chain, domain); err != nil {
			return &streamEnd{stanza.StreamNotAuthorized, domain + " is no longer trusted: " + fault.Public(err)}
		}
		return nil
	})
}
