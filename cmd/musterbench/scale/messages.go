package scale

import (
	"slices"
	"strings"
	"time"

	"muster/cmd/musterbench/ledger"
)

const maxExamples = 10

var messageText = strings.Repeat("x", 100)

func newLedger(web bool) *ledger.Ledger {
	return ledger.New(ledger.Options{Tag: "scale", Text: messageText, OriginID: web, Markable: web})
}

// Messages accounts for the messages sent in one phase, whenever they arrived.
type Messages struct {
	Sent             int      `json:"sent"`
	Acknowledged     int      `json:"acknowledged"`
	Delivered        int      `json:"delivered"`
	Retrieved        int      `json:"from_archive"` // of the delivered ones, after a new login
	Bounced          int      `json:"bounced"`      // returned to the sender as an error
	BouncedDelivered int      `json:"bounced_and_delivered"`
	Missing          int      `json:"missing"`                // acknowledged, but neither delivered nor bounced
	Unanswered       int      `json:"unanswered"`             // not acknowledged, delivered or bounced
	Duplicates       int      `json:"duplicates"`             // deliveries after the first
	Misdelivered     int      `json:"misdelivered,omitempty"` // received by another user
	Garbled          int      `json:"garbled,omitempty"`
	Median           float64  `json:"median_ms"`
	P99              float64  `json:"p99_ms"`
	Slowest          float64  `json:"slowest_ms"`
	SlowestConnected float64  `json:"slowest_connected_ms"` // among messages whose sender and recipient stayed connected
	Examples         []string `json:"undelivered_examples,omitempty"`
}

// outstanding counts the messages in [first, end) that are neither delivered nor bounced.
func outstanding(l *ledger.Ledger, first, end int) int {
	return len(l.Outstanding(first, end))
}

// summarize accounts for the messages in [first, end).
func summarize(l *ledger.Ledger, first, end int) Messages {
	s := ledger.Summarize(l.Range(first, end))
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	sum := Messages{Sent: s.Sent, Acknowledged: s.Acknowledged, Delivered: s.Delivered, Bounced: s.Bounced, BouncedDelivered: s.FalseBounces + s.Retried,
		Missing: s.Lost, Unanswered: s.Unanswered, Duplicates: s.Duplicates, Misdelivered: s.Misdelivered, Garbled: s.Garbled,
		Median: ms(s.Latency.Median), P99: ms(s.Latency.P99), Slowest: ms(s.Latency.Max), SlowestConnected: ms(s.SlowestConnected)}
	sum.Retrieved = ledger.Count(l.Range(first, end), func(m ledger.Message) bool { return m.Retrieved })
	for _, p := range s.Problems {
		if example := p.Message.String(); p.Lost() && len(sum.Examples) < maxExamples && !slices.Contains(sum.Examples, example) {
			sum.Examples = append(sum.Examples, example)
		}
	}
	for m := range l.Range(first, end) {
		if m.Bounced() && !m.Delivered() {
			sum.Examples = append(sum.Examples, m.Bounce)
			break
		}
	}
	return sum
}
