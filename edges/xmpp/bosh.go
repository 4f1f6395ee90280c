package xmpp

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"muster/auth"
	"muster/edges"
	"muster/edges/xmpp/bosh"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/panics"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// Over BOSH (XEP-0206) a stream is what it is over TCP, but for three things: elements come in the bodies of requests and
// leave in those of answers; no tag begins or ends the stream, attributes of the bodies do; and TLS was there before it.
// The stream outlives the connections of its requests, so that one of them that breaks costs nothing.

// Where the HTTPS port takes clients over BOSH: where most servers do, and where the one does whose clients may come here.
var boshPaths = []string{"/http-bind", "/httpbinding"}

// maxBoshBody is the longest request, in bytes: the longest stanza, and what is around it.
const maxBoshBody = MaxStanzaBytes + 4<<10

// boshGrace is how much longer than a request is held its connection may take.
const boshGrace = 30 * time.Second

// bindings are the streams over BOSH of a run, by their session's id.
type bindings struct {
	mu   sync.Mutex
	byID map[string]*stream
}

func (b *bindings) find(sid string) *stream {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.byID[sid]
}

func (b *bindings) add(st *stream) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.byID == nil {
		b.byID = map[string]*stream{}
	}
	b.byID[st.bosh.SID] = st
}

func (b *bindings) remove(st *stream) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.byID, st.bosh.SID)
}

// wrapped returns the limits for streams over BOSH. Clients may leave out the namespace of stanzas (XEP-0206 section 3).
func wrapped(o *xmltok.Options) *xmltok.Options {
	c := *o
	c.Content = bosh.Namespace
	return &c
}

// boshRoutes are where clients send their requests; a slash at the end is welcome.
func (s *Server) boshRoutes() (all []edges.Route) {
	for _, path := range boshPaths {
		for _, p := range []string{path, path + "/{$}"} {
			all = append(all,
				edges.Route{Pattern: "POST " + p, Handler: http.HandlerFunc(s.boshRequest), Large: true},
				edges.Route{Pattern: "OPTIONS " + p, Handler: http.HandlerFunc(s.boshAllowed)},
				edges.Route{Pattern: "GET " + p, Handler: http.HandlerFunc(s.boshPage)})
		}
	}
	return all
}

// Times and sizes of the port that only BOSH has; those of the HTTPS port are the same.
const (
	boshHeadTime = 5 * time.Second
	boshReadTime = 30 * time.Second // for a whole request; the answer has a time of its own
	boshMaxHead  = 32 << 10
)

// serveBosh answers clients that expect BOSH on a port of its own, over TLS as everywhere.
func (r *run) serveBosh(l net.Listener) {
	mux := http.NewServeMux()
	for _, route := range r.srv.boshRoutes() {
		mux.Handle(route.Pattern, route.Handler)
	}
	var handler http.Handler = mux
	if wrap := r.srv.o.WrapHTTP; wrap != nil {
		handler = wrap(mux)
	}
	w := &http.Server{Handler: r.srv.WebHandler(r.containBosh(handler)), ConnContext: edges.WithConn,
		MaxHeaderBytes: boshMaxHead, ReadHeaderTimeout: boshHeadTime, ReadTimeout: boshReadTime, IdleTimeout: boshReadTime,
		TLSConfig: r.srv.o.Live.TLS().HTTPS("bosh", &tls.Config{GetCertificate: r.srv.o.Certs.GetCertificate}),
		ErrorLog:  slog.NewLogLogger(r.srv.o.Logger.Handler(), slog.LevelDebug)}
	r.web = append(r.web, w)
	r.done.Go(func() {
		if err := w.ServeTLS(r.srv.ForWeb(l), "", ""); r.ctx.Err() == nil && !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			r.srv.o.Logger.Error("bosh_ended", "address", l.Addr().String(), "error", err)
		}
	})
}

// containBosh turns a panic into the end of one request.
func (r *run) containBosh(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		defer panics.Recover(r.srv.o.Logger, "bosh_panic", func(error) {
			r.srv.counters.panics.Add(1)
			http.Error(w, "", http.StatusInternalServerError)
		})
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		h.ServeHTTP(w, q)
	})
}

// boshPage answers a browser that opens the address as a page.
func (s *Server) boshPage(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Allow", "POST, OPTIONS")
	http.Error(w, "This URL is for XMPP clients over BOSH (XEP-0206). The web chat is at /chat/.", http.StatusMethodNotAllowed)
}

// boshAllowed answers a browser that asks whether a page of another site may connect.
func (s *Server) boshAllowed(w http.ResponseWriter, r *http.Request) {
	if !s.welcomePage(w, r) {
		return
	}
	head := w.Header()
	head.Set("Access-Control-Allow-Methods", "POST, OPTIONS")
	head.Set("Access-Control-Allow-Headers", "Content-Type")
	head.Set("Access-Control-Max-Age", "86400")
	w.WriteHeader(http.StatusNoContent)
}

// welcomePage lets the page that asks read the answer, if it may connect; else it refuses.
func (s *Server) welcomePage(w http.ResponseWriter, r *http.Request) bool {
	origin := r.Header.Get("Origin")
	w.Header().Add("Vary", "Origin")
	if !s.welcomes(origin, r.Host) {
		refuseWeb(w, r, notWelcome(origin))
		return false
	}
	if origin != "" {
		w.Header().Set("Access-Control-Allow-Origin", origin)
	}
	return true
}

func notWelcome(origin string) error {
	return fault.New(fault.Forbidden, "xmpp.web", origin, "the origin "+origin+" is not allowed; see the setting "+setOrigins.Name())
}

// boshRequest answers a client's request.
func (s *Server) boshRequest(w http.ResponseWriter, r *http.Request) {
	if !s.welcomePage(w, r) {
		return
	}
	run := s.join()
	if run == nil {
		sayBosh(w, bosh.Terminate(bosh.Shutdown))
		return
	}
	defer run.done.Done()
	a, ok := run.answerBosh(w, r)
	if ok {
		sayBosh(w, a)
	}
}

func sayBosh(w http.ResponseWriter, a bosh.Answer) {
	w.Header().Set("Content-Type", "text/xml; charset=utf-8")
	w.WriteHeader(a.Status)
	_, _ = w.Write(a.Body) // a client that has gone asks again
}

// answerBosh returns the answer to a request; false if nobody waits for it any more.
func (r *run) answerBosh(w http.ResponseWriter, q *http.Request) (bosh.Answer, bool) {
	c := http.NewResponseController(w)
	body, err := readBosh(w, q)
	var long *http.MaxBytesError
	switch {
	case errors.As(err, &long):
		return bosh.Terminate(bosh.Policy), true
	case err != nil:
		return bosh.Answer{}, false
	}
	head, err := bosh.ParseHead(body)
	if err != nil {
		r.srv.o.Logger.Debug("bosh_refused", "error", err)
		return bosh.Terminate(bosh.BadRequest), true
	}
	end := time.Now().Add(bosh.MaxWait + boshGrace)
	_, _ = c.SetReadDeadline(end), c.SetWriteDeadline(end) // a connection without deadlines ends with its client
	if head.SID == "" {
		return r.beginBosh(q, head, body)
	}
	st := r.bound.find(head.SID)
	if st == nil {
		return bosh.Terminate(bosh.NotFound), true
	}
	return st.bosh.Serve(q.Context(), head, body)
}

func readBosh(w http.ResponseWriter, q *http.Request) ([]byte, error) {
	in := http.MaxBytesReader(w, q.Body, maxBoshBody)
	if n := q.ContentLength; n >= 0 && n <= maxBoshBody {
		body := make([]byte, n)
		_, err := io.ReadFull(in, body)
		return body, err
	}
	return io.ReadAll(in)
}

// beginBosh makes a stream for a client that asks for a session, under the limits of every other one.
func (r *run) beginBosh(q *http.Request, head bosh.Head, body []byte) (bosh.Answer, bool) {
	switch to, err := jid.Parse(head.To); {
	case head.To == "":
		return bosh.Terminate(bosh.Improper), true
	case err != nil || !to.IsDomain() || !config.IsDomain(r.srv.o.State, to.Domain):
		return bosh.Terminate(bosh.HostUnknown), true
	case !plainContent(head.Content):
		return bosh.Terminate(bosh.BadRequest), true
	}
	st := boundStream(r, head)
	st.addr, st.bosh.Remote = requestAddress(q)
	t := r.srv.admission.ticketFor(q)
	if err := r.letIn(st, t); err != nil {
		t.end()
		if fault.Is(err, fault.Unavailable) {
			return bosh.Terminate(bosh.Shutdown), true
		}
		return bosh.Terminate(bosh.Policy), true
	}
	r.srv.counters.bosh.Add(1)
	r.bound.add(st)
	st.begin()
	st.present(t)
	return st.bosh.Serve(q.Context(), head, body)
}

// boundStream returns a stream whose connection is a client's requests.
func boundStream(r *run, first bosh.Head) *stream {
	st := &stream{run: r, began: time.Now(), secure: true, dec: xmltok.NewDecoder(r.srv.boshBefore)}
	st.bosh = bosh.New(first, strings.ToLower(first.To), st.wake, st.kill)
	st.wire = newWire(st.bosh)
	st.conn, st.shard = &boundConn{st.wire}, int(st.began.UnixNano()%streamShards)
	st.input.Store(inputParked)
	return st
}

// plainContent reports whether answers may have the type that a client wants. A browser must not take them for pages.
func plainContent(kind string) bool {
	kind, _, _ = strings.Cut(kind, ";")
	return kind == "" || kind == "text/xml" || kind == "application/xml"
}

func requestAddress(q *http.Request) (netip.Addr, net.Addr) {
	remote, err := netip.ParseAddrPort(q.RemoteAddr)
	if err != nil {
		return netip.Addr{}, &net.TCPAddr{}
	}
	return auth.CountedAddress(remote.Addr()), net.TCPAddrFromAddrPort(remote)
}

// workBound reads what requests brought until there is nothing.
func (st *stream) workBound() {
	for {
		q := st.bosh.Next()
		switch {
		case st.closed.Load():
			st.over(net.ErrClosed)
			return
		case q == nil:
			st.yield()
			st.input.Store(inputParked)
			if !st.closed.Load() && st.bosh.Idle() || !st.input.CompareAndSwap(inputParked, inputRunning) {
				return
			}
			continue
		}
		st.wire.in.Add(uint64(len(q.Body)))
		if t := st.wire.ticket.Load(); t != nil && !t.received(st.wire, q.Body) {
			st.over(errNoTurn)
			return
		}
		st.bound = q
		st.consume(q.Body)
		st.bound = nil
	}
}

// unwrap handles a request: what it carries, and what the element around that says.
func (st *stream) unwrap(in []byte, now time.Time) {
	q := st.bound
	if s := st.sess.Load(); s != nil {
		s.reached(st.bosh.Has())
	}
	if q.Restart && st.phase != phaseHeader {
		st.end(stanza.StreamNotAuthorized, "unexpected stream restart", nil)
		return
	}
	if q.First || q.Restart {
		st.open(streamHeader(q, st.domain))
		return // what else a restart carries is not for a stream that has only begun (XEP-0206 section 5)
	}
	st.dec.Reset()
	if !q.Empty {
		st.parse(in, now)
		if st.dec.Pending() > 0 && !st.ending.Load() {
			st.end(stanza.StreamNotWellFormed, "the request is truncated: the BOSH body ends inside an XML element", nil)
		}
		st.partial.Store(0)
	}
	if q.Terminate {
		st.eof.Store(true)
		st.hear()
	}
}

// streamHeader returns the stream header that a request stands for (XEP-0206 section 3).
func streamHeader(q *bosh.Request, domain string) *xmltok.Item {
	to, version := q.To, q.Stream
	if to == "" {
		to = domain
	}
	if version == "" {
		version = "1.0"
	}
	return &xmltok.Item{Kind: xmltok.StreamOpen, Space: stanza.NSStream, Local: "stream", Default: stanza.NSClient, Attrs: []xmltok.Attr{
		{Local: "to", Value: to}, {Local: "from", Value: q.From}, {Local: "version", Value: version}, {Space: stanza.NSXML, Local: "lang", Value: q.Lang}}}
}

// wrapping reports whether an item is the element around a request's payload.
func wrapping(item *xmltok.Item) bool {
	return item.Kind == xmltok.StreamOpen || item.Kind == xmltok.StreamClose
}

// appendBound appends an element as the body of an answer has it, which declares the prefix of streams itself.
func appendBound(dst, element []byte) []byte {
	name, declare := declaration(element)
	if declare == declareStream {
		declare = ""
	}
	dst = append(append(dst, name...), declare...)
	return append(dst, element[len(name):]...)
}

// boundConn writes elements for the bodies of answers, where each says its namespace.
type boundConn struct{ *wire }

// Write implements net.Conn: b is complete elements as this edge writes them.
func (c *boundConn) Write(b []byte) (int, error) {
	buf := writeBuffers.Get().(*[]byte)
	out := (*buf)[:0]
	for rest := b; len(rest) > 0; {
		n := elementEnd(rest)
		out = appendBound(out, rest[:n])
		rest = rest[n:]
	}
	_, err := c.wire.Write(out)
	if cap(out) <= keepBuffer {
		*buf = out
		writeBuffers.Put(buf)
	}
	if err != nil {
		return 0, err
	}
	return len(b), nil
}
