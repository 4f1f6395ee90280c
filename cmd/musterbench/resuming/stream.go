package resuming

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"muster/cmd/musterbench/wire"
)

// ackInterval is how often a client with an AckTimeout acknowledges, and checks its server.
const ackInterval = 500 * time.Millisecond

var ackRequest = []byte(`<r xmlns='urn:xmpp:sm:3'/>`)

// stream is the stream management state of a session (XEP-0198).
type stream struct {
	id        string    // for resumption; empty: none
	handled   uint32    // inbound stanzas
	reported  uint32    // of those, what the server knows of
	acked     uint32    // outbound stanzas
	unacked   [][]byte  // sent after those
	requested time.Time // of the unanswered <r/>; zero: none
}

// Acknowledged returns the number of this session's stanzas that the server has acknowledged.
func (c *Client) Acknowledged() uint32 { return c.acked }

// Unacknowledged returns the stanzas that were sent after those. The caller must not modify them.
func (c *Client) Unacknowledged() [][]byte { return c.unacked }

// Queue sends a stanza, and retains it until it is acknowledged.
func (c *Client) Queue(stanza []byte) {
	c.unacked = append(c.unacked, stanza)
	_ = c.Write(stanza) // after a failure it is retransmitted
}

// Send is Queue with a request for an acknowledgement.
func (c *Client) Send(stanza []byte) {
	c.unacked = append(c.unacked, stanza)
	c.RequestAck(stanza)
}

// SendMessage sends a new message of the ledger to a user or room.
func (c *Client) SendMessage(to string) {
	stanza := c.Ledger.Send(c.JID, to, time.Now())
	if !c.Unmanaged {
		c.Send(stanza)
	} else if c.Write(stanza) != nil {
		c.Ledger.Withdraw(stanza)
	}
}

// RequestAck writes elements and then <r/>. With an AckTimeout, only one request is unanswered at a time.
func (c *Client) RequestAck(elements ...[]byte) {
	if c.conn != nil && (c.AckTimeout == 0 || c.requested.IsZero()) {
		elements, c.requested = append(slices.Clip(elements), ackRequest), time.Now()
	}
	_ = c.Write(elements...) // the next connection repeats the request
}

func (c *Client) ack() []byte {
	c.reported = c.handled
	return fmt.Appendf(nil, `<a xmlns='urn:xmpp:sm:3' h='%d'/>`, c.handled)
}

// restart begins a new session with the given stanzas, followed by the unacknowledged messages of the previous one.
func (c *Client) restart(first [][]byte) {
	messages := slices.DeleteFunc(c.unacked, func(stanza []byte) bool { return !wire.Named(stanza, "message") })
	c.stream = stream{unacked: append(first, messages...)}
}

func (c *Client) retransmit() {
	switch {
	case len(c.unacked) == 0:
	case c.Unmanaged:
		_ = c.Write(c.unacked...) // the first stanzas, which each session has
		c.unacked = nil
	default:
		c.unacked = slices.DeleteFunc(c.unacked, func(stanza []byte) bool { return !c.Ledger.Retransmit(stanza, !c.DropBounced) })
		if len(c.unacked) > 0 {
			c.RequestAck(c.unacked...)
		}
	}
}

// acknowledged applies the h attribute of <a/>, <resumed/> or <failed/>.
func (c *Client) acknowledged(frame []byte) {
	h, err := strconv.ParseUint(string(wire.Attr(frame, "h")), 10, 32)
	n := int(int32(uint32(h) - c.acked)) // the count wraps around
	switch {
	case err != nil, n < 0 && wire.Named(frame, "failed"): // which gives only a lower bound
	case n < 0 || n > len(c.unacked):
		c.Ledger.InvalidAck(fmt.Sprintf("%s received %s with %d stanzas acknowledged and %d outstanding", c.JID, frame, c.acked, len(c.unacked)))
	default:
		for _, stanza := range c.unacked[:n] {
			c.Ledger.Acknowledge(stanza, time.Now())
		}
		c.acked, c.unacked = uint32(h), slices.Delete(c.unacked, 0, n)
	}
}

func (c *Client) receive(frame []byte) {
	c.Lock()
	defer c.Unlock()
	switch {
	case wire.Named(frame, "presence"), wire.Named(frame, "iq"):
		c.handled++
	case wire.Named(frame, "message"):
		if c.handled++; c.Ledger != nil {
			c.Ledger.Receive(c.JID, frame, time.Now())
		}
	case c.Unmanaged:
	case wire.Named(frame, "r"):
		_ = c.Write(c.ack()) // a resumption reports the same count
	case wire.Named(frame, "a"):
		c.acknowledged(frame)
		c.requested = time.Time{}
	}
	c.Owner.Receive(frame)
}

// exchangeAcks acknowledges new stanzas and requests an acknowledgement, or fails if the server has stopped answering.
func (c *Client) exchangeAcks() error {
	c.Lock()
	defer c.Unlock()
	if c.stopped {
		return nil
	}
	if !c.requested.IsZero() && time.Since(c.requested) > c.AckTimeout {
		return fmt.Errorf("no answer to <r/> within %v", c.AckTimeout)
	}
	if c.reported != c.handled {
		if err := c.Write(c.ack()); err != nil {
			return err
		}
	}
	if c.requested.IsZero() && len(c.unacked) > 0 {
		c.RequestAck()
	}
	return nil
}
