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

// Mover is a Suspender whose outbound queue can move to another node. No method blocks.
type Mover interface {
	Suspender
	// Detach stops reading from the connection and writing to it. The session then awaits resumption, and the sink goes
	// on queueing stanzas. Detach returns false if the session has not begun or is ending.
	Detach() bool
	// Received passes the stanzas up to the count of a client that resumes elsewhere to Session.Acknowledged. It ignores
	// a count that may refer to another connection.
	Received(handled uint32)
	// Queue returns a copy of the outbound queue; nil if the session has ended.
	Queue() *Queue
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

// Batch groups the delivery of several stanzas, and decides when to flush them to the clients' connections.
type Batch interface {
	// Deliver queues a stanza on the given sink. The session calls it instead of sink.Deliver.
	Deliver(sink Sink, p *stanza.Packet) error
}
