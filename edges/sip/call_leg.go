package sip

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/internal/jid"
)

const (
	sdpType  = "application/sdp"
	legAllow = "ACK, BYE, CANCEL, INFO, INVITE, NOTIFY, OPTIONS"
)

// callLeg is a SIP dialog of call control: one side of a call, a CSTA session, or a subscription to dialog events.
// It exists on one node only.
type callLeg struct {
	b      *callBackend
	run    *run
	callID string
	tag    string        // ours; random, so that only the peer knows it
	local  string        // our URI with the tag
	login  bool          // requests within it are authenticated like any other
	gone   chan struct{} // closed when the dialog is forgotten

	mu        sync.Mutex
	handle    handler // of requests within it
	remote    string  // the peer's URI, with its tag once that is known
	remoteTag string
	flow      flow
	seq       uint32   // of our last request
	seen      []uint32 // CSeqs of the peer's latest requests
	confirmed bool     // an INVITE succeeded and no BYE was sent or received
	closed    bool

	unacked  uint32       // CSeq of our INVITE whose 2xx awaits the ACK; 0: none
	lastAck  *sip.Request // sent again if the 2xx is
	accepted uint32       // CSeq of the peer's INVITE whose ACK is awaited
	acks     chan []byte  // receives that ACK's body

	sdp             *audioSDP // the peer's last description
	sent            string    // our last description, without its origin
	origin, version uint32
}

// legTable holds the dialogs of this node by local tag.
type legTable struct{ byTag sync.Map }

func (t *legTable) get(tag string, id *sip.CallIDHeader) *callLeg {
	if l, ok := t.byTag.Load(tag); ok && id != nil && l.(*callLeg).callID == string(*id) {
		return l.(*callLeg)
	}
	return nil
}

// of returns the dialog that a request belongs to; nil if there is none.
func (t *legTable) of(r *sip.Request) *callLeg {
	l := t.get(r.To().Params.GetOr("tag", ""), r.CallID())
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.remoteTag != "" && l.remoteTag != r.From().Params.GetOr("tag", "") {
		return nil
	}
	return l
}

func (b *callBackend) newLeg(run *run, callID, local, remote string, f flow) *callLeg {
	l := &callLeg{b: b, run: run, callID: callID, tag: rand.Text(), remote: remote, flow: f, gone: make(chan struct{}), origin: mathrand.Uint32()}
	l.local = "<" + local + ">;tag=" + l.tag
	return l
}

// outgoingLeg returns a dialog that this node starts through a trunk. from and to are URIs.
func (b *callBackend) outgoingLeg(run *run, trunk flow, from, to string) *callLeg {
	return b.newLeg(run, rand.Text(), from, "<"+to+">", trunk)
}

// incomingLeg returns the dialog that an INVITE starts. Fault: BadRequest.
func (b *callBackend) incomingLeg(run *run, q *request) (*callLeg, error) {
	f, err := flowOf(q)
	if err != nil {
		return nil, err
	}
	l := b.newLeg(run, string(*q.CallID()), q.To().Address.String(), q.From().Value(), f)
	l.remoteTag, l.seen = q.From().Params.GetOr("tag", ""), []uint32{q.CSeq().SeqNo}
	return l, nil
}

// serve passes the requests within the dialog to h.
func (l *callLeg) serve(h handler) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.handle == nil {
		l.b.legs.byTag.Store(l.tag, l)
	}
	l.handle = h
}

// forget drops the dialog without telling the peer.
func (l *callLeg) forget() {
	l.mu.Lock()
	l.closed, l.confirmed = true, false
	l.mu.Unlock()
	if _, known := l.b.legs.byTag.LoadAndDelete(l.tag); known {
		close(l.gone)
	}
}

// cseqWindow is how many requests may overtake one another, because they are handled concurrently.
const cseqWindow = 16

// receive handles a request within the dialog (RFC 3261 section 12.2.2).
func (l *callLeg) receive(q *request) (*sip.Response, func()) {
	l.mu.Lock()
	n, handle := q.CSeq().SeqNo, l.handle
	stale := slices.Contains(l.seen, n) || len(l.seen) == cseqWindow && n < l.seen[0]
	if !stale {
		l.seen = append(l.seen, n)
		slices.Sort(l.seen)
		l.seen = l.seen[max(0, len(l.seen)-cseqWindow):]
	}
	l.mu.Unlock()
	if stale {
		return respond(q.Request, sip.StatusInternalServerError, "CSeq Out Of Order"), nil
	}
	return handle(q)
}

// retarget takes the peer's address from a request within the dialog.
func (l *callLeg) retarget(q *request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if f, err := flowOf(q); err == nil {
		l.flow.Contact = f.Contact
	}
	if l.login {
		l.flow.Transport, l.flow.Source = q.Transport(), q.source.String()
	}
}

// established takes the dialog's state from a response.
func (l *callLeg) established(res *sip.Response) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if res.To() == nil || !res.To().Params.Has("tag") {
		return
	}
	if c := res.Contact(); c != nil && !strings.ContainsAny(c.Address.String(), " \t\r\n") {
		l.flow.Contact = c.Address.String()
	}
	if !l.confirmed {
		l.remote, l.remoteTag, l.flow.Routes = res.To().Value(), res.To().Params.GetOr("tag", ""), nil
		for _, h := range slices.Backward(res.GetHeaders("Record-Route")) {
			l.flow.Routes = append(l.flow.Routes, h.Value())
		}
	}
}

func (l *callLeg) contact(transport, peer string) string {
	return l.b.contact(jid.JID{Local: "callcontrol", Domain: l.b.domain()}, transport, peer)
}

// request returns a request within the dialog. headers are names and values in turn.
func (l *callLeg) request(method sip.RequestMethod, contentType string, body []byte, headers ...string) *sip.Request {
	l.mu.Lock()
	if method != sip.ACK {
		l.seq++
	}
	seq, f, remote := l.seq, l.flow, l.remote
	if method == sip.ACK {
		seq, l.unacked = l.unacked, 0
	}
	l.mu.Unlock()
	var target sip.Uri
	if sip.ParseUri(f.Contact, &target) != nil {
		target, _ = headerURI(remote)
	}
	r := newRequest(method, target, l.local, remote, l.callID, seq)
	l.b.aim(l.run, r, f)
	// A call to another controlled line returns to this cluster, and must not be taken for a loop.
	r.Via().Params.Add("branch", strings.TrimSuffix(r.Via().Params.GetOr("branch", ""), l.b.pending.mark))
	if method != sip.BYE && method != sip.INFO {
		r.AppendHeader(sip.NewHeader("Contact", l.contact(f.Transport, r.Destination())))
	}
	for pair := range slices.Chunk(headers, 2) {
		r.RemoveHeader(pair[0])
		r.AppendHeader(sip.NewHeader(pair[0], pair[1]))
	}
	if len(body) > 0 {
		r.AppendHeader(sip.NewHeader("Content-Type", contentType))
	}
	r.SetBody(body)
	return r
}

// legTimeout is how long a peer may take to respond to a request within a dialog.
const legTimeout = 15 * time.Second

// send sends a request other than INVITE and ACK, and returns the status of its response; 0 if there is none.
func (l *callLeg) send(method sip.RequestMethod, contentType string, body []byte, headers ...string) int {
	if res := l.b.ask(l.request(method, contentType, body, headers...), legTimeout); res != nil {
		return res.StatusCode
	}
	return 0
}

// description returns the peer's last session description; nil if it has sent none.
func (l *callLeg) description() *audioSDP {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sdp
}

// described records a session description of the peer and returns it; nil if the body is none.
func (l *callLeg) described(body []byte) *audioSDP {
	d := parseAudio(body)
	if d != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.sdp = d
	}
	return d
}

// render returns d as this dialog's next description, with one origin throughout (RFC 3725 section 4.3); nil for nil.
func (l *callLeg) render(d *audioSDP) []byte {
	if d == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if text := d.format(l.sdp); text != l.sent {
		l.sent = text
		l.version++
	}
	return fmt.Appendf(nil, "v=0\r\no=- %d %d IN IP4 0.0.0.0\r\n%s", l.origin, l.version, l.sent)
}

// ack acknowledges the 2xx response to our INVITE, if that is still due. answer may be nil.
func (l *callLeg) ack(answer *audioSDP) {
	l.mu.Lock()
	due := l.unacked != 0
	l.mu.Unlock()
	if !due {
		return
	}
	r := l.request(sip.ACK, sdpType, l.render(answer))
	if r.CSeq().SeqNo == 0 { // another goroutine has sent it
		return
	}
	l.mu.Lock()
	l.lastAck = r.Clone()
	l.mu.Unlock()
	l.b.dispatch(l.run, r)
}

// hangUp ends the dialog with a BYE. If our INVITE is pending, its sender does that instead.
func (l *callLeg) hangUp() {
	l.mu.Lock()
	confirmed := l.confirmed
	l.closed, l.confirmed = true, false
	var answer *audioSDP
	if l.sdp != nil && l.sent == "" { // the 2xx had an offer (RFC 3261 section 13.2.2.4)
		answer = l.sdp.blackHole()
	}
	l.mu.Unlock()
	if confirmed {
		l.ack(answer)
		l.send(sip.BYE, "", nil)
		l.forget()
	}
}

// response returns a response to the INVITE that started the dialog, or to a request within it.
func (l *callLeg) response(q *request, code int, reason string) *sip.Response {
	res := respond(q.Request, code, reason)
	res.To().Params.Add("tag", l.tag)
	if code > sip.StatusTrying && code < 300 {
		with(res, "Contact", l.contact(q.Transport(), q.source.String()))
	}
	return res
}

// accept sends a 2xx response to an INVITE until it is acknowledged (RFC 3261 section 13.3.1.4), and returns the ACK's
// body. ok is false if no ACK came.
func (l *callLeg) accept(q *request, res *sip.Response) (body []byte, ok bool) {
	acks := make(chan []byte, 1)
	l.mu.Lock()
	l.accepted, l.acks, l.confirmed = q.CSeq().SeqNo, acks, true
	l.mu.Unlock()
	ctx, cancel := context.WithTimeout(l.run.ctx, 64*sip.T1)
	defer cancel()
	for wait := sip.T1; q.tx.Respond(res) == nil; wait = min(2*wait, sip.T2) {
		select {
		case body := <-acks:
			return body, true
		case ack := <-q.tx.Acks():
			return ack.Body(), true
		case <-l.gone:
			return nil, false
		case <-ctx.Done():
			return nil, false
		case <-time.After(wait):
		}
	}
	return nil, false
}

// acknowledged takes in an ACK.
func (b *callBackend) acknowledged(r *sip.Request) {
	if l := b.legs.of(r); l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.acks != nil && l.accepted == r.CSeq().SeqNo {
			l.acks <- r.Body()
			l.acks = nil
		}
	}
}

// acceptedAgain repeats the ACK for a retransmitted 2xx response.
func (b *callBackend) acceptedAgain(res *sip.Response) {
	l := b.legs.get(res.From().Params.GetOr("tag", ""), res.CallID())
	if l == nil {
		return
	}
	var ack *sip.Request
	l.mu.Lock()
	if l.lastAck != nil && l.lastAck.CSeq().SeqNo == res.CSeq().SeqNo {
		ack = l.lastAck.Clone()
	}
	l.mu.Unlock()
	if ack != nil {
		b.dispatch(l.run, ack)
	}
}
