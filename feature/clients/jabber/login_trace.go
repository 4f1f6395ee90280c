package jabber

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/auth"
	"muster/auth/history"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/admin/jabberapi"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
)

// The steps of one login can reach different nodes. Each node keeps its latest of each step in memory, and a query merges them.
const (
	askSteps rpc.Node[string, loginSteps] = "jabber.steps"

	queryTimeout = 2 * time.Second
	xmppFollows  = time.Minute // a SOAP login within this time
	maxTraceText = 200         // bytes
)

// stepTexts name each step, and say what it means if a login ends after it without an error.
var stepTexts = [auth.JabberSteps]struct{ name, silence string }{
	auth.JabberSOAPLogin:       {"SOAP login", "the client did not request its configuration; see muster jabber status and Jabber's problem report"},
	auth.JabberConfiguration:   {"configuration", "no request for a one-time password and no XMPP login followed; see muster jabber status, and check the XMPP port and its certificate"},
	auth.JabberOneTimePassword: {"one-time password", "no XMPP login followed; check that the client reaches the XMPP port and trusts its certificate, and see muster jabber status"},
	auth.JabberSASL:            {"XMPP authentication", "the client did not bind a resource; see Jabber's problem report"},
	auth.JabberSession:         {"XMPP session", ""},
}

type loginSteps [auth.JabberSteps]jabberapi.LoginStep

// loginTrace has at most one record for each existing user.
type loginTrace struct {
	mu    sync.Mutex
	users map[string]tracedUser
}

type tracedUser struct {
	incarnation uint64
	steps       loginSteps
}

var _ auth.JabberTrace = (*Feature)(nil)

// NoteStep implements auth.JabberTrace.
func (f *Feature) NoteStep(step auth.JabberStep, v history.Visit) {
	account, exists := user.Get(f.router.State(), v.User)
	if !exists {
		return
	}

	f.trace.mu.Lock()
	defer f.trace.mu.Unlock()

	u := f.trace.users[v.User]
	if u.incarnation != account.Incarnation() {
		u = tracedUser{incarnation: account.Incarnation()}
	}
	if restarts(step) {
		clear(u.steps[step:])
	}

	u.steps[step] = jabberapi.LoginStep{Step: stepTexts[step].name, Time: time.Now().UTC(), Address: v.Address,
		Client: printable(v.Client + " " + v.Mechanism), Problem: printable(v.Reason)}
	f.trace.users[v.User] = u
}

// ExplainRefusal adds a likely cause to a user's latest SOAP login, if that was refused.
func (f *Feature) ExplainRefusal(name jid.JID, cause string) {
	f.trace.mu.Lock()
	defer f.trace.mu.Unlock()

	u := f.trace.users[name.String()]
	if login := &u.steps[auth.JabberSOAPLogin]; login.Problem != "" {
		login.Problem = printable(login.Problem + "; " + cause)
		f.trace.users[name.String()] = u
	}
}

// restarts reports whether a step makes the later ones outdated. A client may read its configuration again at any time.
func restarts(step auth.JabberStep) bool { return step != auth.JabberConfiguration }

// printable bounds a client's text, and replaces what a terminal would obey.
func printable(text string) string {
	return strings.Clone(strings.Map(func(r rune) rune {
		if strconv.IsPrint(r) {
			return r
		}
		return '?'
	}, strings.TrimSpace(text[:min(len(text), maxTraceText)])))
}

// ExpectsXMPP implements auth.JabberTrace.
func (f *Feature) ExpectsXMPP(name, address string) bool {
	steps := f.localSteps(name)
	login := steps[auth.JabberSOAPLogin]
	return login.Address == address && login.Problem == "" && time.Since(login.Time) < xmppFollows && steps[auth.JabberSession].Time.IsZero()
}

func (f *Feature) localSteps(name string) loginSteps {
	f.trace.mu.Lock()
	u, traced := f.trace.users[name]
	f.trace.mu.Unlock()

	if traced {
		if account, _ := user.Get(f.router.State(), name); account.Incarnation() == u.incarnation {
			return u.steps
		}
	}
	return loginSteps{}
}

func (t *loginTrace) userChanged(c fsm.Change) {
	if c.After == nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.users, user.Table.KeyOf(c))
	}
}

// addLatestLogin says how far a user's latest login got, and why it stopped.
func (f *Feature) addLatestLogin(ctx context.Context, u jid.JID, out *jabberapi.UserServices) {
	var latest loginSteps
	out.Unanswered = askNodes(ctx, f.router, askSteps, u.String(), func(node string, steps loginSteps) {
		for i, s := range steps {
			if s.Time.After(latest[i].Time) {
				latest[i] = s
				latest[i].Node = node
			}
		}
	})

	var since time.Time
	for i, s := range latest {
		if s.Time.IsZero() || s.Time.Before(since) { // of an earlier login
			continue
		}
		if restarts(auth.JabberStep(i)) {
			since = s.Time
		}

		out.Steps = append(out.Steps, s)
		out.Reached, out.Stopped = s.Step, cmp.Or(s.Problem, stepTexts[i].silence)
	}
}

// askNodes passes each node's answer to fn. It returns the names of the nodes that serve clients and gave none.
func askNodes[Q, A any](ctx context.Context, r *router.Router, method rpc.Node[Q, A], query Q, fn func(node string, answer A)) string {
	reports, unanswered := r.Survey(ctx, queryTimeout, method, query)
	for _, report := range reports {
		fn(report.Node.Name, report.Value)
	}
	return strings.Join(unanswered, ", ")
}
