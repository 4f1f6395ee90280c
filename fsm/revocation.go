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

// Revocation returns the revocation that a change has made, or the zero value.
func (m *Machine) Revocation(h History, c Change) Revocation {
	for _, module := range m.modules {
		if module.Revoked != nil && slices.Contains(module.Tables, c.Table) {
			return module.Revoked(h, c)
		}
	}
	return Revocation{}
}

// Revokes returns a Revocation.
func Revokes(subject, change string, entries ...*log.Entry) Revocation {
	return Revocation{entries, subject, change}
}
