package ledger

import (
	"iter"
	"slices"
	"time"
)

// maxExamples bounds the examples of each kind of problem.
const maxExamples = 10

// Summary counts messages by outcome.
type Summary struct {
	Sent         int
	Acknowledged int
	Accepted     int // acknowledged and not bounced
	Delivered    int
	Bounced      int
	Conditions   map[string]int // of the bounces

	Lost         int
	Unconfirmed  int // neither acknowledged nor bounced
	Unanswered   int // of those: not delivered either
	FalseBounces int // bounced and delivered
	Retried      int // bounced, sent again by the client, and delivered; not in FalseBounces
	Duplicates   int // deliveries after each recipient's first
	Repeated     int // delivered more than once, with the same stanza ID
	StoredTwice  int
	Reordered    int
	Misdelivered int
	Garbled      int

	Latency          Spread        // from sending to the first delivery
	SlowestConnected time.Duration // the same, among messages whose sender and recipient stayed connected
	AckLatency       Spread
	LongestWait      time.Duration // from sending to the last bounce, or else to the acknowledgement
	AckGap           time.Duration // the longest time between two acknowledgements

	Problems []Problem // examples
}

// Spread describes durations.
type Spread struct{ Median, P99, Max time.Duration }

// Problem is a message whose outcome is wrong.
type Problem struct {
	Kind string
	Message
}

// String returns the kind and the message's history.
func (p Problem) String() string {
	text := p.Kind + ": " + p.Message.String()
	if p.Reordered != "" {
		text += "; " + p.Reordered
	}
	if p.MisdeliveredTo != "" {
		text += "; received by " + p.MisdeliveredTo
	}
	return text
}

// Summarize accounts for messages.
func Summarize(messages iter.Seq[Message]) Summary {
	s := Summary{Conditions: map[string]int{}}
	var latencies, ackLatencies []time.Duration
	var acks []time.Time
	for m := range messages {
		s.countOutcome(m)
		s.countProblems(m)
		if m.Deliveries > 0 {
			latencies = append(latencies, m.Arrived.Sub(m.Sent))
			if !m.Reconnected {
				s.SlowestConnected = max(s.SlowestConnected, m.Arrived.Sub(m.Sent))
			}
		}
		if !m.Acknowledged.IsZero() {
			acks, ackLatencies = append(acks, m.Acknowledged), append(ackLatencies, m.Acknowledged.Sub(m.Sent))
		}
	}
	s.Acknowledged, s.Latency, s.AckLatency = len(acks), spreadOf(latencies), spreadOf(ackLatencies)
	slices.SortFunc(acks, time.Time.Compare)
	for i := 1; i < len(acks); i++ {
		s.AckGap = max(s.AckGap, acks[i].Sub(acks[i-1]))
	}
	return s
}

func (s *Summary) countOutcome(m Message) {
	s.Sent++
	s.Duplicates += m.Duplicates
	if m.Delivered() {
		s.Delivered++
	}
	if m.Duplicates > 0 && !m.StoredTwice {
		s.Repeated++
	}
	switch {
	case m.Bounced():
		s.Bounced++
		s.Conditions[m.Condition()]++
		s.LongestWait = max(s.LongestWait, m.Bounces[len(m.Bounces)-1].Sub(m.Sent))
		if m.Deliveries > 0 && m.ResentAfterBounce {
			s.Retried++
		}
	case !m.Acknowledged.IsZero():
		s.Accepted++
		s.LongestWait = max(s.LongestWait, m.Acknowledged.Sub(m.Sent))
	case m.Outstanding():
		s.Unanswered++
	}
}

func (s *Summary) countProblems(m Message) {
	count := func(n *int, kind string, found bool) {
		if !found {
			return
		}
		if *n++; *n <= maxExamples {
			s.Problems = append(s.Problems, Problem{kind, m})
		}
	}
	count(&s.Lost, "lost", m.Lost())
	count(&s.Unconfirmed, "neither acknowledged nor bounced", m.Unconfirmed())
	count(&s.FalseBounces, "bounced and delivered", m.Bounced() && m.Deliveries > 0 && !m.ResentAfterBounce)
	count(&s.StoredTwice, "stored more than once", m.StoredTwice)
	count(&s.Reordered, "reordered", m.Reordered != "")
	count(&s.Misdelivered, "misdelivered", m.MisdeliveredTo != "")
	count(&s.Garbled, "garbled", m.Garbled)
}

func spreadOf(all []time.Duration) Spread {
	n := len(all)
	if n == 0 {
		return Spread{}
	}
	slices.Sort(all)
	return Spread{all[(n-1)/2], all[(n*99+99)/100-1], all[n-1]}
}
