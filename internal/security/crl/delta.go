package crl

import (
	"bytes"
	"slices"
	"time"
)

// A delta CRL lists the changes since a base CRL (RFC 5280 section 5.2.4). Its revocations apply even without that base.

// Reason codes (RFC 5280 section 5.3.1).
const (
	certificateHold = 6
	removeFromCRL   = 8
)

// IsDelta reports whether the list is a delta CRL.
func (l *List) IsDelta() bool { return l.base != nil }

// LacksBase reports whether l is a delta CRL, and no base CRL among all is recent enough for it. The revocations in
// between are then unknown.
func (l *List) LacksBase(all []*List) bool {
	return l.IsDelta() && !slices.ContainsFunc(all, func(base *List) bool {
		return !base.IsDelta() && base.SameIssuer(l) && base.number != nil && base.number.Cmp(l.base) >= 0
	})
}

// LacksDelta reports whether l announces a delta CRL that is not among all.
func (l *List) LacksDelta(all []*List) bool {
	return l.hasDelta && !slices.ContainsFunc(all, func(d *List) bool { return d.IsDelta() && d.SameIssuer(l) })
}

// Omits reports whether both are delta CRLs of one CA, and l leaves the entries of the earlier one to a later base CRL.
func (l *List) Omits(earlier *List) bool {
	return l.IsDelta() && earlier.IsDelta() && l.SameIssuer(earlier) && l.base.Cmp(earlier.base) > 0
}

// releases reports whether l ends the hold that another list has placed on a serial number. An expired list does
// not, because the CA may have placed the hold again since.
func (l *List) releases(holder *List, serial string) bool {
	if !holder.Precedes(l) || l.Stale(time.Now()) {
		return false
	}
	if l.IsDelta() {
		return l.released[serial]
	}

	_, listed := l.serials[serial]
	return !listed && holder.IsDelta() && bytes.Equal(l.scope, holder.scope)
}
