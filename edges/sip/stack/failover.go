package stack

import (
	"context"
	"iter"

	"github.com/emiago/sipgo/sip"
)

// The rules for trying the next server (RFC 3263 section 4.3), for trunks and federation.

// ConnectFirst tries the servers in order until one accepts or ctx ends. It returns the result of the last attempt.
func ConnectFirst[Server, Conn any](ctx context.Context, servers []Server, connect func(Server) (Conn, error)) (c Conn, err error) {
	for _, s := range servers {
		if c, err = connect(s); err == nil || ctx.Err() != nil {
			break
		}
	}
	return c, err
}

// Attempt is the outcome of a request at one server.
type Attempt struct {
	Response *sip.Response // the final one; nil: none
	Stop     bool          // without a response: the request must not be repeated, because it was cancelled or is being processed
	Progress bool          // the server has reported ringing or progress, so a 503 is the destination's (RFC 3398 section 8.2.6.1)
}

// Unavailable reports whether the server responded 503 on its own behalf.
func (a Attempt) Unavailable() bool {
	return a.Response != nil && a.Response.StatusCode == sip.StatusServiceUnavailable && !a.Progress
}

// Failed reports whether the request should go to the next server.
func (a Attempt) Failed() bool { return a.Unavailable() || a.Response == nil && !a.Stop }

// Failover sends a request to the servers in order until an attempt does not fail, and returns the last attempt. It
// takes a server from the sequence only when it needs one, so the sequence may connect on demand.
func Failover[Server any](servers iter.Seq[Server], send func(Server) Attempt) (last Attempt) {
	for s := range servers {
		if last = send(s); !last.Failed() {
			break
		}
	}
	return last
}
