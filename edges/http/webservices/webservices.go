// Package webservices serves the two XML web services of Cisco IM and Presence: the EPAS SOAP service that Cisco Jabber
// logs in to, and the Presence Web Service (PWS) with its REST and SOAP interfaces. cmd/internal/modules lists it.
//
// Invariants: both are off by default; a session key is valid on every node and in both services; every request is checked
// against the current state of its user and session; bodies and request times are bounded.
package webservices

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"mime"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"muster/auth"
	"muster/edges"
	server "muster/edges/http"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/format/soap"
	"muster/internal/format/text"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
	"muster/internal/model/cucm"
	"muster/internal/model/pwsapi"
	"muster/internal/operation"
	"muster/internal/process/metric"
	"muster/internal/ratelimit"
	"muster/monitor"
)

var (
	setJabber = config.Bool("jabber.enabled", false, config.Cluster,
		"Enable the Cisco Jabber login: the EPAS SOAP service on the HTTPS port, and the SASL mechanism CISCO-VTG-TOKEN.")
	setPWS = config.Bool("pws.enabled", false, config.Cluster,
		"Enable the Presence Web Service (REST and SOAP) for application users.")
)

// requestTimeout bounds the work for one request. It outlasts a failover.
const requestTimeout = 20 * time.Second

// Edge declares the edge. Both services also answer on the HTTPS port.
func Edge() edges.Edge {
	return edges.Edge{Name: "pws", Harm: monitor.ImpactNone, Open: open, Listeners: []edges.Listener{
		{Key: "listen", Name: "pws", Demo: 8082, Plaintext: true, Help: "Presence Web Service without TLS, usually :8082"},
		{Key: "tls_listen", Name: "pws-tls", Demo: 8083, Help: "separate port for the Presence Web Service, usually :8083; https.listen also serves it"},
	}}
}

// jabber is the feature that answers Jabber's requests.
type jabber interface {
	auth.JabberTrace
	ExplainRefusal(u jid.JID, cause string)
	Answer(ctx context.Context, u jid.JID, remote string, req *xmltree.Element) (*xmltree.Element, error)
	SingleSignOn(ctx context.Context) ([]byte, error)
	Logout(ctx context.Context, session []byte, expires time.Time) error
	LoggedOut(session []byte, expires time.Time) bool
	Spend(ctx context.Context, u jid.JID, id []byte, expires time.Time) error
}

// presenceService is the feature behind the Presence Web Service.
type presenceService interface {
	IsApplication(name string) bool
	CheckApplication(name, password string) error
	LoginApplication(ctx context.Context, name, password string, force bool) (pwsapi.Session, error)
	LoginUser(ctx context.Context, application pwsapi.Session, u jid.JID, force bool) (pwsapi.Session, error)
	LogoutSession(ctx context.Context, s pwsapi.Session) error
	IsOpen(s pwsapi.Session) bool

	Await(ctx context.Context, watcher jid.JID, contacts []jid.JID)
	Presence(watcher, contact jid.JID) pwsapi.Presence
	SetPresence(ctx context.Context, s pwsapi.Session, p pwsapi.Publication) error
	WithdrawOwn(ctx context.Context, u jid.JID) error
	SetEndpoint(ctx context.Context, s pwsapi.Session, id uint32, url string, lifetime time.Duration) (uint32, error)
	Subscribe(ctx context.Context, s pwsapi.Session, q pwsapi.Subscription) (uint32, error)
	Unsubscribe(ctx context.Context, s pwsapi.Session, id uint32, contacts []jid.JID) error
	Read(ctx context.Context, s pwsapi.Session, id uint32) ([]pwsapi.Presence, error)
	Notify(ctx context.Context, enabled func() bool)
}

type service struct {
	*edges.Node
	jabber  jabber
	pws     presenceService
	limiter *ratelimit.Limiter[callerSecond]
	limited atomic.Pointer[limitHit]

	running atomic.Bool
	servers []*server.Server
	cancel  context.CancelFunc
	done    sync.WaitGroup

	count struct{ logins, refusedLogins, outdated, epasRequests, pwsRequests, pwsErrors atomic.Int64 }
}

func open(n *edges.Node) (monitor.Service, error) {
	s := &service{Node: n, limiter: ratelimit.New[callerSecond](time.Second, 0)}
	for _, f := range n.Features {
		if j, ok := f.(jabber); ok {
			s.jabber = j
		}
		if p, ok := f.(presenceService); ok {
			s.pws = p
		}
	}
	if s.jabber == nil || s.pws == nil {
		return nil, fault.New(fault.Internal, "webservices.open", "", "internal error: the web services cannot start, because this build of musterd lacks Cisco Jabber support or the Presence Web Service")
	}
	n.Auth.UseOneTimePasswords(s)
	return s, nil
}

// Name implements monitor.Service.
func (*service) Name() string { return "web-services" }

// Needs implements monitor.Service.
func (*service) Needs() []monitor.Gate { return monitor.FeatureGates() }

// Health implements monitor.Service.
func (*service) Health() monitor.Health { return monitor.Health{State: monitor.Started} }

// Start implements monitor.Service.
func (s *service) Start(ctx context.Context) error {
	for _, key := range []string{"listen", "tls_listen"} {
		address := s.Addresses[key]
		if address == "" {
			continue
		}
		ln, err := s.Listen(address)
		if err != nil {
			return errors.Join(&fault.Error{Code: fault.Unavailable, Op: "pws.start", Subject: address, Err: err,
				Text: "cannot listen on " + address + " (pws." + key + "): is the port in use?"}, s.Stop(ctx))
		}
		var conf *tls.Config
		if key == "tls_listen" {
			conf = s.Live.TLS().HTTPS("pws", &tls.Config{GetCertificate: s.Certs.GetCertificate})
		}
		s.servers = append(s.servers, server.Serve(ln, s.presenceHandler(), conf, s.Logger))
	}
	ctx, s.cancel = context.WithCancel(context.Background())
	s.done.Go(func() { s.pws.Notify(ctx, func() bool { return s.Live.Bool(setPWS) }) })
	s.running.Store(true)
	return nil
}

// Stop implements monitor.Service.
func (s *service) Stop(ctx context.Context) (err error) {
	s.running.Store(false)
	for _, one := range s.servers {
		err = errors.Join(err, one.Stop(ctx))
	}
	if s.servers = nil; s.cancel != nil {
		s.cancel()
	}
	s.done.Wait()
	return err
}

// Routes implements edges.Routed.
func (s *service) Routes() []edges.Route {
	return []edges.Route{
		{Pattern: epasRoot, Handler: s.epasHandler()},
		{Pattern: cucm.SingleSignOnPath, Handler: s.guarded(setJabber, http.HandlerFunc(s.serveSingleSignOn))},
		{Pattern: pwsRoot + "/", Handler: s.presenceHandler()},
	}
}

// guarded serves a request if the service is enabled. The request has a deadline and no administrative rights.
func (s *service) guarded(enabled *config.BoolSetting, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.Live.Bool(enabled) {
			http.Error(w, "this service is disabled ("+enabled.Name()+")", http.StatusNotFound)
			return
		}
		ctx, cancel := context.WithTimeout(operation.As(r.Context(), operation.Caller{Surface: "soap"}), requestTimeout)
		defer cancel()
		h.ServeHTTP(w, r.WithContext(ctx))
	})
}

var errStopped = fault.New(fault.Unavailable, "webservices", "", "this node is not in service: use another node")

// readBody parses a request's XML body. It returns nil for an empty one.
func readBody(r *http.Request) (*xmltree.Element, error) {
	if r.ContentLength > server.MaxBody {
		return nil, soap.ErrTooLarge
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, soap.MaxSize+1))
	switch {
	case err != nil:
		return nil, fault.New(fault.BadRequest, "webservices", "", "the request body is incomplete")
	case len(body) > soap.MaxSize:
		_, _ = io.CopyN(io.Discard, r.Body, server.MaxBody) // else a client that is still sending gets a reset instead of the error
		return nil, soap.ErrTooLarge
	case len(bytes.TrimSpace(body)) == 0:
		return nil, nil
	}
	_, params, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	head, _, _ := bytes.Cut(body, []byte(">"))
	if charset := params["charset"]; charset != "" && body[0] == '<' && !bytes.Contains(head, []byte("encoding")) {
		if decoded, err := text.Decode(body, charset); err == nil { // else it must be UTF-8
			body = []byte(decoded)
		}
	}
	return soap.Parse(body)
}

func writeXML(w http.ResponseWriter, status int, contentType string, body []byte) {
	head := w.Header()
	head.Set("Content-Type", contentType)
	head.Set("Content-Length", strconv.Itoa(len(body))) // older clients cannot read chunks
	head.Set("Cache-Control", "no-store")
	if status == http.StatusServiceUnavailable {
		head.Set("Retry-After", "1")
	}
	w.WriteHeader(status)
	_, _ = w.Write(body) // the client is gone
}

const xmlType = "text/xml; charset=utf-8"

// baseURL returns the scheme and host under which a client reached this node.
func baseURL(r *http.Request) string {
	if r.TLS == nil {
		return "http://" + r.Host
	}
	return "https://" + r.Host
}

// Metrics implements metric.Source.
func (s *service) Metrics() []metric.Sample {
	c := &s.count
	login := func(result string, n *atomic.Int64) metric.Sample {
		return metric.Counter("muster_jabber_logins_total", "Logins to the EPAS SOAP service, by result.", float64(n.Load()), metric.Label{Name: "result", Value: result})
	}
	return []metric.Sample{
		login("success", &c.logins), login("failure", &c.refusedLogins), login("outdated-client", &c.outdated),
		metric.Counter("muster_jabber_requests_total", "Requests to the EPAS SOAP service.", float64(c.epasRequests.Load())),
		metric.Counter("muster_pws_requests_total", "Requests to the Presence Web Service.", float64(c.pwsRequests.Load())),
		metric.Counter("muster_pws_errors_total", "Requests to the Presence Web Service that were answered with an error code.", float64(c.pwsErrors.Load())),
	}
}
