package ledger

import (
	"fmt"
	"iter"
	"strings"
	"time"

	"muster/cmd/musterbench/wire"
)

// Message is what is known about one message. A zero time means that the event has not happened.
type Message struct {
	ID       string
	From, To string // bare JIDs; To may be a room

	Sent              time.Time // for the first time
	Resent            int
	ResentAfterBounce bool
	Acknowledged      time.Time
	Bounces           []time.Time
	Bounce            string // the last error stanza

	Arrived        time.Time // the first delivery
	Retrieved      bool      // that was from the recipient's archive
	Reconnected    bool      // its sender or recipient connected between Sent and Arrived
	Deliveries     int       // to all recipients
	Duplicates     int       // deliveries after each recipient's first
	NotReached     []string  // occupants of the room that do not have it
	StoredTwice    bool      // delivered with different stanza IDs, or again without one
	Garbled        bool      // a delivery had another body
	Reordered      string    // how; empty: it arrived in order
	MisdeliveredTo string    // a user who received it or its bounce, but should not have
}

// Bounced reports whether the sender has received an error.
func (m Message) Bounced() bool { return len(m.Bounces) > 0 }

// Delivered reports whether all recipients have the message.
func (m Message) Delivered() bool { return m.Deliveries > 0 && len(m.NotReached) == 0 }

// Outstanding reports whether the message is neither delivered nor bounced.
func (m Message) Outstanding() bool { return !m.Delivered() && !m.Bounced() }

// Lost reports whether the message is outstanding although the server has acknowledged it.
func (m Message) Lost() bool { return m.Outstanding() && !m.Acknowledged.IsZero() }

// Unconfirmed reports whether the sender has received neither an acknowledgement nor an error.
func (m Message) Unconfirmed() bool { return m.Acknowledged.IsZero() && !m.Bounced() }

// Undecided reports whether a client with stream management still expects an event for the message.
func (m Message) Undecided() bool { return m.Unconfirmed() || m.Lost() }

// Condition returns the error condition of the bounce; "" if there is none.
func (m Message) Condition() string { return wire.Condition([]byte(m.Bounce)) }

// String returns the message's history.
func (m Message) String() string {
	var bounced time.Time
	if m.Bounced() {
		bounced = m.Bounces[0]
	}
	return fmt.Sprintf("%s from %s to %s, sent %s, resent %d times, acknowledged %s, bounced %s, arrived %s (%d deliveries)",
		m.ID, m.From, m.To, Clock(m.Sent), m.Resent, Clock(m.Acknowledged), strings.TrimSpace(Clock(bounced)+" "+m.Condition()), Clock(m.Arrived), m.Deliveries)
}

// Clock formats a time for a report.
func Clock(t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return t.Format("15:04:05.000")
}

// Count returns the number of messages that meet a condition.
func Count(messages iter.Seq[Message], meets func(Message) bool) (n int) {
	for m := range messages {
		if meets(m) {
			n++
		}
	}
	return n
}
