package softphone

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/internal/jid"
	"muster/internal/model/softphone"
	"muster/internal/process/pause"
	"muster/router/stanza"
)

const (
	nsRTP      = "urn:xmpp:jingle:apps:rtp:1"
	nsRTPInfo  = "urn:xmpp:jingle:apps:rtp:info:1"
	nsTransfer = "urn:xmpp:jingle:transfer:0" // XEP-0251
	nsErrors   = "urn:xmpp:jingle:errors:1"
	nsNick     = "http://jabber.org/protocol/nick"

	resourcePrefix = "node" // followed by the ID of the call's node

	sendTimeout = 30 * time.Second // outlasts a failover
	sendRetry   = 500 * time.Millisecond
)

// send delivers a stanza to a user, after the earlier ones.
func (f *Feature) send(p *stanza.Packet) {
	deadline := time.Now().Add(sendTimeout)
	queued := f.toClients.add(p.To.Bare(), func() {
		ctx, cancel := context.WithDeadline(f.running, deadline)
		defer cancel()
		for again := false; ; again = true {
			n, err := f.queue.Receive(ctx, []*stanza.Packet{p}, again)
			if n > 0 {
				return
			}
			if pause.For(ctx, sendRetry) != nil {
				f.r.Logger().Warn("softphone_stanza_lost", "user", p.To.Bare(), "error", err)
				return
			}
		}
	})
	if !queued {
		f.r.Logger().Debug("softphone_stanza_lost", "user", p.To.Bare(), "error", "the user's queue is full")
	}
}

// Flush implements softphone.Switch.
func (f *Feature) Flush(ctx context.Context) {
	idle := func() bool { return f.toClients.idle() && f.toRecord.idle() }
	for !idle() && pause.For(ctx, 10*time.Millisecond) == nil {
	}
}

// essentialID returns a stanza ID from which callOfStanza reads the call, for a stanza whose bounce ends it.
func essentialID(c softphone.Call) string { return rand.Text() + "/" + c.ID }

func callOfStanza(id string) (call string, ok bool) {
	_, call, ok = strings.Cut(id, "/")
	return call, ok
}

func deviceOf(c softphone.Call) jid.JID {
	return c.Party.WithResource(resourcePrefix + strconv.FormatUint(uint64(c.Node), 10))
}

// message returns an XEP-0353 message. Those of an incoming call go to all of the user's devices.
func message(c softphone.Call, id, name string, content []byte) *stanza.Packet {
	to := c.Client
	if c.Incoming {
		to = c.User
	}
	inner := stanza.NewBuilder("").Open(name, stanza.NSJingleMessage, "id", c.ID).Raw(content).Close().Leaf("store", stanza.NSHints).Bytes()
	return stanza.WithInner(stanza.KindMessage, stanza.TypeChat, id, deviceOf(c), to, inner)
}

func action(c softphone.Call, id, name string, content []byte, attrs ...string) *stanza.Packet {
	inner := stanza.NewBuilder("").Open("jingle", stanza.NSJingle, append([]string{"action", name, "sid", c.ID}, attrs...)...).Raw(content).Bytes()
	return stanza.WithInner(stanza.KindIQ, stanza.TypeSet, id, deviceOf(c), c.Client, inner)
}

func leaf(local, space string, attrs ...string) []byte {
	return stanza.NewBuilder("").Leaf(local, space, attrs...).Bytes()
}

func withNick(p *stanza.Packet, name string) *stanza.Packet {
	if name == "" {
		return p
	}
	return p.With(stanza.NewBuilder("").TextElement("nick", nsNick, name).Bytes())
}

var infos = map[softphone.Action]string{softphone.Ringing: "ringing", softphone.Answer: "active", softphone.Hold: "hold", softphone.Unhold: "unhold"}

// Signal implements softphone.Switch.
func (f *Feature) Signal(c softphone.Call, a softphone.Action, content []byte) {
	switch a {
	case softphone.Propose:
		content = leaf("description", nsRTP, "media", "audio")
		if by := c.Forwarder; by != nil {
			content = append(content, leaf("diverted", softphone.Namespace, "number", by.Number, "name", by.Name)...)
		}
		f.send(withNick(message(c, essentialID(c), "propose", content), c.Name))
	case softphone.Proceed:
		f.send(withNick(message(c, rand.Text(), "proceed", nil), f.nameAt(c.User, c.Number)))
	case softphone.Initiate:
		f.send(action(c, essentialID(c), "session-initiate", content, "initiator", deviceOf(c).String()))
	case softphone.AcceptEarly:
		content = append(content[:len(content):len(content)], leaf("early", softphone.Namespace)...)
		fallthrough
	case softphone.Accept:
		f.send(action(c, essentialID(c), "session-accept", content, "responder", deviceOf(c).String()))
	case softphone.ChangeCodec:
		f.send(action(c, rand.Text(), "description-info", content))
	case softphone.ResumeEarly:
		f.send(action(c, rand.Text(), "session-info", leaf("early", softphone.Namespace)))
	case softphone.ChangeParty:
		shown := c.Peer.Display()
		party := leaf("party", softphone.Namespace, "number", shown.Number, "name", shown.Name)
		f.send(action(c, rand.Text(), "session-info", party))
	default:
		f.send(action(c, rand.Text(), "session-info", leaf(infos[a], nsRTPInfo)))
	}
}

// TransferFailed implements softphone.Switch.
func (f *Feature) TransferFailed(c softphone.Call, why softphone.Reason) {
	f.send(action(c, rand.Text(), "session-info", stanza.NewBuilder("").TextElement("failure", softphone.Namespace, why.Text, "code", why.Code).Bytes()))
}

// End implements softphone.Switch. If this node is stopping, the row stays until the stanzas are sent, so that another
// node can take over.
func (f *Feature) End(c softphone.Call, why softphone.Reason, byClient bool) {
	switch why {
	case softphone.Transferred:
		c.Recorded = f.recordParty(c, transferCompleted)
	case softphone.TransferUnconfirmed:
		c.Recorded = f.recordParty(c, transferUnconfirmed)
	}

	// The stanzas that end the call cause its closing record, which belongs after those of its parties.
	if c.Recorded != nil {
		f.toClients.add(c.User, func() { c.AwaitRecord(f.running, recordWait) })
	}

	f.count.ended(c, why)
	f.tellEnded(c, why, byClient)
	if why != softphone.ServerStopped || !f.toClients.add(c.User, func() { f.deleteRow(c.Key()) }) {
		f.deleteRow(c.Key())
	}
}

// tellEnded ends the Jingle session, and adds the outcome to the user's archive.
func (f *Feature) tellEnded(c softphone.Call, why softphone.Reason, byClient bool) {
	if c.Emergency && c.Stage != softphone.Answered && !byClient {
		why = softphone.EmergencyFailed
	}
	b := stanza.NewBuilder("").Open("reason", stanza.NSJingle).Leaf(why.Condition, "")
	switch {
	case why.Is(softphone.Transferred):
		b.Leaf("transferred", nsTransfer)
	case why.Code != "":
		b.TextElement("text", "", why.Text).Leaf("failure", softphone.Namespace, "code", why.Code)
	}
	reason := b.Bytes()
	if c.Stage != softphone.Proposed && !byClient {
		f.send(action(c, rand.Text(), "session-terminate", reason))
	}

	outcome := slices.Concat(reason, lastParty(c))
	switch {
	case c.Stage == softphone.Answered:
		f.send(message(c, rand.Text(), "finish", outcome))
	case c.Stage == softphone.Proposed && byClient: // its own message is in the archive
	case c.Incoming:
		f.send(message(c, rand.Text(), "retract", outcome))
	default:
		f.send(message(c, rand.Text(), "reject", outcome))
	}
}

// stanzaError returns the error for a refused request.
func stanzaError(r *softphone.Reason) *stanza.Error {
	conditions := map[string]stanza.Condition{softphone.UnknownCall.Code: stanza.ItemNotFound, softphone.OutOfOrder.Code: stanza.UnexpectedRequest}
	e := stanza.NewError(cmp.Or(conditions[r.Code], stanza.NotAcceptable), r.Text)
	if e.Type, e.Extra = stanza.Cancel, leaf("failure", softphone.Namespace, "code", r.Code); e.Condition != stanza.NotAcceptable {
		e.Extra = leaf(r.Code, nsErrors)
	}
	return e
}
