package session

import "muster/router/stanza"

// Sink is the client's side of a session; edges implement it.
type Sink interface {
	// Deliver queues a stanza for the client. It never blocks: if the bounded
	// queue is full it returns an Overloaded fault, and the router ends the
	// session. p is shared: never change it. It is called by one goroutine at a time.
	Deliver(p *stanza.Packet) error
	// End says that the session is over: send the stream error and close, then
	// call Session.End with what was not delivered. It never blocks.
	End(cond stanza.StreamCondition, text string)
}

// Counter is a Sink that acknowledges its client's input (XEP-0198 section 4).
type Counter interface {
	// Handled says that the server has finished the first n inputs of the session, and that the first lasting
	// of them are replicated. It never blocks; of the session it may call Confirm.
	Handled(n, lasting uint64)
}

// Suspender is a Sink whose client can resume at another node (Record).
type Suspender interface {
	// Suspend breaks the connection without ending the stream: this node stops.
	Suspend()
}

// Freezer is a Suspender that can say what its client has not acknowledged.
type Freezer interface {
	Suspender
	// Freeze stops the session's traffic in both directions, and leaves the connection open until Suspend. All earlier
	// acknowledgements have reached Session.Taken when it returns. It returns false if the session is ending or frozen.
	Freeze() (Unacked, bool)
}

// Unacked is the outbound state of stream management (XEP-0198 section 4).
type Unacked struct {
	Acked     uint32           // stanzas that the client has acknowledged, modulo 2^32
	Stanzas   []*stanza.Packet // all that follow those, in order, whether written or not
	Ambiguous bool             // the client has acknowledged nothing since it resumed here, so it may be counting on another connection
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

// Returner is a Sink whose client may resume at another node.
type Returner interface {
	// Returned says that the client is elsewhere and has handled that many
	// stanzas, modulo 2^32: the sink calls Session.Taken with them. It never blocks.
	// It returns what the client lacks; false if the count is not one of this connection.
	Returned(handled uint32) (Unacked, bool)
}

// Batch passes stanzas to sinks and decides when their clients are written to.
type Batch interface {
	// Deliver replaces sink.Deliver.
	Deliver(sink Sink, p *stanza.Packet) error
}
