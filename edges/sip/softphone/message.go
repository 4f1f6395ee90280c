package softphone

import (
	"bytes"
	"io"
	"mime"
	"mime/multipart"
	"slices"
	"strings"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/model/softphone"
)

// What the messages of a dialog have in common: the source (admits), then the identity and the body (read), or the
// Reason of a message that ends the call (hangupReason).

// admits restricts the dialog's peers that are not trusted: only the one that has responded may change the session.
func (c *call) admits(q *stack.Request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return q.Peer.Addr() == c.peer || q.Method != sip.INVITE && q.Method != sip.UPDATE
}

// read follows the identity that a message asserts, and then passes its SDP, which may be nil, to apply under c.mu. It
// returns false instead if the call has ended, or ends because of that identity.
func (c *call) read(m sip.Message, apply func(sdp []byte)) bool {
	sdp, _ := sdpOf(m)
	return c.follow(m, func() { apply(sdp) })
}

// follow is read for a caller that has the body.
func (c *call) follow(m sip.Message, apply func()) bool {
	c.locked(func() { c.identify(m) })
	return c.locked(apply)
}

// identify takes the connected party (RFC 5876). From and To keep naming the first one. The caller holds c.mu.
func (c *call) identify(m sip.Message) {
	party := c.g.withoutPrefix(partyIn(m, "P-Asserted-Identity", "Remote-Party-ID"))
	if !slices.ContainsFunc(party.Identities, func(id string) bool { return id != c.info.Line }) {
		return // it names nobody, or echoes the user's line
	}

	if r, isRequest := m.(*sip.Request); isRequest {
		if r.CSeq().SeqNo < c.identified {
			c.overtaken(r, party)
			return
		}
		c.identified = r.CSeq().SeqNo
	}
	c.changeParty(party, softphone.Connected)
}

// overtaken handles the party of a request that arrives after a later one. Its SDP still directs the audio, so it is
// checked and recorded, but does not stay the call's party. The caller holds c.mu.
func (c *call) overtaken(r *sip.Request, party softphone.Caller) {
	if len(r.Body()) == 0 {
		return
	}

	present := c.info.Peer
	c.changeParty(party, softphone.Connected)
	if c.ended == nil {
		c.changeParty(present, softphone.Connected)
	}
}

// changeParty continues the call with a party, or ends it if the policy refuses that. The caller holds c.mu.
func (c *call) changeParty(party softphone.Caller, how softphone.Arrival) {
	next, refusal := c.g.sw.Admit(c.info, party, how)
	if refusal != nil {
		c.endLocked(*refusal, false)
		return
	}

	c.info = next
	if next.Recorded != nil {
		c.countUnrecorded(1)
		c.g.background(func() { c.connectWhenRecorded(next) })
	}

	c.save() // an attended transfer checks the party on the node of the other call
	c.showParty()
}

// countUnrecorded keeps the call silent while a party lacks its record. Delaying the signaling would not do, because a
// PBX can connect a party without new SDP. The caller holds c.mu.
func (c *call) countUnrecorded(change int) {
	c.unrecorded += change
	c.audio.Mute(c.unrecorded > 0 && !c.info.Emergency)
}

func (c *call) connectWhenRecorded(admitted softphone.Call) {
	recorded := admitted.AwaitRecord(c.ctx, recordTimeout)
	c.locked(func() {
		if recorded || c.info.Emergency {
			c.countUnrecorded(-1)
		} else if c.ctx.Err() == nil {
			c.endLocked(notRecorded, false)
		}
	})
}

// showParty tells the client of a new party, once it has a Jingle session. The caller holds c.mu.
func (c *call) showParty() {
	if now := c.info.Peer.Display(); now != c.shown && c.info.Stage != softphone.Proposed {
		c.shown = now
		c.g.sw.Signal(c.info, softphone.ChangeParty, nil)
	}
}

// hangupReason returns why a CANCEL or BYE ends an incoming call that is still ringing (RFC 3326).
func hangupReason(r *sip.Request) softphone.Reason {
	for _, value := range wire.Values(r, "Reason") {
		protocol, _, _ := strings.Cut(strings.ToUpper(value), ";")
		switch strings.TrimSpace(protocol) + " " + wire.Parameter(value, "cause") {
		case "SIP 200", "Q.850 26": // the latter is "non-selected user clearing"
			return softphone.AnsweredElsewhere
		}
	}
	return softphone.Cancelled
}

// sdpOf returns a message's session description, or nil. It skips what gateways send beside it or mark as optional, such
// as GTD, QSIG or a location (RFC 5621). ok is false for any other body.
func sdpOf(m sip.Message) (sdp []byte, ok bool) {
	header := func(name string) string { return strings.Join(wire.Values(m, name), ",") }
	kind, parameters, _ := mime.ParseMediaType(header("Content-Type")) // a malformed type is an unknown one
	body := bytes.TrimLeft(m.Body(), "\r\n")
	switch {
	case len(body) == 0:
		return nil, true
	case kind == leg.SDPType, bytes.HasPrefix(body, []byte("v=0")):
		return body, true
	case !strings.HasPrefix(kind, "multipart/"):
		return nil, wire.Parameter(header("Content-Disposition"), "handling") == "optional"
	}

	parts := multipart.NewReader(bytes.NewReader(body), parameters["boundary"])
	for {
		part, err := parts.NextRawPart()
		if err != nil {
			return nil, err == io.EOF // a wrapped one means that the body is cut off
		}

		if kind, _, _ := mime.ParseMediaType(part.Header.Get("Content-Type")); kind != leg.SDPType {
			continue
		}
		if sdp, err = io.ReadAll(part); err != nil || len(sdp) == 0 {
			return nil, false
		}
		return sdp, true
	}
}
