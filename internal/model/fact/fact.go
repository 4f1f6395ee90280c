// Package fact has the three-valued type of what an outside system reports. Such systems omit, without an error, what
// the caller may not read.
//
// Callers: edges/ldap and edges/axl produce facts, and the synchronizing features apply them. Invariant: Unknown keeps
// the stored state and lifts no restriction.
package fact

// Fact is an outside system's answer to a yes-or-no question.
type Fact uint8

// The answers. The zero value is Unknown.
const (
	Unknown Fact = iota
	No
	Yes
)

// Of returns a known fact.
func Of(yes bool) Fact {
	if yes {
		return Yes
	}
	return No
}

// Or returns the answer, or the stored value if there is none.
func (f Fact) Or(stored bool) bool { return f == Yes || f == Unknown && stored }

// Either is Yes if one of two facts is, and No only if both are.
func Either(a, b Fact) Fact {
	if a == Yes || b == Yes {
		return Yes
	}
	return min(a, b)
}
