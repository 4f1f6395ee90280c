package sip

import (
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/emiago/sipgo"
	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/im"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/process/metric"
	"muster/internal/process/panics"
	"muster/internal/sip/pidf"
)

type counters struct {
	busy, requests, notified, refused, overloaded, panics, confirming, undeliverable atomic.Int64
}

// What there is, for those who ask.
const (
	allow  = "ACK, BYE, CANCEL, INVITE, MESSAGE, NOTIFY, OPTIONS, PUBLISH, REGISTER, SUBSCRIBE"
	events = "dialog, presence, presence.winfo"
)

// handle registers the handlers.
func (s *service) handle(server *sipgo.Server, sources *stack.Sources) {
	all := map[sip.RequestMethod]stack.Handler{
		sip.OPTIONS:   s.options,
		sip.PUBLISH:   s.publish,
		sip.SUBSCRIBE: s.subscribe,
		sip.REGISTER:  s.register,
		sip.MESSAGE:   s.message,
		sip.BYE:       s.bye,
		sip.NOTIFY:    s.notified,
		sip.CANCEL: func(q *stack.Request) (*sip.Response, func()) { // what it is for has been answered
			return wire.Respond(q.Request, sip.StatusCallTransactionDoesNotExists, "Transaction Does Not Exist"), nil
		},
	}
	for method, h := range all {
		server.OnRequest(method, func(r *sip.Request, tx sip.ServerTransaction) { s.answer(r, tx, h) })
	}
	server.OnRequest(sip.INVITE, func(r *sip.Request, tx sip.ServerTransaction) {
		sources.Invited(r, tx)
		s.answer(r, tx, s.invite)
	})
	server.OnRequest(sip.ACK, func(r *sip.Request, _ sip.ServerTransaction) { s.guard(func() { s.confirmed(r) }) })
	server.OnNoRoute(func(r *sip.Request, tx sip.ServerTransaction) {
		s.answer(r, tx, func(q *stack.Request) (*sip.Response, func()) {
			return wire.With(wire.Respond(q.Request, sip.StatusMethodNotAllowed, "Method Not Allowed"), "Allow", allow), nil
		})
	})
}

// answer does what every request needs around its handler.
func (s *service) answer(r *sip.Request, tx sip.ServerTransaction, h stack.Handler) {
	s.count.requests.Add(1)
	res, then := s.decide(r, tx, h)
	if res.StatusCode >= 300 && res.StatusCode != sip.StatusUnauthorized {
		s.count.refused.Add(1)
		s.Logger.Debug("sip_refused", "method", r.Method, "from", r.Source(), "status", res.StatusCode, "reason", res.Reason)
	}
	if err := tx.Respond(res); err != nil {
		s.Logger.Debug("sip_answer_lost", "method", r.Method, "to", r.Source(), "error", err)
	}
	if then != nil {
		s.guard(then)
	}
}

func (s *service) decide(r *sip.Request, tx sip.ServerTransaction, h stack.Handler) (res *sip.Response, then func()) {
	defer panics.Recover(s.Logger, "sip_panicked", func(error) {
		s.count.panics.Add(1)
		res, then = wire.Respond(r, sip.StatusInternalServerError, "Internal Server Error"), nil
	})
	defer s.count.busy.Add(-1)
	if s.count.busy.Add(1) > s.Live.Int(stack.SetRequests) {
		s.count.overloaded.Add(1)
		return wire.RetryLater(wire.Respond(r, sip.StatusServiceUnavailable, "Overloaded")), nil
	}
	wire.Expand(r)
	if res := wire.Check(r, wire.ReliableExtension); res != nil { // see routeCall
		return res, nil
	}
	if s.returned(r) {
		return wire.Respond(r, sip.StatusLoopDetected, "Loop Detected"), nil
	}
	q := &stack.Request{Request: r, Tx: tx, Peer: wire.Source(r)}
	if !q.Peer.IsValid() {
		return wire.Respond(r, sip.StatusBadRequest, "Unknown Source"), nil
	}
	defer s.recheck(q, s.State.Index())
	q.Grant = s.trunkGrant(r.Transport(), q.Peer)
	q.Trusted = q.Grant != ""
	q.Mutual = r.Transport() == "TLS" && s.peers.at(q.Peer).mutual
	controlled, known := s.routeCall(q)
	if controlled != nil {
		h = controlled
	}
	if !q.Trusted && !known && r.Method != sip.NOTIFY { // whom we asked knows the subscription
		if res := s.login(q); res != nil {
			return res, nil
		}
	}
	if res := wire.Decompress(r); res != nil {
		return res, nil
	}
	return h(q)
}

// guard runs what follows an answer.
func (s *service) guard(fn func()) {
	defer panics.Recover(s.Logger, "sip_panicked", func(error) { s.count.panics.Add(1) })
	fn()
}

func (s *service) options(q *stack.Request) (*sip.Response, func()) {
	if res := s.DrainRefusal(q.Request); res != nil {
		return res, nil
	}
	res := wire.With(wire.Respond(q.Request, sip.StatusOK, "OK"), "Allow", allow)
	wire.With(res, "Accept", wire.PresenceTypes+", "+im.Types+", application/sdp, "+listsType+", "+pidf.DialogContentType)
	wire.With(res, "Accept-Encoding", wire.Encodings)
	wire.With(res, "Supported", wire.ListExtension+", "+wire.ContainedListExtension+", "+wire.PathExtension)
	return wire.With(res, "Allow-Events", events), nil
}

// expires reads for how long something is to hold; res is the refusal of a time that is too short (RFC 3903 section 6).
func (s *service) expires(r *sip.Request, asked string) (d time.Duration, res *sip.Response) {
	longest, least := s.Live.Duration(setMaxExpires), s.Live.Duration(stack.SetMinExpires)
	if asked == "" {
		return longest, nil
	}
	n, err := strconv.ParseUint(strings.TrimSpace(asked), 10, 32)
	switch d = time.Duration(n) * time.Second; {
	case err != nil:
		return 0, wire.Respond(r, sip.StatusBadRequest, "Bad Expires")
	case d != 0 && d < least:
		return 0, wire.With(wire.Respond(r, sip.StatusIntervalToBrief, "Interval Too Brief"), "Min-Expires", strconv.Itoa(int(least/time.Second)))
	}
	return min(d, longest), nil
}

// Metrics implements metric.Source.
func (s *service) Metrics() []metric.Sample {
	counter := func(name, help string, v *atomic.Int64) metric.Sample {
		return metric.Sample{Name: name, Help: help, Counter: true, Value: float64(v.Load())}
	}
	return append(append(s.gatewayMetrics(), s.phone.Metrics()...),
		counter("muster_sip_requests_total", "SIP requests received.", &s.count.requests),
		counter("muster_sip_notifications_total", "SIP notifications sent.", &s.count.notified),
		counter("muster_sip_refused_total", "SIP requests answered with an error.", &s.count.refused),
		counter("muster_sip_undeliverable_total", "Messages that a SIP device rejected or that were too long for it.", &s.count.undeliverable),
		counter("muster_sip_overloaded_total", "SIP requests rejected because of overload.", &s.count.overloaded),
		counter("muster_sip_panics_total", "Panics recovered in SIP request handlers.", &s.count.panics),
	)
}
