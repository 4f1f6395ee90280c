package federation

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/internal/sip/sipdomain"
	"muster/router"
)

const (
	federationAllow = "ACK, BENOTIFY, BYE, CANCEL, INFO, INVITE, MESSAGE, NOTIFY, OPTIONS, SUBSCRIBE"
	methodBeNotify  = sip.RequestMethod("BENOTIFY") // Microsoft's NOTIFY without a response
	handleTime      = 20 * time.Second              // for one request, within the peer's 32 seconds

	askFederation rpc.Actor[sipdomain.Forwarded, []byte] = "sipfederation.request" // the response is SIP text
)

// fedIncoming is a well-formed request from an authenticated remote user to a local one, at the remote user's owner.
type fedIncoming struct {
	*sip.Request
	fedPair
	ctx     context.Context
	peer    *fedPeer
	contact string // of the node that received it
	inside  bool   // it is within a dialog
}

// federationHandler returns the handler of a method, or nil.
func federationHandler(method sip.RequestMethod) func(*fedRun, *fedIncoming) *sip.Response {
	switch method {
	case sip.SUBSCRIBE:
		return (*fedRun).subscribe
	case sip.NOTIFY, methodBeNotify:
		return (*fedRun).notified
	case sip.MESSAGE:
		return (*fedRun).message
	case sip.INVITE:
		return (*fedRun).invite
	case sip.INFO:
		return (*fedRun).info
	case sip.BYE:
		return (*fedRun).bye
	}
	return nil
}

// tag is this cluster's tag in a dialog. It is derived, so any node can tell whether a dialog is one of the cluster's.
func (s *federation) tag(pair fedPair, callID string) string {
	mac := hmac.New(sha256.New, s.Key)
	fmt.Fprintf(mac, "tag\x00%s\x00%s\x00%s", pair.user, pair.remote, callID)
	return hex.EncodeToString(mac.Sum(nil)[:8])
}

// jidOf maps a SIP URI to a JID (RFC 7247 section 6.4).
func jidOf(u sip.Uri) (jid.JID, bool) {
	name, host := u.User, u.Host
	switch strings.ToLower(u.Scheme) {
	case "sip", "sips":
	case "im", "pres":
		if u.Raw() != "" { // the library does not parse them
			name, host, _ = strings.Cut(u.Raw(), "@")
		}
	default:
		return jid.JID{}, false
	}
	j, err := jid.New(jid.Escape(wire.PercentDecoded(name)), wire.CanonicalHost(host), "")
	return j, err == nil && j.Local != ""
}

// request handles an inbound request. Those of one pair of users are handled in order.
func (r *fedRun) request(c *fedConn, req *sip.Request, frame []byte) {
	if req.Method == sip.ACK {
		return // streams need no retransmission of the response
	}
	r.count.received.Add(1)
	reply := func(text []byte) {
		if !strings.HasPrefix(string(text[:min(len(text), 9)]), "SIP/2.0 2") {
			r.count.refused.Add(1)
		}
		if req.Method != methodBeNotify {
			_ = c.write(text) // a failure closes the connection
		}
	}
	pair, res := r.filter(c, req)
	if res == nil && r.count.busy.Load() >= r.Live.Int(stack.SetRequests) {
		res = wire.RetryLater(wire.Respond(req, sip.StatusServiceUnavailable, "Overloaded"))
	}
	if res != nil {
		r.Logger.Debug("sipfederation_answered", "method", req.Method, "from", c.from, "status", res.StatusCode, "reason", res.Reason)
		reply([]byte(res.String()))
		return
	}
	r.count.busy.Add(1)
	r.inbound.add(pair, func(error) error {
		defer r.count.busy.Add(-1)
		var text []byte
		r.guard(func() {
			text = r.dispatch(req, sipdomain.Forwarded{Frame: frame, User: pair.user, Remote: pair.remote, Contact: c.contact(), Source: c.from.String()}, true)
		})
		if text == nil {
			text = []byte(wire.Respond(req, sip.StatusInternalServerError, "Internal Server Error").String())
		}
		reply(text)
		return nil
	})
}

// filter returns the addresses of a request that may be handled, or else its response.
func (r *fedRun) filter(c *fedConn, req *sip.Request) (pair fedPair, res *sip.Response) {
	wire.Expand(req)
	if res := wire.Check(req); res != nil {
		return pair, res
	}
	for _, via := range req.GetHeaders("Via") {
		if strings.Contains(via.Value(), r.mark) {
			return pair, wire.Respond(req, sip.StatusLoopDetected, "Loop Detected")
		}
	}
	switch hops := req.MaxForwards(); {
	case req.Method == sip.OPTIONS:
		if res := r.DrainRefusal(req); res != nil {
			return pair, res
		}
		return pair, wire.With(wire.With(wire.Respond(req, sip.StatusOK, "OK"), "Allow", federationAllow), "Allow-Events", "presence")
	case req.Method == sip.CANCEL: // an INVITE is answered at once
		return pair, dialog.Unknown(req)
	case federationHandler(req.Method) == nil:
		return pair, wire.With(wire.Respond(req, sip.StatusMethodNotAllowed, "Method Not Allowed"), "Allow", federationAllow)
	case hops != nil && *hops == 0:
		return pair, wire.Respond(req, sip.StatusTooManyHops, "Too Many Hops")
	}
	remote, ok := jidOf(req.From().Address)
	var peer *fedPeer
	if ok {
		peer = r.peerOf(remote) // nil for a user of this or a peer cluster, also in a partitioned domain
	}
	if peer == nil {
		return pair, wire.Respond(req, sip.StatusForbidden, "Forbidden")
	}
	conf := peer.config.Load()
	if !c.speaksFor(conf.set, conf.Domain) {
		return pair, wire.Respond(req, sip.StatusForbidden, "Forbidden")
	}
	peer.seen()
	target, tag := req.Recipient, wire.TagOf(req.To().Params)
	if tag != "" { // the Request-URI is a node's Contact
		target = req.To().Address
	}
	u, ok := jidOf(target)
	switch pair = (fedPair{u, remote}); {
	case !ok && tag != "":
		return pair, dialog.Unknown(req)
	case !ok:
		return pair, wire.Respond(req, sip.StatusNotFound, "Not Found")
	}
	return pair, nil
}

// atOwner has the remote user's owner handle a request, and returns the response's text.
func (r *fedRun) atOwner(req *sip.Request, f sipdomain.Forwarded) []byte {
	if r.owns(f.Remote) {
		return r.handle(req, f)
	}
	if r.partitioned(f.Remote) {
		return []byte(wire.RetryLater(wire.Respond(req, sip.StatusServiceUnavailable, "Service Unavailable")).String())
	}
	ctx, cancel := context.WithTimeout(r.ctx, handleTime)
	defer cancel()
	text, err := r.Router.Call(ctx, f.Remote, askFederation, f)
	if err != nil {
		return []byte(wire.RetryLater(wire.Respond(req, sip.StatusServiceUnavailable, "Service Unavailable")).String())
	}
	return text
}

// forwarded receives a request from another node, in the remote user's actor.
func (s *federation) forwarded(c *router.Ctx, f sipdomain.Forwarded, reply func([]byte, error)) {
	c.Pin()
	go func() {
		defer c.Unpin()
		var text []byte
		s.ifRunning(func(r *fedRun) {
			r.guard(func() {
				if req := s.parseForwarded(f); req != nil {
					text = r.handle(req, f)
				}
			})
		})
		c.After(0, func(*router.Ctx) { // only the actor may reply
			if text == nil {
				reply(nil, errStopped)
				return
			}
			reply(text, nil)
		})
	}()
}

var errStopped = fault.New(fault.Unavailable, "sipfederation", "", "the SIP federation service is not running on this node")

func (r *fedRun) handle(req *sip.Request, f sipdomain.Forwarded) []byte {
	ctx, cancel := context.WithTimeout(r.ctx, handleTime)
	defer cancel()
	q := &fedIncoming{Request: req, fedPair: fedPair{f.User, f.Remote}, ctx: ctx, peer: r.peerOf(f.Remote), contact: f.Contact, inside: wire.TagOf(req.To().Params) != ""}
	res := wire.Decompress(req)
	switch {
	case q.peer == nil:
		res = wire.Respond(req, sip.StatusForbidden, "Forbidden")
	case res == nil:
		res = federationHandler(req.Method)(r, q)
	}
	return []byte(res.String())
}

// accepted returns a 200 response that establishes or refreshes a dialog, and the dialog as this side sees it.
func (r *fedRun) accepted(q *fedIncoming) (*sip.Response, *dialog.Dialog) {
	tag := r.tag(q.fedPair, string(*q.CallID()))
	d := dialog.Accept(q.Request, tag)
	if d.Target == "" {
		return wire.Respond(q.Request, sip.StatusBadRequest, "Bad Contact"), nil
	}
	res := wire.With(wire.Respond(q.Request, sip.StatusOK, "OK"), "Contact", q.contact)
	res.To().Params.Add("tag", tag)
	return res, &d
}

// failed is the response for a fault.
func (q *fedIncoming) failed(err error) *sip.Response {
	status := wire.Statuses[fault.CodeOf(err)]
	res := wire.Respond(q.Request, status.Code, status.Reason)
	if status.Code == sip.StatusServiceUnavailable {
		wire.RetryLater(res)
	}
	return res
}
