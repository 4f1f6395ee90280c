// Package console serves the web console, where administrators monitor and configure the cluster, on the HTTPS port of
// every node.
//
// Callers: cmd/internal/node creates it and serves its routes. Invariants: pages show only state that the server knows;
// user-supplied text is always escaped; each route names the operation that it exposes; every change takes the same
// code path as in the CLI and is audited under the administrator's name; pages work without scripts or external
// resources.
package console

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	nethttp "net/http"
	"net/netip"
	"net/url"
	"sync/atomic"
	"time"

	"muster/edges"
	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/edges/http/console/manual"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/silence"
)

// Root is the path below which all pages are.
const Root = "/console/"

// People says who may use the console.
type People interface {
	// CheckPassword tells whose name and password these are. Its error's text is for whoever logs in.
	CheckPassword(ctx context.Context, domain, name, password string, from netip.Addr, client string) (jid.JID, error)
	// RecordCode records the check of a TOTP code; err is nil if it was accepted.
	RecordCode(user string, from netip.Addr, client string, err error)
	// RefuseSSO records that a single sign-on failed with err, and returns the error for the browser.
	RefuseSSO(ctx context.Context, who jid.JID, from netip.Addr, client, mechanism string, err error) error
	// ConfirmAccount returns an error if the user's LDAP entry is disabled or missing.
	ConfirmAccount(user string) error
	// RecordSSO adds a successful single sign-on to the login history.
	RecordSSO(who jid.JID, from netip.Addr, client, mechanism string)
	// Role returns what a user is; "" for somebody who administers nothing.
	Role(user string) operation.Role
	// RoleHolders returns the users who were given a role, directly or through a group. It omits the administrators.
	RoleHolders() map[string]bool
	// EndSession ends a session on all nodes. It would have ended by itself at until.
	EndSession(ctx context.Context, session []byte, until time.Time) error
	// Ended reports whether EndSession was called for a session.
	Ended(session []byte, until time.Time) bool
}

// Options are what a console works with.
type Options struct {
	Node     string // the name of the one that serves the pages
	Temp     string // directory for uploaded exports; "": the system's
	Key      []byte // a secret that the console has on every node of the cluster
	State    fsm.Reader
	People   People
	SAML     SAML  // nil: no single sign-on
	TOTP     TOTP  // nil: no second factors
	Manual   fs.FS // the files of docs/; nil: no manual and no Help links
	Executor *operation.Executor
	Reports  Reports
	Backups  Backups
	Figures  func(ctx context.Context) []adminapi.Figures // of the nodes that answer
	Online   func(user jid.JID) bool                      // reports whether a user has an available session
	Logger   *slog.Logger

	// RunOn runs the action of an alarm on the named node.
	RunOn func(ctx context.Context, node string, o operation.Operation, in any) (any, error)
}

// Console serves the pages.
type Console struct {
	o          Options
	tasks      *background
	watch      *watch
	imports    *imports
	migrations migrations
	cisco      ciscoJob
	submitted  submissions
	handed     handedOver     // certificates
	manual     *manual.Manual // may be nil
	activity   atomic.Pointer[countedActivity]
	cross      *nethttp.CrossOriginProtection
	now        func() time.Time
}

// New returns a console and registers its own operations with the executor. Run keeps its figures.
func New(o Options) *Console {
	o.Executor.Add(backupOperations(o.Backups)...)
	tasks := newBackground()
	c := &Console{o: o, tasks: tasks, watch: newWatch(o, tasks), imports: newImports(), cross: nethttp.NewCrossOriginProtection(), now: time.Now}

	if o.Manual != nil {
		c.manual = manual.New(o.Manual)
	}
	return c
}

// Run notes figures for the charts until ctx ends, and then ends what goes on in the background.
func (c *Console) Run(ctx context.Context) {
	c.watch.run(ctx)
	c.tasks.end()
}

// route is a page or a change. It requires the role of the operation that it presents.
type route struct {
	pattern   string
	operation string
	do        func(*request) error
}

// isLarge reports whether the route takes a file of any size, which it only checks.
func (r route) isLarge() bool {
	return r.pattern == handBackup || r.pattern == uploadMigration || r.pattern == uploadCisco || uploadsImport(r.pattern)
}

// Routes returns all that the console answers.
func (c *Console) Routes() []edges.Route {
	routes := []edges.Route{
		{Pattern: "GET /{$}", Handler: nethttp.RedirectHandler(Root, nethttp.StatusSeeOther)},
		{Pattern: "GET " + Root + "static/{file}", Handler: nethttp.HandlerFunc(serveStatic)},
		{Pattern: "GET " + Root + "login", Handler: c.open(showLogin)},
		{Pattern: "POST " + Root + "login", Handler: c.open(login)},
		{Pattern: Root, Handler: c.guarded(route{operation: anyRole, do: notFound})},
	}
	routes = append(routes, c.ssoRoutes()...)
	for _, r := range all {
		routes = append(routes, edges.Route{Pattern: r.pattern, Handler: c.guarded(r), Large: r.isLarge()})
	}
	return routes
}

// request is a request with what its handler needs.
type request struct {
	*nethttp.Request
	w       nethttp.ResponseWriter
	c       *Console
	who     session
	role    operation.Role
	texts   *texts
	silent  *silence.Nodes
	zone    *time.Location
	problem error  // what is wrong with the form that is shown again
	said    string // what was done just now

	deletion *deletionWarning // that the form which is shown again has to confirm

	refusedLabel string // of the field that problem is about
	object       string // what the last operation was about, for a question about it
	isSnapshot   bool   // only the page's parts with data-live follow the cluster

	entry *navEntry // see currentEntry
}

// policy lets pages load from the node alone, and nobody frame them.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// open serves a page that needs no log-in.
func (c *Console) open(do func(*request) error) nethttp.Handler {
	return c.crossSite(func(q *request) error {
		if err := c.cross.Check(q.Request); err != nil {
			return &fault.Error{Code: fault.Forbidden, Op: "console.serve", Subject: q.URL.Path, Text: q.texts.say("error.foreign"), Err: err}
		}
		return do(q)
	})
}

// crossSite is open for a handler that other sites may post to.
func (c *Console) crossSite(do func(*request) error) nethttp.Handler {
	return nethttp.HandlerFunc(func(w nethttp.ResponseWriter, r *nethttp.Request) {
		w.Header().Set("Content-Security-Policy", policy)
		w.Header().Set("Referrer-Policy", "same-origin")
		ctx, silent := silence.Watch(r.Context())
		q := &request{Request: r.WithContext(ctx), w: w, c: c, texts: language(r), zone: zone(r), silent: silent}
		if err := do(q); err != nil {
			q.failed(err)
		}
	})
}

// guarded serves a page to those whose role it is for.
func (c *Console) guarded(rt route) nethttp.Handler {
	return c.open(func(q *request) error {
		if !q.enter() {
			if q.Method != nethttp.MethodGet || q.live() {
				return fault.New(fault.Unauthorized, "console.serve", q.URL.Path, q.texts.say("error.session"))
			}
			return q.leave(Root + "login?next=" + url.QueryEscape(q.URL.RequestURI()))
		}
		q.Request = q.WithContext(operation.As(q.Context(), operation.Caller{Name: q.who.User, Surface: "web", Role: q.role, From: q.RemoteAddr}))
		if rt.operation != anyRole {
			o, err := c.o.Executor.Lookup(rt.operation)
			if err == nil {
				err = q.admit(o)
			}
			if err != nil {
				return err
			}
		}

		q.takeConsent()
		if q.Method == nethttp.MethodPost && !rt.isLarge() && rt.pattern != "" {
			return q.once(rt.do)
		}
		return rt.do(q)
	})
}

// admit refuses a page to a role that cannot run its operation. Opening a form is not audited; submitting it is.
func (q *request) admit(o operation.Operation) error {
	if q.may(o.Role) {
		return nil
	}
	err := fault.New(fault.Forbidden, "console.serve", q.URL.Path, q.texts.say("error.role", q.texts.word("role", string(o.Role))))
	if q.Method == nethttp.MethodPost || o.Sensitive {
		_ = q.c.o.Executor.Reject(q.Context(), o, q.URL.Path, err) // the page shows the translated text
	}
	return err
}

// may reports whether the logged-in user has the rights of a role.
func (q *request) may(need operation.Role) bool { return operation.Caller{Role: q.role}.May(need) }

// live reports whether a page asks for its latest figures, and not a person.
func (q *request) live() bool { return q.Header.Get("Muster-Live") != "" }

// leave sends the browser to another page.
func (q *request) leave(to string) error {
	nethttp.Redirect(q.w, q.Request, to, nethttp.StatusSeeOther)
	return nil
}

// done sends the browser on and has the next page say what was done.
func (q *request) done(to, what string, args ...any) error {
	q.remember(q.texts.say(what, args...))
	return q.leave(to)
}

// execute runs an operation as the logged-in user.
func execute[In, Out any](q *request, o operation.Declaration[In, Out], in In) (Out, error) {
	var out Out
	err := q.c.o.Executor.Run(q.Context(), o.Operation, &in, &out)
	q.noteRefusal(o.Operation, &in, err)
	return out, err
}

// query runs an operation without input, or with its defaults.
func query[In, Out any](q *request, o operation.Declaration[In, Out]) (Out, error) {
	var none In
	return execute(q, o, none)
}

// optional returns a result for a page's field that is nil without one.
func optional[Out any](out Out, err error) (*Out, error) {
	if err != nil {
		return nil, err
	}
	return &out, nil
}

// submit runs an operation with a posted form whose fields are named like those of its input.
func submit[In, Out any](q *request, o operation.Declaration[In, Out]) (out Out, err error) {
	if err := q.ParseForm(); err != nil {
		return out, err
	}

	in, err := o.Fill(q.PostForm)
	if err != nil {
		return out, err
	}
	return execute(q, o, *in.(*In))
}

// explainSize replaces the error of reading an oversized request.
func (q *request) explainSize(err error) error {
	if large, ok := errors.AsType[*nethttp.MaxBytesError](err); ok {
		return fault.New(fault.TooLarge, "console.read", q.URL.Path, q.texts.say("error.large", int(large.Limit>>20)))
	}
	return err
}

// failed answers with a page that says what is wrong.
func (q *request) failed(err error) {
	err = q.askAboutLoss(q.explainSize(err))
	if err == nil {
		return
	}

	code := fault.CodeOf(err)
	if code == fault.Internal {
		q.c.o.Logger.Error("console_failed", "path", q.URL.Path, "error", err)
	}
	q.show(http.Status(code), "error", map[string]any{"Text": fault.Public(err), "Code": code.String()})
}

func notFound(q *request) error {
	isAction := hasRoute(nethttp.MethodPost, q.URL.EscapedPath()) && !hasRoute(nethttp.MethodGet, q.URL.EscapedPath())
	if q.Method == nethttp.MethodGet && isAction {
		return q.leave(pageOfForm(q.URL))
	}
	return fault.New(fault.NotFound, "console.serve", q.URL.Path, q.texts.say("error.page"))
}
