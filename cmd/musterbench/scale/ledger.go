package scale

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	idPrefix    = "scale-"
	maxExamples = 10
)

// Messages accounts for the messages sent in one phase, whenever they arrived.
type Messages struct {
	Sent             int      `json:"sent"`
	Acknowledged     int      `json:"acknowledged"`
	Delivered        int      `json:"delivered"`
	Bounced          int      `json:"bounced"` // returned to the sender as an error
	BouncedDelivered int      `json:"bounced_and_delivered"`
	Missing          int      `json:"missing"`    // acknowledged, but neither delivered nor bounced
	Unanswered       int      `json:"unanswered"` // not acknowledged, delivered or bounced
	Duplicates       int      `json:"duplicates"` // deliveries after the first
	Median           float64  `json:"median_ms"`
	P99              float64  `json:"p99_ms"`
	Slowest          float64  `json:"slowest_ms"`
	SlowestConnected float64  `json:"slowest_connected_ms"` // among messages whose sender and recipient stayed connected
	Examples         []string `json:"undelivered_examples,omitempty"`
}

type message struct {
	from, to, deliveries      int
	sent                      time.Time
	latency                   time.Duration
	acknowledged, reconnected bool
	bounce                    string // the stanza error
}

// ledger records the outcome of every message. A message's number is its index and makes its stanza id unique.
type ledger struct {
	mu        sync.Mutex
	messages  []message
	connected map[int]time.Time // when each user last connected
}

func newLedger() *ledger { return &ledger{connected: map[int]time.Time{}} }

func (l *ledger) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.messages)
}

func (l *ledger) connect(user int, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.connected[user] = now
}

// send records a new message and returns its stanza id.
func (l *ledger) send(from, to int, now time.Time) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.messages = append(l.messages, message{from: from, to: to, sent: now})
	return strconv.AppendInt([]byte(idPrefix), int64(len(l.messages)-1), 10)
}

// update changes the message with this stanza id, if there is one.
func (l *ledger) update(id []byte, change func(*message)) {
	digits, ok := bytes.CutPrefix(id, []byte(idPrefix))
	if !ok {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if i, err := strconv.Atoi(string(digits)); err == nil && i >= 0 && i < len(l.messages) {
		change(&l.messages[i])
	}
}

func (l *ledger) acknowledge(id []byte) { l.update(id, func(m *message) { m.acknowledged = true }) }

func (l *ledger) bounce(id []byte, user int, stanza string) {
	l.update(id, func(m *message) {
		if user == m.from {
			m.bounce = stanza
		}
	})
}

func (l *ledger) deliver(id []byte, user int, now time.Time) {
	l.update(id, func(m *message) {
		if user != m.to {
			return
		}
		if m.deliveries++; m.deliveries == 1 {
			m.latency = now.Sub(m.sent)
			m.reconnected = l.connected[m.from].After(m.sent) || l.connected[m.to].After(m.sent)
		}
	})
}

// outstanding counts the messages in [first, end) that are neither delivered nor bounced.
func (l *ledger) outstanding(first, end int) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range l.messages[first:end] {
		if m.deliveries == 0 && m.bounce == "" {
			n++
		}
	}
	return n
}

// summarize accounts for the messages in [first, end).
func (l *ledger) summarize(first, end int) Messages {
	l.mu.Lock()
	defer l.mu.Unlock()
	sum := Messages{Sent: end - first}
	var latencies []float64
	var lost, bounced []string
	for i, m := range l.messages[first:end] {
		if m.acknowledged {
			sum.Acknowledged++
		}
		if m.bounce != "" {
			sum.Bounced++
			sum.BouncedDelivered += min(m.deliveries, 1)
		}
		switch {
		case m.deliveries > 0:
			sum.Delivered++
			sum.Duplicates += m.deliveries - 1
			ms := float64(m.latency.Microseconds()) / 1000
			latencies = append(latencies, ms)
			if !m.reconnected {
				sum.SlowestConnected = max(sum.SlowestConnected, ms)
			}
		case m.bounce != "":
			bounced = append(bounced, m.bounce)
		case m.acknowledged:
			sum.Missing++
			lost = append(lost, fmt.Sprintf("%s%d from %s to %s, sent %s", idPrefix, first+i, account(m.from).JID(), account(m.to).JID(), m.sent.Format(clockFormat)))
		default:
			sum.Unanswered++
		}
	}
	sum.Examples = slices.Concat(lost[:min(len(lost), maxExamples)], bounced[:min(len(bounced), 1)])
	if n := len(latencies); n > 0 {
		slices.Sort(latencies)
		sum.Median, sum.P99, sum.Slowest = latencies[(n-1)/2], latencies[(n*99+99)/100-1], latencies[n-1]
	}
	return sum
}
