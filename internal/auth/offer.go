package auth

import (
	"muster/internal/auth/sasl"
	"muster/internal/jid"
)

// Mechanisms returns the password mechanisms to offer to a peer. from is the bare JID that it claims, if any.
//
// Most clients take the strongest mechanism and do not try another one. Where people have their passwords in a directory,
// which can only check one that is sent, everybody is therefore offered PLAIN alone. Some clients remember that they once
// had a stronger one, and then refuse this as an attack: who has a password here, and comes from an address from which
// they have logged in before, is offered all. Elsewhere the list would tell strangers who has one.
func (s *Service) Mechanisms(p sasl.Peer, from jid.JID) []string {
	if s.o.Elsewhere == nil || !s.o.Elsewhere.Serves(p.Domain) {
		return sasl.Mechanisms(p)
	}
	if a, ok := s.o.Accounts.Account(from); ok && a.HasPassword() && s.knows(from.String(), p.Address) {
		return sasl.Mechanisms(p)
	}
	return []string{"PLAIN"}
}
