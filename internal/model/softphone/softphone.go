// Package softphone holds the types that the softphone feature shares with its gateway.
//
// The feature (feature/telephony/softphone) is the Switch: it has the policy and speaks Jingle. The Gateway
// (edges/sip/softphone) has the state of a node's calls and speaks SIP.
package softphone

import (
	"context"
	"time"

	"muster/internal/jid"
	"muster/internal/operation"
)

// The names by which other packages recognize the gateway's stanzas.
const (
	Transport = "softphone"  // of the JIDs of phone numbers
	Subdomain = "softphone." // precedes an IM domain in the gateway's domain
	Namespace = "urn:muster:softphone:0"
)

// Stage is the progress of a call's Jingle signaling.
type Stage int

// The stages.
const (
	Proposed  Stage = iota
	Initiated       // there is a Jingle session
	Answered
)

// Call describes a call. Its JSON form is shared between nodes.
type Call struct {
	User      jid.JID `json:"user"`
	Party     jid.JID `json:"party"` // bare JID of the other party
	ID        string  `json:"id"`    // of the Jingle session
	Incoming  bool    `json:"incoming"`
	Line      string  `json:"line"`      // trunk number of the user's line
	Number    string  `json:"number"`    // of the other party on the trunk, even if it is withheld; may be empty
	Name      string  `json:"name"`      // of the caller; may be empty
	Emergency bool    `json:"emergency"` // it is exempt from the number patterns and limits
	Grant     string  `json:"grant"`     // changes when the user's access is revoked
	Client    jid.JID `json:"client"`    // the user's device; zero until one has taken an incoming call
	Node      uint32  `json:"node"`
	Stage     Stage   `json:"stage"`

	Peer Caller `json:"peer,omitzero"` // who is on the call now; Party and Number stay as they are when the PBX transfers it

	Forwarder *Display `json:"-"` // who forwarded an incoming call; nil if nobody did

	// Recorded is closed when the compliance record of Peer, or of the call's refusal, is committed. It is nil if the
	// method that returned the call has begun no record.
	Recorded <-chan struct{} `json:"-"`
}

// AwaitRecord waits for Recorded, and reports whether the call may go on. An emergency call never waits.
func (c Call) AwaitRecord(ctx context.Context, timeout time.Duration) bool {
	if c.Recorded == nil || c.Emergency {
		return true
	}

	select {
	case <-c.Recorded:
		return true
	case <-ctx.Done():
	case <-time.After(timeout):
	}
	return false
}

// Arrival is the way in which a call gets a new party. Its value is stored in the compliance record.
type Arrival string

// The arrivals.
const (
	Connected      Arrival = "connected"          // the trunk asserts the party, as after forwarding or a transfer by the PBX
	Redirected     Arrival = "redirected"         // the gateway is to dial the party, after a 3xx response
	TransferTarget Arrival = "transfer-requested" // the party is to take the user's place
)

// Key identifies a call in the cluster.
type Key struct {
	User, Party jid.JID
	ID          string
}

// Key returns the call's key.
func (c *Call) Key() Key { return Key{c.User, c.Party, c.ID} }

// Action is a step of a call's signaling.
type Action int

// The actions. Not each is used in both directions.
const (
	Propose Action = iota + 1
	Proceed
	Initiate
	Ringing
	AcceptEarly // starts the media before the other party has answered
	Accept
	Answer // follows AcceptEarly
	ChangeCodec
	Hold
	Unhold
	Transfer
	Ping
	Inform // needs only an acknowledgement
	HangUp
	Bounce      // the client has rejected a step that the call cannot do without
	ResumeEarly // early media replaces the ringback again
	ChangeParty // Call.Peer has changed
)

// Request is an action of a client.
type Request struct {
	Key
	Action       Action
	From         jid.JID
	Jingle       []byte // the jingle element of Initiate and Accept
	Renegotiates bool   // the client handles ChangeCodec
	Target       string // the number of Transfer
	Replaces     string // of an attended Transfer: the ID of the user's call with Target
	Reason       Reason // of HangUp
	// Reply must be called once, with nil for success.
	Reply func(*Reason)
}

// Caller identifies the other party of a call.
type Caller struct {
	Number, Name string
	Withheld     bool
	Identities   []string // all numbers and directory URIs (USER@HOST) by which the trunk names the caller
}

// Dialed returns the party that has a number.
func Dialed(number string) Caller { return Caller{Number: number, Identities: []string{number}} }

// Display is what a user may see of a party.
type Display struct{ Number, Name string }

// Display returns nothing of a withheld identity.
func (c Caller) Display() Display {
	if c.Withheld {
		return Display{}
	}
	return Display{c.Number, c.Name}
}

// Voicemail is the state of a voice mailbox (RFC 3842).
type Voicemail struct {
	Waiting  bool
	New, Old int
}

// Switch is the feature. Only Ring, SetVoicemail and Flush block.
type Switch interface {
	// UseGateway is called before the router starts.
	UseGateway(Gateway)
	SoftphoneEnabled() bool
	// HasLine reports whether a number is the line of a user.
	HasLine(number string) bool
	// Admit checks and records a new party of a call, and returns the call with that party as its Peer. Walls apply to
	// all parties, and between a TransferTarget and the present Peer. The dial rules and the number patterns apply
	// unless the party is Connected; Number is then the one to send to the trunk. The party must not be
	// connected before Call.Recorded is closed.
	Admit(c Call, party Caller, how Arrival) (Call, *Reason)
	// Consulted returns the party of the call that an attended transfer replaces, which has yet to pass Admit, and the
	// dialog that Save has shared. That call may be on any node.
	Consulted(Request) (party Caller, dialog []byte, refusal *Reason)
	// Ring applies the policy to an incoming call. diversions are the parties that have forwarded it, in that order.
	Ring(called string, from Caller, diversions []Caller) (Call, *Reason)
	// Review returns why a call may not continue, or nil.
	Review(Call) *Reason

	// Open counts a call of this node against the limits. End must follow if it succeeds.
	Open(Call) *Reason
	// Save shares a call with the other nodes. If this node fails, one of them passes dialog to Gateway.Abort.
	Save(c Call, dialog []byte)
	// Signal sends an action to the user's client. content are the children of its jingle element.
	Signal(c Call, a Action, content []byte)
	// TransferFailed tells the client that its call continues.
	TransferFailed(Call, Reason)
	// End tells the user's clients why a call has ended. byClient: a client has hung up.
	End(c Call, why Reason, byClient bool)
	// Flush waits until all signals have been sent.
	Flush(context.Context)

	// Mailboxes returns the lines of this node's softphone users; none if the site has no voicemail pilot.
	Mailboxes() map[string]bool
	// SetVoicemail stores the state of a line's mailbox. Fault: NotFound if no user has the line.
	SetVoicemail(ctx context.Context, line string, v Voicemail) error
}

// Gateway is a node's SIP side. Only Test blocks.
type Gateway interface {
	// Ready reports whether the node takes new calls.
	Ready() bool
	// Start begins a call that a client has proposed and the policy has allowed.
	Start(c Call, renegotiates bool) *Reason
	Receive(Request)
	// Abort ends the SIP dialog of a failed node. It returns false if this node has no SIP listener.
	Abort(dialog []byte) bool
	Status() NodeStatus
	// Test checks the trunks and the media settings. unverified are the trunks' host names that no call has reached.
	// usable: the node can place calls.
	Test(ctx context.Context) (steps []operation.Step, unverified []string, usable bool)
}

// NodeStatus is the load and the failures of one node.
type NodeStatus struct {
	Node       string `json:"node"`
	Accepting  bool   `json:"accepting"`
	Calls      int    `json:"calls"`
	MediaPorts string `json:"media_ports"`
	Problem    string `json:"problem,omitempty"`
}
