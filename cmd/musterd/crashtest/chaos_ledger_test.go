//go:build (crash || chaos) && linux

package crashtest

import (
	"testing"
	"time"

	"muster/cmd/musterbench/ledger"
)

// newLedger returns the ledger of one case for devices.
func newLedger(tag string) *ledger.Ledger {
	return ledger.New(ledger.Options{Tag: tag, Text: "The quick brown fox jumps over the lazy dog, and a second one after it.", OriginID: true})
}

// account is the result of a case.
type account struct {
	ledger.Summary
	slowest  time.Duration // from sending to delivery, between clients that never lost their connection
	invalid  []string      // acknowledgements
	problems []string      // examples, with the connections of the devices involved
}

func accountOf(l *ledger.Ledger, devices []*device) account {
	a := account{Summary: ledger.Summarize(l.All()), invalid: l.InvalidAcks()}
	stories, steady := map[string]string{}, map[string]bool{}
	for _, d := range devices {
		stories[d.JID], steady[d.JID] = d.story(), len(d.outages()) == 0
	}
	for m := range l.All() {
		if steady[m.From] && steady[m.To] && m.Delivered() {
			a.slowest = max(a.slowest, m.Arrived.Sub(m.Sent))
		}
	}
	for _, p := range a.Problems {
		text := p.String() + "; sender: " + stories[p.From]
		for _, recipient := range append([]string{p.To}, p.NotReached...) {
			if story, ok := stories[recipient]; ok {
				text += "; recipient: " + story
			}
		}
		a.problems = append(a.problems, text)
	}
	return a
}

// checkIntact fails a test for what no fault excuses, with or without stream management.
func checkIntact(t *testing.T, s ledger.Summary) {
	t.Helper()
	if s.Misdelivered+s.Garbled > 0 {
		t.Errorf("%d messages misdelivered, %d garbled: %v", s.Misdelivered, s.Garbled, s.Problems)
	}
}
