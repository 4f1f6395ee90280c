// Package rest serves the REST API: the operations of the administrative socket, with token authentication, on the
// HTTPS port of every node. /api/openapi.json is generated from the same declarations.
//
// Callers: cmd/internal/node creates it and serves its routes. Invariants: everything except the OpenAPI document
// requires a token; the executor checks the token's role; every change takes the same code path as in the CLI and is
// audited under the token's name; errors are RFC 9457 problem details. The routes of bots and webhooks (bots.go)
// have secrets of their own and run no operation.
package rest

import (
	"bytes"
	"encoding/json"
	nethttp "net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"muster/auth"
	"muster/edges"
	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/operation"
)

// Root is the path below which the interface is.
const Root = "/api/"

// Tokens knows the programs.
type Tokens interface {
	// Program returns whose secret that is, and the role. The error is a fault with code Unauthorized.
	Program(secret string) (name string, role operation.Role, err error)
}

// Options are what the interface works with.
type Options struct {
	Release  string
	Executor *operation.Executor
	State    fsm.Reader // for ETags
	Tokens   Tokens
	Auth     *auth.Service
	Temp     string // directory for uploaded exports; "": the system's
}

// API serves the interface.
type API struct {
	o     Options
	admin nethttp.Handler
	mux   *nethttp.ServeMux
	doc   func() []byte // the OpenAPI document, generated at first use
}

// New returns the interface.
func New(o Options) *API {
	a := &API{o: o, admin: http.Admin(o.Executor, o.State), mux: nethttp.NewServeMux()}
	a.doc = sync.OnceValue(func() []byte { return document(o) })

	for _, op := range o.Executor.All() {
		call, events := http.Routes(op)
		for _, pattern := range []string{call, events} {
			if pattern != "" {
				a.on(pattern)
			}
		}
	}
	a.mux.HandleFunc(migrationRoute, a.migrate)
	return a
}

// Routes returns what the interface answers on the HTTPS port.
func (a *API) Routes() []edges.Route {
	return []edges.Route{
		{Pattern: "GET " + Root + "openapi.json", Handler: nethttp.HandlerFunc(a.describe)},
		{Pattern: migrationRoute, Handler: nethttp.HandlerFunc(a.serve), Large: true},
		{Pattern: Root, Handler: nethttp.HandlerFunc(a.serve)},
	}
}

func (a *API) describe(w nethttp.ResponseWriter, _ *nethttp.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(a.doc()) // the program went away: nobody is left to tell
}

// on hands authenticated requests to the handler of the administrative socket.
func (a *API) on(pattern string) {
	method, path, _ := strings.Cut(pattern, " ")
	a.mux.HandleFunc(method+" "+strings.TrimSuffix(Root, "/")+path, func(w nethttp.ResponseWriter, r *nethttp.Request) {
		out := &problems{ResponseWriter: w}
		inner := r.Clone(r.Context())
		inner.URL.Path, inner.URL.RawPath = "/admin/"+strings.TrimPrefix(r.URL.Path, Root), ""
		if r.URL.RawPath != "" {
			inner.URL.RawPath = "/admin/" + strings.TrimPrefix(r.URL.RawPath, Root)
		}
		a.admin.ServeHTTP(out, inner)
		out.finish()
	})
}

// Authenticate returns the name and role of a request's bearer token, and the token. Failures count towards lockouts.
func Authenticate(r *nethttp.Request, tokens Tokens, logins *auth.Service) (caller operation.Caller, secret string, err error) {
	kind, given, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(kind, "Bearer") {
		return caller, "", fault.New(fault.Unauthorized, "api.serve", r.URL.Path, "send a token as Authorization: Bearer TOKEN; create one with muster token create")
	}

	secret = strings.TrimSpace(given)
	name, role, err := tokens.Program(secret)
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // the zero address is never locked out
	err = logins.Admit(auth.Attempt{Credential: auth.APIToken, Account: auth.APIAccount, From: from.Addr(), Client: "REST API", Mechanism: "Bearer", Secret: given, Err: err})
	return operation.Caller{Name: name, Surface: "https", Role: role, From: r.RemoteAddr}, secret, err
}

// serve finds out who asks, and for what.
func (a *API) serve(w nethttp.ResponseWriter, r *nethttp.Request) {
	caller, secret, err := Authenticate(r, a.o.Tokens, a.o.Auth)
	if err != nil {
		w.Header().Set("WWW-Authenticate", "Bearer")
		refuse(w, err)
		return
	}
	if allowed := a.methods(r); !slices.Contains(allowed, r.Method) {
		missing(w, r, allowed)
		return
	}
	ctx := operation.As(r.Context(), caller)
	if r.Method == nethttp.MethodGet || r.Pattern == migrationRoute { // a single change completes even if it revokes its own token
		valid, cancel := a.whileValid(ctx, secret)
		defer cancel()
		ctx = valid
	}
	a.mux.ServeHTTP(w, r.WithContext(ctx))
}

// methods returns what a path takes. /users/check is a path of its own, although it could be a user's.
func (a *API) methods(r *nethttp.Request) []string {
	exact, others := []string{}, []string{}
	for _, method := range []string{nethttp.MethodGet, nethttp.MethodPost, nethttp.MethodPut, nethttp.MethodPatch, nethttp.MethodDelete} {
		other := *r
		other.Method = method
		switch _, pattern := a.mux.Handler(&other); {
		case pattern == "":
		case strings.Contains(pattern, "{"):
			others = append(others, method)
		default:
			exact = append(exact, method)
		}
	}
	if len(exact) > 0 {
		return exact
	}
	return others
}

// missing answers for a path or a method that is not there.
func missing(w nethttp.ResponseWriter, r *nethttp.Request, allowed []string) {
	if len(allowed) > 0 {
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		refuse(w, fault.New(fault.NotAllowed, "api.serve", r.URL.Path, "method not allowed; this path supports "+strings.Join(allowed, ", ")))
		return
	}
	refuse(w, fault.New(fault.NotFound, "api.serve", r.URL.Path, "unknown path: see "+Root+"openapi.json"))
}

// problem is an error as RFC 9457 wants it, with the server's own code.
type problem struct {
	Type   string `json:"type"`
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail,omitempty"`
	Code   string `json:"code"`
	Field  string `json:"field,omitempty"`
	Loss   string `json:"loss,omitempty"`
}

func refuse(w nethttp.ResponseWriter, err error) {
	write(w, http.Status(fault.CodeOf(err)), adminapi.Error{Code: fault.CodeOf(err).String(), Text: fault.Public(err)})
}

func write(w nethttp.ResponseWriter, status int, e adminapi.Error) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.Header().Del("Content-Length")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(problem{"about:blank", nethttp.StatusText(status), status, e.Text, e.Code, e.Field, e.Loss}) // as in describe
}

// problems makes problems of the errors of the administrative handler, and passes all else on.
type problems struct {
	nethttp.ResponseWriter
	status int
	body   bytes.Buffer
}

// WriteHeader implements http.ResponseWriter.
func (p *problems) WriteHeader(status int) {
	if p.status = status; status < 400 {
		p.ResponseWriter.WriteHeader(status)
	}
}

// Write implements http.ResponseWriter.
func (p *problems) Write(b []byte) (int, error) {
	if p.status < 400 {
		return p.ResponseWriter.Write(b)
	}
	return p.body.Write(b)
}

// Unwrap lets a backup set its deadlines and flush.
func (p *problems) Unwrap() nethttp.ResponseWriter { return p.ResponseWriter }

func (p *problems) finish() {
	if p.status < 400 {
		return
	}
	e := adminapi.Error{Code: "bad-request", Text: strings.TrimSpace(p.body.String())}
	_ = json.Unmarshal(p.body.Bytes(), &e) // what is no Error is a text of net/http's
	write(p.ResponseWriter, p.status, e)
}
