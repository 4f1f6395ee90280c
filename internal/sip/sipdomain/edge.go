package sipdomain

import (
	"context"
	"time"

	"muster/internal/jid"
)

// DialogKey identifies an inbound subscription.
type DialogKey struct {
	User, Watcher jid.JID // bare
	ID            string  // hash of the Call-ID and the watcher's tag
}

// Dialog is an inbound subscription, with all that any node needs to send its NOTIFY requests.
type Dialog struct {
	DialogKey
	CallID         string
	Local, Remote  string // From and To of a NOTIFY, with tags
	Target         string // the watcher's Contact
	Routes         []string
	Event          string
	Seen           uint32 // CSeq of the last SUBSCRIBE
	Began, Expires time.Time
}

// Access is what a remote watcher may learn of a user.
type Access uint8

// The kinds of access.
const (
	Denied  Access = iota // the user appears offline
	Pending               // the user has not answered the request
	Allowed
)

// Status is one node's view of a domain.
type Status struct {
	Domain   string `json:"domain"`
	Profile  string `json:"profile"`
	Routing  string `json:"routing"` // interdomain, basic or advanced
	Node     string `json:"node"`
	State    string `json:"state"`
	Inbound  int    `json:"inbound_subscriptions"`
	Outbound int    `json:"outbound_subscriptions"`
}

// Edge is what administrators can ask the SIP edge.
type Edge struct {
	Status func(d *Domain) Status
	// Test connects to a domain on connections of its own and reports each step. dns is federation.dns.
	Test func(ctx context.Context, set *Set, d *Domain, dns string, report func(step, result string, took time.Duration, err error))
}

// Forwarded is an authenticated request on its way to the node or peer cluster that handles it.
type Forwarded struct {
	Frame   []byte  `json:"frame"`
	User    jid.JID `json:"user"`
	Remote  jid.JID `json:"remote"`
	Contact string  `json:"contact"`
	Source  string  `json:"source"`
}
