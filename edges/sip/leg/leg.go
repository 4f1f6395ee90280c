package leg

import (
	"crypto/rand"
	"log/slog"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/sdp"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
)

// SDPType is the content type of a session description.
const SDPType = "application/sdp"

// Leg is a dialog that an INVITE starts: one side of a call, or a CSTA session. It exists on one node only. Set its
// fields before Serve.
type Leg struct {
	Run      Sender
	Login    bool                      // requests within it are authenticated like any other
	Gone     chan struct{}             // closed when a served dialog is forgotten
	Accepted func(body []byte)         // receives the body of each 2xx response to our INVITEs; may be nil
	Parting  func() []byte             // returns the body of an ACK that is still due at the hangup; may be nil
	Admits   func(*stack.Request) bool // further restricts the requests of peers that are not trusted; may be nil
	Trunks   []stack.Flow              // that the call could have been sent to; they count as peers

	table  *Table
	callID string
	tag    string // ours; random, so that only the peer knows it
	acks   dialog.Acks

	mu          sync.Mutex
	handle      stack.Handler // of requests within it
	dialog      dialog.Dialog
	flow        stack.Flow
	responder   netip.Addr // of the first response to our initial INVITE
	destination netip.Addr // of our last transaction
	confirmed   bool       // an INVITE succeeded and no BYE was sent or received
	closed      bool
	progressed  bool      // an INVITE of ours had a provisional response other than 100
	provisional *reliable // our response that awaits its PRACK
	unacked     uint32    // CSeq of our INVITE whose 2xx awaits the ACK; 0: none
}

// Table holds dialogs by their local tag.
type Table struct {
	Logger *slog.Logger
	Guard  func(fn func()) // runs fn and recovers its panic

	byTag sync.Map
}

func (t *Table) background(fn func()) { go t.Guard(fn) }

func (t *Table) get(tag string, id *sip.CallIDHeader) *Leg {
	if l, ok := t.byTag.Load(tag); ok && id != nil && l.(*Leg).callID == string(*id) {
		return l.(*Leg)
	}
	return nil
}

// Of returns the dialog that a request belongs to; nil if there is none.
func (t *Table) Of(r *sip.Request) *Leg {
	l := t.get(r.To().Params.GetOr("tag", ""), r.CallID())
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.dialog.Matches(r) {
		return nil
	}
	return l
}

// New returns the leg of a dialog.
func (t *Table) New(run Sender, d dialog.Dialog, f stack.Flow) *Leg {
	return &Leg{Run: run, Gone: make(chan struct{}), table: t, callID: d.CallID, tag: d.LocalTag(), dialog: d, flow: f}
}

// Incoming returns the leg that an INVITE starts. Fault: BadRequest.
func (t *Table) Incoming(run Sender, q *stack.Request) (*Leg, error) {
	f, err := stack.FlowOf(q)
	if err != nil {
		return nil, err
	}
	return t.New(run, dialog.Accept(q.Request, rand.Text()), f), nil
}

// State returns a copy of the dialog and its flow.
func (l *Leg) State() (dialog.Dialog, stack.Flow) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dialog, l.flow
}

// Serve passes the requests within the dialog to h.
func (l *Leg) Serve(h stack.Handler) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.handle == nil {
		l.table.byTag.Store(l.tag, l)
	}
	l.handle = h
}

// Forget drops the dialog without telling the peer.
func (l *Leg) Forget() {
	l.mu.Lock()
	l.closed, l.confirmed = true, false
	l.mu.Unlock()
	if _, known := l.table.byTag.LoadAndDelete(l.tag); known {
		close(l.Gone)
	}
}

// Receive handles a request within the dialog (RFC 3261 section 12.2.2).
func (l *Leg) Receive(q *stack.Request) (*sip.Response, func()) {
	if !l.admits(q) {
		return wire.Respond(q.Request, sip.StatusForbidden, "Not A Trunk"), nil
	}

	l.mu.Lock()
	order, handle := l.dialog.Receive(q.Request), l.handle
	l.mu.Unlock()
	if order != dialog.Newest && order != dialog.Overtaken {
		return dialog.OutOfOrder(q.Request), nil
	}
	return handle(q)
}

// Retarget takes the peer's address from a request within the dialog.
func (l *Leg) Retarget(q *stack.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dialog.Retarget(q.Contact())
	if l.Login {
		l.flow.Transport, l.flow.Source = q.Transport(), q.Peer.String()
	}
}

// established takes the dialog's state from a response.
func (l *Leg) established(res *sip.Response) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dialog.Answered(res, !l.dialog.Confirmed())
}

// Addressed returns a request that is ready to be sent.
func Addressed(run Sender, q dialog.Request, f stack.Flow) *sip.Request {
	r := run.Address(q, f)
	if q.Method != sip.BYE && q.Method != sip.INFO && q.Method != sip.PRACK {
		r.AppendHeader(sip.NewHeader("Contact", run.Contact(f, r.Destination())))
	}
	return r
}

// request returns a request within the dialog. headers are names and values in turn.
func (l *Leg) request(method sip.RequestMethod, contentType string, body []byte, headers ...string) *sip.Request {
	l.mu.Lock()
	q, f := l.dialog.Next(method, body, append([]string{"Content-Type", contentType}, headers...)...), l.flow
	l.mu.Unlock()
	return Addressed(l.Run, q, f)
}

// Timeout is how long a peer may take to respond to a request within a dialog.
const Timeout = 15 * time.Second

// Send sends a request other than INVITE and ACK, and returns the status of its response; 0 if there is none.
func (l *Leg) Send(method sip.RequestMethod, contentType string, body []byte, headers ...string) int {
	if res := l.Run.Do(l.request(method, contentType, body, headers...), Timeout); res != nil {
		return res.StatusCode
	}
	return 0
}

// Ack acknowledges the 2xx response to our INVITE, if that is still due. answer returns the body, and may be nil.
func (l *Leg) Ack(answer func() []byte) {
	l.mu.Lock()
	seq, d, f := l.unacked, l.dialog, l.flow
	l.unacked = 0
	l.mu.Unlock()
	if seq != 0 {
		var body []byte
		if answer != nil {
			body = answer()
		}
		r := Addressed(l.Run, d.Ack(seq, body, "Content-Type", SDPType), f)
		l.acks.Sending(r)
		l.Run.Send(r)
	}
}

// HangUp ends the dialog with a BYE. If our INVITE is pending, its sender does that instead.
func (l *Leg) HangUp() {
	l.mu.Lock()
	confirmed := l.confirmed
	l.closed, l.confirmed = true, false
	l.mu.Unlock()
	if confirmed {
		l.Ack(l.Parting)
		l.Send(sip.BYE, "", nil)
		l.Forget()
	}
}

// Response returns a response to the INVITE that started the dialog, or to a request within it.
func (l *Leg) Response(q *stack.Request, code int, reason string) *sip.Response {
	res := wire.Respond(q.Request, code, reason)
	res.To().Params.Add("tag", l.tag)
	if code > sip.StatusTrying && code < 300 {
		wire.With(res, "Contact", l.Run.Contact(q.Origin(), q.Peer.String()))
	}
	return res
}

// Accept sends a 2xx response to an INVITE until it is acknowledged (RFC 3261 section 13.3.1.4), and returns the ACK, or
// nil if a new INVITE has overtaken it. ok is false if no ACK came.
func (l *Leg) Accept(q *stack.Request, res *sip.Response) (ack *sip.Request, ok bool) {
	l.mu.Lock()
	l.confirmed = true
	l.mu.Unlock()
	awaitAck := l.acks.Expect(q.Tx, q.Peer.Addr(), res)
	if q.Tx.Respond(res) != nil {
		return nil, false
	}
	return awaitAck(l.Run.Context(), l.Gone)
}

// Acknowledged takes in an ACK.
func (t *Table) Acknowledged(q *stack.Request) {
	if l := t.Of(q.Request); l != nil && l.admits(q) {
		l.acks.Receive(q.Request)
	}
}

// AcceptedAgain repeats the ACK for a retransmitted 2xx response.
func (t *Table) AcceptedAgain(res *sip.Response) {
	l := t.get(res.From().Params.GetOr("tag", ""), res.CallID())
	if l == nil {
		return
	}
	if ack := l.acks.Repeat(res); ack != nil {
		l.Run.Send(ack)
	}
}

// UnusableOffer returns the refusal of a request whose body is not an audio offer; nil if it is one, or has no body.
func UnusableOffer(q *stack.Request) *sip.Response {
	switch {
	case len(q.Body()) == 0:
	case wire.Token(q, "Content-Type") != SDPType:
		return wire.With(wire.Respond(q.Request, sip.StatusUnsupportedMediaType, "Unsupported Media Type"), "Accept", SDPType)
	case sdp.ParseAudio(q.Body()) == nil:
		return wire.Respond(q.Request, sip.StatusNotAcceptableHere, "Not Acceptable Here")
	}
	return nil
}

// ReferStatus returns the status in the message/sipfrag body of a NOTIFY for a REFER (RFC 3515); 0 if there is none.
func ReferStatus(body []byte) (status int) {
	if fields := strings.Fields(string(body[:min(len(body), 32)])); len(fields) >= 2 && fields[0] == "SIP/2.0" {
		status, _ = strconv.Atoi(fields[1])
	}
	return status
}
