package xmpp

import (
	"crypto/tls"
	"net/http"
	"time"

	"muster/edges"
	"muster/edges/xmpp/websocket"
	"muster/internal/fault"
	"muster/internal/process/openfiles"
	"muster/internal/process/panics"
	"muster/router/xmltok"
)

// webPath is where the HTTPS port takes clients over WebSocket.
const webPath = "/xmpp-websocket"

const webProtocol = "xmpp" // the WebSocket subprotocol (RFC 7395 section 3.1)

// webRetry is what a client that is refused for now is told to wait, in seconds.
const webRetry = "2"

// Routes implements edges.Routed.
func (s *Server) Routes() []edges.Route {
	all := []edges.Route{
		{Pattern: "GET " + webPath, Handler: http.HandlerFunc(s.webSocket)},
		{Pattern: "GET " + hostMetaPath, Handler: http.HandlerFunc(s.hostMeta)},
		{Pattern: "GET " + hostMetaJSONPath, Handler: http.HandlerFunc(s.hostMeta)},
	}
	return append(all, s.boshRoutes()...)
}

// webSocket answers at webPath.
func (s *Server) webSocket(w http.ResponseWriter, r *http.Request) {
	run := s.join()
	if run == nil {
		refuseWeb(w, r, fault.New(fault.Unavailable, "xmpp.web", "", "this node is not accepting clients: "+s.o.Closed()))
		return
	}
	defer run.done.Done()
	if err := run.upgrade(w, r); err != nil {
		refuseWeb(w, r, err)
	}
}

// join returns the run that is under way, which does not end before its done is told; nil if there is none.
func (s *Server) join() *run {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.run != nil {
		s.run.done.Add(1)
	}
	return s.run
}

// webStatuses maps why there is no WebSocket to HTTP.
var webStatuses = map[fault.Code]int{
	fault.BadRequest:   http.StatusBadRequest,
	fault.Forbidden:    http.StatusForbidden,
	fault.NotSupported: http.StatusUpgradeRequired,
	fault.Unavailable:  http.StatusServiceUnavailable,
	fault.Overloaded:   http.StatusServiceUnavailable,
}

func refuseWeb(w http.ResponseWriter, r *http.Request, err error) {
	status, ok := webStatuses[fault.CodeOf(err)]
	switch {
	case !ok:
		status = http.StatusInternalServerError
	case status == http.StatusServiceUnavailable:
		w.Header().Set("Retry-After", webRetry)
	case status == http.StatusUpgradeRequired && r.ProtoMajor == 1: // HTTP/2 has no such header
		w.Header().Set("Upgrade", "websocket") // RFC 9110 section 15.5.22
		w.Header().Set("Sec-WebSocket-Version", "13")
	}
	http.Error(w, fault.Public(err), status)
}

// upgrade makes the request's connection a stream, under the limits of every other one.
func (r *run) upgrade(w http.ResponseWriter, q *http.Request) error {
	if err := websocket.Check(q, webProtocol); err != nil {
		return err
	}
	if origin := q.Header.Get("Origin"); !r.srv.welcomes(origin, q.Host) {
		return notWelcome(origin)
	}
	st := &stream{run: r, began: time.Now(), secure: true, dec: xmltok.NewDecoder(r.srv.webBefore)}
	st.addr, _ = requestAddress(q)
	t := r.srv.admission.ticketFor(q)
	if err := r.letIn(st, t); err != nil {
		t.end()
		return err
	}
	return r.takeOver(w, q, st, t)
}

// letIn holds a new stream from the HTTPS port to the limits of every other one. The gate has let it in if the error is nil.
func (r *run) letIn(st *stream, t *ticket) error {
	if r.srv.refusing.Load() {
		return fault.New(fault.Unavailable, "xmpp.web", "", "this node is being drained; connect to another node")
	}
	st.unlimited = !st.addr.IsValid() || r.srv.o.Auth.Unlimited(st.addr)
	why := r.refuse(st.addr, st.unlimited, st.began)
	if why == "" && !t.begun && r.srv.admission.full() {
		r.gate.leave(st.addr, st.unlimited)
		why = refusedQueue
	}
	if why != "" {
		r.srv.countRefusal(why)
		return fault.New(fault.Overloaded, "xmpp.web", "", "too many concurrent connection attempts; try again in a moment")
	}
	if err := r.waitTurn(st.unlimited); err != nil {
		r.gate.leave(st.addr, st.unlimited)
		return fault.New(fault.Unavailable, "xmpp.web", "", "this node is shutting down")
	}
	return nil
}

// takeOver gives the stream the request's connection. The gate has let it in.
func (r *run) takeOver(w http.ResponseWriter, q *http.Request, st *stream, t *ticket) error {
	c, rw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		r.gate.leave(st.addr, st.unlimited)
		t.end()
		return fault.Wrap(err, fault.Internal, "xmpp.web", "")
	}
	secure, ok := c.(*tls.Conn)
	if ok {
		st.wire, ok = secure.NetConn().(*wire)
	}
	if !ok || takesReserve(st.wire.Conn, openfiles.Limit()) {
		if ok {
			r.srv.countRefusal(refusedFiles)
		} else {
			r.srv.o.Logger.Error("websocket_not_served", "problem", "the HTTP server's listener is not one of ForWeb")
		}
		r.gate.leave(st.addr, st.unlimited)
		t.end()
		c.Close()
		return nil
	}
	early := make([]byte, rw.Reader.Buffered())
	_, _ = rw.Reader.Read(early) // they are there
	st.web = &web{Conn: secure, remote: q.RemoteAddr, ownPage: q.Header.Get("Origin") == "https://"+q.Host}
	st.conn, st.shard = st.web, int(st.began.UnixNano()%streamShards)
	r.srv.counters.webSockets.Add(1)
	st.begin()
	st.present(t)
	go st.serveWeb(websocket.Accept(q, webProtocol), early)
	return nil
}

// serveWeb answers the handshake and hands the stream to work; early is what the client sent without waiting for that.
func (st *stream) serveWeb(accept, early []byte) {
	defer panics.Recover(st.run.srv.o.Logger, "stream_panic", st.panicked, "user", &st.user)
	if _, err := st.web.Conn.Write(accept); err != nil {
		st.over(err)
		return
	}
	if len(early) > 0 {
		if !st.wire.ticket.Load().received(st.wire, early) {
			st.over(errNoTurn)
			return
		}
		st.consume(early)
	}
	st.run.poller.add(st)
	st.run.srv.workers.run(st, (*stream).work)
}
