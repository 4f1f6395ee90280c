package calls

import (
	"slices"

	"muster/feature/telephony/calls/state"
)

// takenByOther reports whether another user has answered a proposal that went to several, as one to a duty does.
func (f *Feature) takenByOther(call *state.Call) bool {
	if call.Initiated {
		return false
	}

	caller := state.Bare(call.Caller)
	return slices.ContainsFunc(state.OpenOf(f.r.Messages(), caller), func(other *state.Call) bool {
		isFork := other.Id == call.Id && state.Bare(other.Caller) == caller && other.Number != call.Number
		answered := other.Callee.Joined && (other.Initiated || !call.Callee.Joined)
		return isFork && answered
	})
}
