package session

import "muster/router/stanza"

// Sink is a session's output to its client. The protocol adapters (edges) implement it.
type Sink interface {
	// Deliver queues a stanza for the client. It never blocks: if the bounded
	// queue is full it returns an Overloaded fault, and the router ends the
	// session. p is shared: never change it. It is called by one goroutine at a time.
	Deliver(p *stanza.Packet) error
	// End tells the sink that the session is over. The sink sends the stream error, closes the connection and then
	// calls Session.End with the undelivered stanzas. It never blocks.
	End(cond stanza.StreamCondition, text string)
}

// Counter is a Sink that acknowledges the stanzas received from its client (XEP-0198 section 4).
type Counter interface {
	// Handled reports the server's progress with the client's stanzas. The first argument is the sequence number of the
	// last stanza processed. The second is that of the last stanza whose processing is also replicated.
	//
	// Handled must not block, and must not call any Session method except Confirm.
	Handled(n, durable uint64)
}

// Suspender is a Sink that can close its connection in a way that lets the client resume at another node; see
// Session.Record.
type Suspender interface {
	// Suspend closes the connection without ending the stream, because this node is stopping.
	Suspend()
}

// Freezer is a Suspender that can stop its traffic and list the stanzas that its client has not acknowledged.
type Freezer interface {
	Suspender
	// Freeze stops the session's traffic in both directions and returns the unacknowledged stanzas. The connection
	// stays open until Suspend is called. Before Freeze returns, the sink must have passed all of the client's
	// acknowledgements to Session.Acknowledged. Freeze returns false if the session is ending or already frozen.
	Freeze() (Unacked, bool)
}

// Unacked lists the stanzas sent to a client that the client has not acknowledged (XEP-0198 section 4).
type Unacked struct {
	Acked     uint32           // number of stanzas that the client has acknowledged, modulo 2^32
	Stanzas   []*stanza.Packet // the unacknowledged stanzas, in order, whether written to the connection or not
	Ambiguous bool             // the list may not match the client's count: the client has acknowledged nothing since resuming here, and may have moved on to another node
}

// Numberer is a Sink whose client counts the stanzas that it receives (XEP-0198) and can resume.
type Numberer interface {
	// Numbered returns the count at which the client has every stanza delivered so far, and no other. It returns false
	// if some stanza has no final number yet, or if the client's count may refer to another connection.
	Numbered() (count uint32, ok bool)
}

// Disconnecter is a Sink whose connection the router can break.
type Disconnecter interface {
	// Disconnect breaks the connection as a network failure would: a resumable session continues. It never blocks.
	Disconnect()
}

// Sleeper is a Sink that knows whether its client is active.
type Sleeper interface {
	// Asleep reports whether the connection is lost or the client is inactive.
	Asleep() bool
}

// Returner is a Sink that can work out which stanzas its client received, when the client resumes at another node.
type Returner interface {
	// Returned tells the sink that its client is resuming at another node. The argument is the number of stanzas that
	// the client says it has received (XEP-0198, modulo 2^32). The sink passes those stanzas to Session.Acknowledged
	// and returns the rest. It returns false if the number is impossible for this connection. It never blocks.
	Returned(handled uint32) (Unacked, bool)
}

// Batch groups the delivery of several stanzas, and decides when to flush them to the clients' connections.
type Batch interface {
	// Deliver queues a stanza on the given sink. The session calls it instead of sink.Deliver.
	Deliver(sink Sink, p *stanza.Packet) error
}
