package auth

import (
	"slices"
	"strings"

	"muster/auth/sasl"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/security/scram"
)

// Mechanisms returns the mechanisms to offer to a peer. from is the bare JID that it claims, if any.
func (s *Service) Mechanisms(p sasl.Peer, from jid.JID) []string {
	names := s.passwordMechanisms(p, from)
	if s.BearersOffered() || s.cucmTokensOffered() {
		names = append(names, sasl.OAuthBearer)
	}
	return names
}

// passwordMechanisms returns those of them that verify a password.
//
// Most clients take the strongest mechanism and do not try another one. Where people have their passwords in a directory,
// which can only check one that is sent, everybody is therefore offered PLAIN alone. Some clients remember that they once
// had a stronger one, and then refuse this as an attack: who has a password here, and comes from an address from which
// they have logged in before, is offered all. Elsewhere the list would tell strangers who has one.
func (s *Service) passwordMechanisms(p sasl.Peer, from jid.JID) []string {
	if s.o.Elsewhere == nil || !s.o.Elsewhere.Serves(p.Domain) {
		return s.verifiable(p, from)
	}
	if a, ok := s.o.Accounts.Account(from); ok && a.HasPassword() && s.knows(from.String(), p.Address) {
		return s.verifiable(p, from)
	}
	return []string{"PLAIN"}
}

// verifiable returns the mechanisms without the SCRAM variants that would fail for a migrated password.
// A peer that names no account is offered what works for every account of the domain.
// An unknown name gets the offer of the next user, so that the offer does not reveal which accounts exist.
func (s *Service) verifiable(p sasl.Peer, from jid.JID) []string {
	names := sasl.Mechanisms(p)
	if !config.IsDomain(s.o.State, p.Domain) {
		return names
	}
	for _, h := range []scram.Hash{scram.SHA256, scram.SHA1} {
		missing := s.partial.any(s.o.State, missingHash{p.Domain, h})
		if missing && from.Local != "" {
			if a, ok := s.o.Accounts.Account(from); ok && a.HasPassword() {
				missing = a.Lacks(h)
			} else {
				missing = lacks(nextWithPassword(s.o.State, from.String()), h)
			}
		}
		if missing {
			names = slices.DeleteFunc(names, func(name string) bool { return strings.TrimSuffix(name, "-PLUS") == h.String() })
		}
	}
	return names
}
