package tlssecurity

import (
	"slices"

	"muster/internal/security/crl"
)

// A CA's base and delta CRLs are separate sources, so a node can load a delta before the base that it builds on.

// stillNeeded returns the replaced delta CRLs whose entries have moved to a base CRL that is not loaded yet. It reuses
// the slice replaced. The caller holds mu.
func (l *loader) stillNeeded(lists, replaced []*crl.List) []*crl.List {
	all := l.inForce()
	return slices.DeleteFunc(replaced, func(old *crl.List) bool {
		return !slices.ContainsFunc(lists, func(delta *crl.List) bool { return delta.Omits(old) && delta.LacksBase(all) })
	})
}

// behindDelta reports whether a source has a base CRL that is too old for its CA's delta CRL.
func (l *loader) behindDelta(s source) bool {
	l.mu.Lock()
	all := l.inForce()
	l.mu.Unlock()

	for _, base := range s.lists {
		ahead := func(delta *crl.List) bool { return delta.SameIssuer(base) && delta.LacksBase(all) }
		if !base.IsDelta() && slices.ContainsFunc(all, ahead) {
			return true
		}
	}
	return false
}
