package sip

import (
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"
	"time"

	"muster/edges/sip/stack"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
)

// A grant names the credential that authorized a request. It is stored with each registration, session, subscription
// and publication, so that whichever node holds one can tell whether it is still authorized. Its first word is its kind.
const (
	grantPassword    = "password"    // followed by a hash of the user's SIP password
	grantAddress     = "address"     // followed by the trunk's IP address
	grantCertificate = "certificate" // followed by the trust anchor and the name in sip.trunk_names
)

// passwordGrant returns the grant for a SIP password, which is too long to be guessed from its hash.
func passwordGrant(password string) string {
	sum := sha256.Sum256([]byte(password))
	return grantPassword + " " + hex.EncodeToString(sum[:6])
}

// trunkGrant returns the grant of a trusted trunk, or "" if the source is none.
func (s *service) trunkGrant(transport string, source netip.AddrPort) string {
	if entry := s.trunks.entryOf(s.Live.String(stack.SetTrunks), source.Addr()); entry != "" {
		s.trunks.seen.Store(entry, time.Now())
		return grantAddress + " " + source.Addr().String()
	}
	if transport != "TLS" {
		return ""
	}
	if p := s.peers.at(source); p.leaf != nil && s.trusts(p.anchor) && s.Live.TLS().Revoked(p.chain) == nil {
		for name := range strings.FieldsSeq(s.Live.String(stack.SetTrunkNames)) {
			if stack.HasName(p.leaf, name) {
				s.trunks.seen.Store(name, time.Now())
				grant := grantCertificate + " " + p.anchor + " " + name
				s.certified.LoadOrStore(certifiedGrant{grant, string(p.leaf.Signature)}, p.chain)
				return grant
			}
		}
	}
	return ""
}

// isRevoked reports whether a grant no longer authorizes requests for u. Earlier releases store none.
func (s *service) isRevoked(u jid.JID, grant string) bool {
	switch kind, rest, _ := strings.Cut(grant, " "); kind {
	case grantPassword:
		password, err := s.password(u)
		return err != nil || passwordGrant(password) != grant
	case grantAddress:
		ip, err := netip.ParseAddr(rest)
		return err != nil || !s.trunks.has(s.Live.String(stack.SetTrunks), ip)
	case grantCertificate:
		anchor, name, _ := strings.Cut(rest, " ")
		return !s.trusts(anchor) || !slices.Contains(strings.Fields(s.Live.String(stack.SetTrunkNames)), name)
	}
	return false
}

// revoked handles the revocation event.
func (s *service) revoked(e router.Revocation) {
	trust := s.Live.String(stack.SetTrunks) + "\x00" + s.Live.String(stack.SetTrunkNames) + "\x00" + s.Live.String(setAuthorities)
	if trust == s.checkedTrust && !e.All && len(e.Accounts) == 0 {
		return // an unrelated setting
	}
	s.checkedTrust = trust
	s.endWhere(func(u jid.JID, grant string) bool {
		if strings.HasPrefix(grant, grantPassword) && !e.Affects(u, user.RightSIP) {
			return false
		}
		return s.isRevoked(u, grant)
	}, e)
	for _, c := range s.peers.untrusted(s.trusts) {
		_ = c.Close() // its reader cleans up
	}
}

// endWhere ends this node's registrations, sessions, subscriptions and publications with a revoked grant.
func (s *service) endWhere(revoked func(u jid.JID, grant string) bool, e router.Revocation) {
	var ended []*client
	s.clients.mu.Lock()
	for _, c := range s.clients.all { // order: independent
		c.mu.Lock()
		grant := c.flow.Grant
		c.mu.Unlock()
		if revoked(c.user, grant) || e.Affects(c.user, user.RightLogin) && !s.mayLogIn(c.user) {
			ended = append(ended, c)
		}
	}
	s.clients.mu.Unlock()
	for _, c := range ended {
		go s.guard(func() { c.end(false) }) // sends BYE
	}
	s.Router.Soft().Each(s.ID, func(head presencestore.Row) bool {
		row, _ := s.Router.Soft().Row(head.User, head.Resource)
		if d, ok := readDialog(&row); ok && (revoked(d.Watcher, d.Grant) || d.Grant == "" && e.Accounts[d.Watcher].Rights&user.RightSIP != 0) {
			s.last(watchKey{row.User, row.Resource}, d, "rejected")
		}
		return true
	})
	s.control.EndSessions(revoked)
	s.phone.EndRevoked(func(grant string) bool { return revoked(jid.JID{}, grant) })
	s.presence.Withdraw(revoked)
}

// recheck ends what a request obtained if its grant was revoked while it was handled, which the event may have missed.
// index is the state's index before the request was authenticated.
func (s *service) recheck(q *stack.Request, index uint64) {
	if (q.Trusted || !q.Sender.IsZero()) && s.State.Index() != index && s.isRevoked(q.Sender, q.Grant) {
		s.endWhere(func(_ jid.JID, grant string) bool { return grant == q.Grant }, router.Revocation{})
	}
}
