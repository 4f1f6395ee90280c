package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/modules"
	"muster/cmd/internal/node"
	"muster/cmd/internal/nodetest"
	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/security/certs"
	"muster/router"
	"muster/router/stanza"
)

const (
	alice      = "alice@x.test"
	bob        = "bob@x.test"
	testSecret = "correct horse battery" // every password and secret; no audit entry may contain it
)

type object = map[string]any

// accessRig is a real node with an actor for each role.
type accessRig struct {
	t      *testing.T
	node   *node.Node
	x      *operation.Executor
	config bootstrap.Config
	ca     *certs.CA
	https  *http.Transport
	actors []*actor
}

// actor has the credentials of one role for every interface.
type actor struct {
	role       operation.Role
	jid, token string
	browser    *http.Client
	xmpp       *xmppSession
}

func (r *accessRig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func newAccessRig(t *testing.T) *accessRig {
	c, ca := nodetest.NewCluster(t)
	c.Edges = nil
	r := &accessRig{t: t, ca: ca, https: nodetest.Transport(&tls.Config{RootCAs: ca.Pool(), ServerName: nodetest.Domain})}
	r.node = nodetest.StartReady(t, node.Open, node.Options{Config: c, Logger: nodetest.Logger(), Features: modules.Features(""), Edges: modules.Edges()})
	r.await("the node to announce its listeners", func() bool { return maps.Equal(cluster.Nodes(r.node.State())[0].Addrs, c.Listeners()) })
	r.x, r.config = r.node.Router().Executor(), c
	for _, role := range []operation.Role{operation.Administrator, operation.HelpDesk, operation.Compliance, operation.Auditor, operation.Reader, ""} {
		r.actors = append(r.actors, r.newActor(role))
	}
	return r
}

func (r *accessRig) await(what string, done func() bool) {
	r.t.Helper()
	nodetest.Await(r.t, "timed out waiting for "+what, done)
}

// roleWord is a role as commands spell it.
func roleWord(role operation.Role) string { return strings.ReplaceAll(string(role), " ", "-") }

func (r *accessRig) createUser(name string, role operation.Role) {
	r.must("user.create", object{"body": []object{{"jid": name, "password": testSecret, "admin": role == operation.Administrator}}})
	if role != "" && role != operation.Administrator {
		r.must("role.set", object{"user": name, "role": roleWord(role)})
	}
}

func (r *accessRig) newActor(role operation.Role) *actor {
	a := &actor{role: role, jid: "role-" + roleWord(role) + "@x.test"}
	r.createUser(a.jid, role)
	if role != "" {
		a.token = r.must("token.create", object{"name": a.jid, "role": roleWord(role)})["token"].(string)
	}
	jar, err := cookiejar.New(nil)
	r.check(err)
	a.browser = &http.Client{Transport: r.https, Jar: jar, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := a.browser.PostForm("https://"+r.node.HTTPS()+"/console/login", url.Values{"name": {a.jid}, "password": {testSecret}})
	r.check(err)
	resp.Body.Close()
	a.xmpp = r.bind(a.jid)
	return a
}

// try runs an operation as an administrator, bypassing the interfaces, and returns its JSON.
func (r *accessRig) try(name string, in object) (out json.RawMessage, err error) {
	err = r.x.Call(operation.As(context.Background(), operation.Caller{Name: "local:0", Surface: "test", Role: operation.Administrator}), name, in, &out)
	return out, err
}

func (r *accessRig) must(name string, in object) (out object) {
	r.t.Helper()
	text, err := r.try(name, in)
	r.check(err)
	_ = json.Unmarshal(text, &out) // nil for a list
	return out
}

func (r *accessRig) set(name, value string) {
	r.must("settings.set", object{"name": name, "body": object{"value": value}})
}

// file writes a file beside the data folder.
func (r *accessRig) file(name, content string) string {
	path := filepath.Join(filepath.Dir(r.config.Data), name)
	r.check(os.MkdirAll(filepath.Dir(path), 0o700))
	r.check(os.WriteFile(path, []byte(content), 0o600))
	return path
}

// backgroundTables change with every request or by the node's own activity, or are built on first use.
var backgroundTables = []string{"rooms.ended", "activity.users", "audit.", "idempotency", "notify.", "user.tombstones", "user.closing", "user.renames", "user.names", "compliance.renames", "user.releases", "compliance.holds", "compliance.gaps", "blocking.privacy-mentions", "backups.progress"}

func (r *accessRig) lastEntry() (last audit.Event) {
	audit.ScanBack(r.node.State(), 0, func(n audit.Event) bool { last = n; return n.Operation == "backup.check" })
	return last
}

// jobDelay is the virtual time in which a job reacts to a change, such as the one that updates members' bookmarks.
const jobDelay = 50 * time.Millisecond

// observe returns the replicated tables that do changed, and the audit entries that it wrote.
func (r *accessRig) observe(do func()) (tables []string, entries []audit.Event) {
	time.Sleep(jobDelay)
	last := r.lastEntry().Number
	_, before, err := r.node.State().Digests()
	r.check(err)
	do()
	time.Sleep(jobDelay)
	_, after, err := r.node.State().Digests()
	r.check(err)
	for i, d := range after {
		if d != before[i] && !slices.ContainsFunc(backgroundTables, func(p string) bool { return strings.HasPrefix(d.Table, p) }) {
			tables = append(tables, d.Table)
		}
	}
	audit.ScanBack(r.node.State(), 0, func(n audit.Event) bool {
		if n.Number > last && n.Operation != "backup.check" { // written whenever a check ends
			entries = append(entries, n)
		}
		return n.Number > last
	})
	return tables, entries
}

// xmppSession is a bound session without a connection.
type xmppSession struct {
	*router.Session
	answers   chan *stanza.Packet
	ended     atomic.Bool
	headlines atomic.Int64
	message   atomic.Pointer[stanza.Packet] // the last one
	available sync.Map                      // full JID → whether its last presence was available
}

// Asleep hides the embedded method, which asks the sink.
func (*xmppSession) Asleep() bool { return false }

func (r *accessRig) bind(user string) *xmppSession {
	s := &xmppSession{answers: make(chan *stanza.Packet, 1)}
	var err error
	s.Session, err = r.node.Router().Bind(context.Background(), router.BindRequest{User: jid.MustParse(user), Resource: "desk", Sink: s, Transport: "test", Remote: "127.0.0.1:5555"})
	r.check(err)
	return s
}

// Deliver implements router.Sink.
func (s *xmppSession) Deliver(p *stanza.Packet) error {
	if p.Kind == stanza.KindIQ && p.ID == "q" {
		s.answers <- p
	}
	if p.Kind == stanza.KindMessage {
		s.message.Store(p)
	}
	if p.Kind == stanza.KindPresence {
		s.available.Store(p.From.String(), p.Type == "")
	}
	if p.Type == stanza.TypeHeadline && p.From.IsDomain() {
		s.headlines.Add(1)
	}
	return nil
}

// End implements router.Sink.
func (s *xmppSession) End(stanza.StreamCondition, string) {
	s.ended.Store(true)
	go s.Session.End(false, nil)
}

func (r *accessRig) send(s *xmppSession, xml string) {
	p, err := stanza.ParsePacket([]byte(xml))
	r.check(err)
	p.From = s.JID()
	r.check(s.Receive(context.Background(), p))
}

func (r *accessRig) iq(s *xmppSession, typ, payload string) *stanza.Packet {
	r.send(s, "<iq type='"+typ+"' id='q' to='x.test'>"+payload+"</iq>")
	select {
	case p := <-s.answers:
		return p
	case <-time.After(time.Minute):
		r.t.Fatalf("no answer to %s", payload)
		return nil
	}
}
