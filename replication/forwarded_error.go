package replication

import (
	"muster/internal/fault"
	"muster/internal/phrase"
)

// forwardedFault rebuilds a state machine error from the leader's response to a forwarded proposal, which has only the
// error's code and text. It recovers the Reason field by matching the text against fault.Refusals.
func forwardedFault(code fault.Code, text string) error {
	f := fault.New(code, "log.propose", "", text)
	for _, r := range fault.Refusals {
		if r.Reason == "" {
			continue
		}
		if _, ok := phrase.Compile(r.Shown).Match(text); ok {
			f.Reason = r.Reason
			break
		}
	}
	return f
}
