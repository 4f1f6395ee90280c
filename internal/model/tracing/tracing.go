// Package tracing defines the request and result types of muster message trace.
//
// Callers: feature/messaging/message traces; the REST API, the CLI and the console present the results.
package tracing

import "time"

// TraceQuery asks where messages went.
type TraceQuery struct {
	User  string    `json:"user,omitempty"` // a bare address
	With  string    `json:"with,omitempty"` // only messages between User and this bare JID
	ID    string    `json:"id,omitempty"`   // of the stanza, of its client (origin-id) or of an archive (stanza-id)
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	Limit int       `json:"limit"`
	// Duties adds the conversations with duties, which only the compliance role may learn of.
	Duties bool `json:"-"`
	// Numbers are of messages that the log knows, for the nodes.
	Numbers []uint64 `json:"numbers,omitempty"`
}

// TraceStep is something that happened to a message.
type TraceStep struct {
	At     time.Time `json:"at"`
	Node   string    `json:"node"`
	What   string    `json:"what"`
	Client string    `json:"client,omitempty"`
	Reason string    `json:"reason,omitempty"`

	ClientName string `json:"client_name,omitempty"` // the software of Client, while its session lasts

	Number uint64 `json:"number,omitempty"` // 0: the message was not kept
	From   string `json:"from,omitempty"`
	To     string `json:"to,omitempty"`
	ID     string `json:"id,omitempty"`
}

// Kind identifies a message that a client sends on its own.
type Kind string

// The kinds.
const (
	Receipt    Kind = "receipt"     // XEP-0184, or a received marker of XEP-0333
	ReadMarker Kind = "read-marker" // XEP-0333, XEP-0490
)

// Trace is the way of one message. It has no text.
type Trace struct {
	Time     time.Time   `json:"time"`
	From     string      `json:"from"`
	To       string      `json:"to"`
	ID       string      `json:"id,omitempty"`        // that its client gave it
	Kind     Kind        `json:"kind,omitempty"`      // empty for what a user wrote
	Kept     bool        `json:"kept"`                // it stands in the log
	Gone     bool        `json:"gone"`                // it stood there, and was removed since
	Waits    bool        `json:"waits"`               // no client of the recipient has confirmed it
	Archives []string    `json:"archives"`            // whose archives have it
	FromPeer string      `json:"from_peer,omitempty"` // the peer cluster that has the sender now
	ToPeer   string      `json:"to_peer,omitempty"`   // the peer cluster that has the recipient now
	Remote   bool        `json:"remote,omitempty"`    // the recipient is on a federated server or a component
	Obstacle Outcome     `json:"obstacle,omitempty"`  // why it stays queued, if a login is not enough
	Duty     string      `json:"duty,omitempty"`      // whose conversation has it
	Steps    []TraceStep `json:"steps"`
}

// Traces are the ways of messages, the oldest first.
type Traces struct {
	Messages []Trace  `json:"messages"`
	Missing  []string `json:"missing,omitempty"` // nodes that gave no answer
	Former   []string `json:"former,omitempty"`  // the present names of other accounts that had the JIDs in the period
	More     bool     `json:"more,omitempty"`    // the limit has left out older messages
}
