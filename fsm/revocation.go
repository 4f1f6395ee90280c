package fsm

import (
	"slices"

	"muster/log"
)

// A restore applies the revocations that the archived log holds after the restored time. Each module translates the
// later changes of its tables into entries for the restored state (Module.Revoked).

// History relates a restored state to the state after a later record.
type History struct {
	Restored, Later Reader
	// JID returns the JID that the later holder of a JID has in the restored state, or "" if that account was created
	// later or is gone. The changes that a deletion or rename causes are thus not repeated.
	JID func(later string) string
}

// Revocation is a later loss of access.
type Revocation struct {
	Entries         []*log.Entry // repeat it on the restored state, which may reject them if it lacks the credential
	Subject, Change string       // for administrators; an empty Change is not listed
}

// Revocations returns the revocations that a change has made.
func (m *Machine) Revocations(h History, c Change) (all []Revocation) {
	for _, module := range m.modules {
		if module.Revoked == nil || !slices.Contains(module.Tables, c.Table) && !slices.Contains(module.RevokedBy, c.Table) {
			continue
		}
		if r := module.Revoked(h, c); len(r.Entries) > 0 || r.Change != "" {
			all = append(all, r)
		}
	}
	return all
}

// Revokes returns a Revocation.
func Revokes(subject, change string, entries ...*log.Entry) Revocation {
	return Revocation{entries, subject, change}
}
