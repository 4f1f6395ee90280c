// Package names resolves the name that a user or an outside system presents to an account: a JID, user ID, UPN,
// DOMAIN\user, email address, directory URI or directory number, in any letter case, with or without XEP-0106 escapes.
//
// Callers: SASL, single sign-on, the web services, SIP, imports and search. Invariants: a name that fits several
// accounts equally is refused; an unknown suffix or Windows domain is never dropped, so a guest alice@partner.example
// does not become the local alice; no lookup scans the users.
package names

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
)

// Kind says how an interface uses a name. It decides between one account's JID and another's user ID.
// The values are sent to peer clusters.
type Kind string

// The kinds of names.
const (
	Address  Kind = ""         // a JID precedes all other forms
	Contact  Kind = "contact"  // like Address, but a name in a foreign domain is a federated JID
	UserID   Kind = "user-id"  // without a domain, a user ID precedes the local part of a JID
	Asserted Kind = "asserted" // an IdP's name, which no password confirms: no form precedes another, and none is a number
)

// Query is a name with its context.
type Query struct {
	Name   string `json:"name"`
	Kind   Kind   `json:"kind"`
	Domain string `json:"domain"` // preferred IM domain of a name without one
	Only   bool   `json:"only"`   // such a name is not looked up in other domains
	Email  bool   `json:"email"`  // with Asserted: the IdP calls it an email address, so that form precedes

	Login  bool   `json:"-"` // a login on a stream to Domain: the result is a JID of that domain
	NoWait bool   `json:"-"` // peer clusters are not asked, so their users are found only by JID
	Wait   func() `json:"-"` // called before they are asked; may be nil
}

// Account is a local account with its user ID, in the form of the JID that it has under the user-id scheme.
type Account struct{ JID, UserID jid.JID }

// Index finds accounts by their other names.
type Index interface {
	// ByUserID takes a normalized local part.
	ByUserID(id string) []Account
	// ByAddress takes an email address or a directory URI.
	ByAddress(address jid.JID) []jid.JID
	// ByNumber takes a directory number.
	ByNumber(number string) []jid.JID
	// AtPeers returns the result of Resolver.Local on the peer clusters that answer, and the IM domains of the others.
	AtPeers(ctx context.Context, q Query) (all []jid.JID, unreachable []string)
}

// Resolver resolves names. Without an Index it finds accounts only by JID.
type Resolver struct {
	State fsm.Reader
	Index Index
}

// ErrAmbiguous is the cause of the fault for a name that fits several accounts.
var ErrAmbiguous = errors.New("ambiguous name")

// maxListed is the number of accounts that the fault for an ambiguous name lists.
const maxListed = 3

// Resolve returns the JID of the local or peer account that has a name. If there is none, it returns the JID that the
// name spells, or the zero JID. Faults: Conflict with ErrAmbiguous, whose text lists accounts and so is not for
// unauthenticated clients; with Login or Asserted, Unavailable if only an unreachable peer cluster can have the name.
func (r Resolver) Resolve(ctx context.Context, q Query) (who jid.JID, found bool, err error) {
	if j, ok := r.exactJID(q); ok {
		return j, true, nil
	}

	n := r.parse(q)
	all := r.match(q, n)
	var atPeers []jid.JID
	var unreachable []string
	if r.Index != nil && !q.NoWait && !n.unusable && (len(all) == 0 || r.contestable(q, n)) {
		atPeers, unreachable = r.Index.AtPeers(ctx, q)
		all = append(all, atPeers...)
	}
	if len(all) == 0 && !n.qualified {
		all = slices.DeleteFunc(r.byLocalPart(q, n), func(j jid.JID) bool {
			return q.Kind == Asserted && r.Index != nil && user.Exists(r.State, j.String()) // it has another user ID
		})
	}
	slices.SortFunc(all, func(a, b jid.JID) int { return strings.Compare(a.String(), b.String()) })
	all = slices.Compact(all)
	if q.Login {
		if n.spelled = n.inDomain(q.Domain); len(all) == 1 && all[0].Domain != q.Domain {
			all = nil
		}
	}
	switch len(all) {
	case 0:
		if q.Login && slices.Contains(unreachable, q.Domain) || q.Kind == Asserted && len(unreachable) > 0 {
			return n.spelled, false, fault.New(fault.Unavailable, "names.resolve", q.Name, "a peer cluster that may have the account is unavailable: try again in a moment")
		}
		return n.spelled, false, nil
	case 1:
		return all[0], true, nil
	}
	var listed []string
	for _, j := range all[:min(len(all), maxListed)] {
		listed = append(listed, j.String())
	}
	return n.spelled, false, &fault.Error{Code: fault.Conflict, Op: "names.resolve", Subject: q.Name, Err: ErrAmbiguous,
		Text: "the name is ambiguous between " + strings.Join(listed, " and ") + ": use a name that only one account has"}
}

// exactJID recognizes the normalized JID of a local account where no other reading can compete. Imports have millions.
func (r Resolver) exactJID(q Query) (jid.JID, bool) {
	if q.Login || q.Kind == Asserted || !user.Exists(r.State, q.Name) {
		return jid.JID{}, false
	}
	j, err := jid.Parse(q.Name)
	return j, err == nil
}

// contestable reports whether a peer's account can make a name ambiguous that a known account has.
func (r Resolver) contestable(q Query, n name) bool {
	return q.Kind == Asserted && !(q.Email && slices.Contains(r.Index.ByAddress(n.address), n.address))
}

// Unreachable reports whether a peer cluster that shares an IM domain fails to answer. wait is as in Query.
func (r Resolver) Unreachable(ctx context.Context, domain string, wait func()) bool {
	if r.Index == nil {
		return false
	}
	_, unreachable := r.Index.AtPeers(ctx, Query{Wait: wait})
	return slices.Contains(unreachable, domain)
}

// Local returns the local accounts that fit a name best.
func (r Resolver) Local(q Query) []jid.JID {
	return slices.DeleteFunc(r.match(q, r.parse(q)), func(j jid.JID) bool { return !user.Exists(r.State, j.String()) })
}

func (r Resolver) match(q Query, n name) (all []jid.JID) {
	switch {
	case n.unusable:
		return nil
	case n.address.Local != "":
		all = r.byJID(n.locals, n.address.Domain)
	case !n.windows && (q.Kind == Address || q.Kind == Contact):
		all = r.byJID(n.ids, q.Domain)
	}
	if len(all) == 0 && n.whole != nil && q.Kind != Asserted { // the @ or \ may be part of a JID's local part
		all = r.byJID(n.whole, q.Domain)
	}
	if r.Index == nil || len(all) > 0 && q.Kind != Asserted {
		return all
	}
	if n.qualified {
		all = append(all, r.byUserID(n.ids, n.address.Domain, true)...)
	} else {
		all = append(all, r.byUserID(n.ids, cmp.Or(n.domain, q.Domain), q.Only || n.domain != "")...)
	}
	all = append(all, r.byUserID(n.whole, q.Domain, q.Only)...)
	if n.address.Local != "" && (len(all) == 0 || q.Kind == Asserted) {
		switch holders := r.Index.ByAddress(n.address); {
		case slices.Contains(holders, n.address): // a user's second account often has the same email address
			if q.Email {
				all = []jid.JID{n.address}
			}
		case q.Email && len(holders) > 0:
			all = holders
		default:
			all = append(all, holders...)
		}
	}
	if len(all) == 0 && n.number != "" && q.Kind != Asserted {
		all = r.Index.ByNumber(n.number)
	}
	if len(all) == 0 && n.unescaped != nil {
		return r.match(q, *n.unescaped)
	}
	return all
}

// byJID returns the first spelling that is the JID of a local or remote user.
func (r Resolver) byJID(locals []string, domain string) []jid.JID {
	for _, local := range locals {
		if j := (jid.JID{Local: local, Domain: domain}); user.Exists(r.State, j.String()) || user.RemoteTransport(r.State, j) != "" {
			return []jid.JID{j}
		}
	}
	return nil
}

func (r Resolver) byLocalPart(q Query, n name) []jid.JID {
	locals := slices.Concat(n.ids, n.whole)
	all := r.byJID(locals, cmp.Or(n.domain, q.Domain))
	if len(all) == 0 && !q.Only && n.domain == "" {
		for _, domain := range config.Domains(r.State) {
			all = append(all, r.byJID(locals, domain)...)
		}
	}
	return all
}

func (r Resolver) byUserID(ids []string, domain string, only bool) []jid.JID {
	var inside, outside []jid.JID
	for _, id := range ids {
		for _, a := range r.Index.ByUserID(id) {
			if a.UserID.Domain == domain || a.JID.Domain == domain {
				inside = append(inside, a.JID)
			} else {
				outside = append(outside, a.JID)
			}
		}
	}
	if len(inside) > 0 || only {
		return inside
	}
	return outside
}
