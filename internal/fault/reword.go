package fault

import (
	"errors"
	"strings"

	"muster/internal/phrase"
)

// Reason identifies a log handler's refusal more exactly than its Code, so that no caller has to inspect the text.
type Reason string

// The reasons.
const (
	PreconditionNotMet Reason = "precondition-not-met" // a PEP node's configuration differs from the publish options
	PayloadTooBig      Reason = "payload-too-big"      // a PEP item exceeds the size limit
	NodeFull           Reason = "node-full"            // a PEP node has its maximum number of items
	JIDReleased        Reason = "jid-released"         // a stanza's sender or recipient has given up its JID
)

// ReasonOf returns the reason of a log handler's refusal; "" if it has none.
func ReasonOf(err error) Reason {
	var f *Error
	if !errors.As(err, &f) {
		return ""
	}
	return f.Reason
}

// Refusal pairs the text of a log handler's error with what users are shown.
type Refusal struct {
	Stored string // as in the handler, with %s for each argument
	Shown  string // with the same arguments
	Reason Reason
}

var storedPatterns = func() (all []phrase.Pattern) {
	for _, r := range Refusals {
		all = append(all, phrase.Compile(r.Stored))
	}
	return all
}()

// Reword returns a log handler's error with its current wording and its reason. Other errors are returned unchanged.
// Handlers must not call it: their texts are stored with the idempotency key and must be equal in every release.
func Reword(err error) error {
	f, ok := err.(*Error)
	if !ok {
		return err
	}
	for i, stored := range storedPatterns {
		if args, ok := stored.Match(f.Text); ok {
			shown := *f
			shown.Text, shown.Reason = phrase.Compile(Refusals[i].Shown).Text(args...), Refusals[i].Reason
			return &shown
		}
	}
	return err
}

// textFor returns the text for the retry of a refused entry. Reword finds the reason in it again.
func textFor(code Code, reason Reason) string {
	for _, r := range Refusals {
		if reason != "" && r.Reason == reason {
			return strings.ReplaceAll(r.Stored, "%s", "?")
		}
	}
	return "the request was refused (" + code.String() + "), and the cause was lost with the first answer; repeat the request to see it"
}
