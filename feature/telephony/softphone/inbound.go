package softphone

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/feature/messaging/jingle"
	calls "muster/feature/telephony/calls/state"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/model/signaling"
	"muster/internal/model/softphone"
	"muster/internal/rpc"
	"muster/router/stanza"
)

// The stanzas of clients arrive at the node of the number's actor, which passes them to the node of their call.

const (
	rpcStart  rpc.Node[proposal, outcome]       = "softphone.start"
	rpcStanza rpc.Node[stanza.Binary, rpc.None] = "softphone.stanza"

	rpcTimeout = 2 * time.Second
)

// bounce returns the fault with which the queue sends an error to a stanza's sender, and does not retry.
func bounce(e *stanza.Error) error {
	return &fault.Error{Code: fault.NotAcceptable, Op: "softphone.send", Text: e.Text, Err: e}
}

// fromClient is the transport's Send.
func (f *Feature) fromClient(p *stanza.Packet, done func(error)) {
	u := p.From.Bare()
	r, isCall := readRequest(p)
	switch {
	case p.Kind == stanza.KindPresence, !isCall && (p.IsError() || p.Kind == stanza.KindIQ && !p.IsRequest()):
		done(nil)
	case !f.r.IsUser(u) || p.To.Domain != subdomain+u.Domain:
		done(bounce(stanza.NewError(stanza.Forbidden, "only users of this domain may use its softphone gateway")))
	case isCall:
		if !f.toGateway.add(u, func() { done(f.forward(p, r)) }) {
			done(bounce(stanza.NewError(stanza.ResourceConstraint, "too many call stanzas; try again later")))
		}
	case p.Kind == stanza.KindIQ:
		f.send(f.answerQuery(p))
		done(nil)
	case p.Has(stanza.NSClient, "body"):
		done(bounce(stanza.NewError(stanza.ServiceUnavailable, "a phone number cannot receive chat messages")))
	default:
		done(nil)
	}
}

// forward passes a stanza to the node of its call. A message that does not arrive is not retried, because it would hold
// up all calls to the number; Review ends a call whose hangup was lost.
func (f *Feature) forward(p *stanza.Packet, r softphone.Request) error {
	node, known := f.nodeOf(r.Key)
	if r.Action == softphone.Propose {
		if !known {
			f.start(r)
		}
		return nil
	}
	if id, err := strconv.ParseUint(strings.TrimPrefix(p.To.Resource, resourcePrefix), 10, 32); !known && err == nil {
		n, _ := cluster.NodeByID(f.r.State(), uint32(id)) // its row may not have arrived yet
		node, known = n.ID, n.Up
	}
	refusal := stanzaError(&softphone.UnknownCall)
	if known {
		ctx, cancel := context.WithTimeout(f.running, rpcTimeout)
		defer cancel()
		if _, err := f.r.CallNode(ctx, node, rpcStanza, stanza.Binary{Packet: p}); err == nil {
			return nil
		}
		refusal = stanza.NewError(stanza.RecipientUnavailable, "the node of the call does not respond")
	}
	if p.Kind == stanza.KindIQ && p.IsRequest() {
		return bounce(refusal)
	}
	return nil
}

func (f *Feature) serveStanza(p stanza.Binary) rpc.None {
	r, _ := readRequest(p.Packet)
	r.Reply = func(refusal *softphone.Reason) {
		switch {
		case p.Kind != stanza.KindIQ || !p.IsRequest():
		case refusal == nil:
			f.send(p.Result(nil))
		default:
			f.send(p.ErrorReply(stanzaError(refusal)))
		}
	}
	if f.gateway == nil {
		r.Reply(&softphone.UnknownCall)
	} else {
		f.gateway.Receive(r)
	}
	return rpc.None{}
}

// proposal is the body of rpcStart.
type proposal struct {
	softphone.Call
	Renegotiates bool `json:"renegotiates"`
}

// outcome is the response to rpcStart.
type outcome struct {
	Ready   bool              `json:"ready"`
	Refusal *softphone.Reason `json:"refusal,omitempty"`
}

// start gives a proposed call to the user's home node, or else to the first node that takes calls.
func (f *Feature) start(r softphone.Request) {
	c, refusal := f.Place(r.User, r.Party.Local)
	c.Party, c.ID, c.Client = r.Party, r.ID, r.From
	if refusal == nil {
		refusal = &softphone.Unavailable
		home, _ := f.r.HomeOf(r.User)
		for _, node := range f.candidates(home.Node) {
			ctx, cancel := context.WithTimeout(f.running, rpcTimeout)
			out, _ := f.r.CallNode(ctx, node, rpcStart, proposal{c, r.Renegotiates})
			cancel()
			if out.Ready {
				refusal = out.Refusal
				break
			}
		}
	}
	if refusal != nil {
		c.Node = f.r.Node()
		c.AwaitRecord(f.running, recordWait)
		f.tellEnded(c, *refusal, false)
	}
}

// candidates returns the nodes that are up, beginning with first.
func (f *Feature) candidates(first uint32) (all []uint32) {
	for _, n := range cluster.Nodes(f.r.State()) {
		if n.Up && !n.Witness {
			all = append(all, n.ID)
		}
	}
	i := max(0, slices.Index(all, first))
	return slices.Concat(all[i:], all[:i])
}

func (f *Feature) serveStart(in proposal) outcome {
	if f.gateway == nil || !f.gateway.Ready() {
		return outcome{}
	}
	in.Node = f.r.Node()
	in.Peer = softphone.Dialed(in.Number)
	return outcome{Ready: true, Refusal: f.gateway.Start(in.Call, in.Renegotiates)}
}

var actions = map[signaling.Action]softphone.Action{
	signaling.Propose: softphone.Propose, signaling.Proceed: softphone.Proceed, signaling.Reject: softphone.HangUp,
	signaling.Initiate: softphone.Initiate, signaling.Accept: softphone.Accept, signaling.End: softphone.HangUp,
}

// readRequest returns the meaning of a client's stanza for a call. It reads the steps that begin and end a call as
// feature/telephony/calls does, so that the two agree.
func readRequest(p *stanza.Packet) (r softphone.Request, ok bool) {
	r.User, r.Party, r.From = p.From.Bare(), p.To.Bare(), p.From
	if p.IsError() {
		r.Action = softphone.Bounce
		r.ID, ok = callOfStanza(p.ID)
		return r, ok
	}
	s, _ := jingle.Read(p)
	r.Action, r.ID, r.Reason = actions[s.Action], s.ID, softphone.Reason{Condition: s.Reason}
	for _, ch := range p.Children {
		switch {
		case p.Kind == stanza.KindMessage && ch.Space == stanza.NSJingleMessage:
			r.Renegotiates = r.Renegotiates || p.Element(ch).Find(softphone.Namespace, "renegotiates") != nil
		case p.Kind == stanza.KindIQ && p.Type == stanza.TypeSet && ch.Space == stanza.NSJingle && ch.Local == "jingle":
			if r.Jingle = p.ChildBytes(ch); r.Action == 0 {
				readInfo(p.Element(ch), &r)
			}
		}
	}
	return r, r.Action != 0 && r.ID != "" && len(r.ID) <= calls.MaxID && r.Party.Local != ""
}

// readInfo reads the actions within a session. It leaves r.Action 0 for those that the gateway does not support.
func readInfo(el *stanza.Element, r *softphone.Request) {
	r.ID = el.Attr("sid")
	transfer := el.Find(nsTransfer, "transfer")
	switch action := el.Attr("action"); {
	case action == "transport-info", action == "description-info":
		r.Action = softphone.Inform
	case action != "session-info":
	case len(el.Elements()) == 0:
		r.Action = softphone.Ping
	case el.Find(nsRTPInfo, "hold") != nil:
		r.Action = softphone.Hold
	case el.Find(nsRTPInfo, "unhold") != nil:
		r.Action = softphone.Unhold
	case transfer == nil:
		r.Action = softphone.Inform
	default:
		r.Action = softphone.Transfer
		r.Replaces = transfer.Attr("sid")
		if to, _, _ := strings.Cut(transfer.Attr("to"), "/"); strings.HasSuffix(to, "@"+r.Party.Domain) {
			r.Target = strings.TrimSuffix(to, "@"+r.Party.Domain)
		}
	}
}
