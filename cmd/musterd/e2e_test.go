package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/node"
	"muster/cmd/internal/node/operate"
	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	messagestate "muster/feature/messaging/message/state"
	"muster/internal/fault"
	"muster/internal/network/sockets"
	"muster/internal/network/xmppclient"
	"muster/internal/security/certs"
	"muster/internal/testutil/slow"
	"muster/monitor"
	"muster/monitor/health"
	"muster/replication"
	"muster/replication/backup"
	"muster/replication/pki"
)

const domain = "example.test"

// rig is a cluster of real nodes in this process, on free ports of 127.0.0.1.
type rig struct {
	t     *testing.T
	ca    *certs.CA
	dir   string
	hosts []*nodetest.Host
	confs []bootstrap.Config
	nodes []*node.Node

	released bool // the users come from a release's stored data
}

// newRig starts a cluster of n nodes.
func newRig(t *testing.T, n int) *rig {
	t.Helper()
	r := rigOn(t, "n1", func(c bootstrap.Config) { nodetest.Init(t, c, domain) })
	for i := 1; i < n; i++ {
		if err := r.hosts[0].Admit(r.add(fmt.Sprint("n", i+1))); err != nil {
			t.Fatal(err)
		}
		r.start(i)
		r.ready(i)
	}
	return r
}

// rigOn starts one node, whose data directory is created by fill.
func rigOn(t *testing.T, name string, fill func(bootstrap.Config)) *rig {
	t.Helper()
	r := &rig{t: t, ca: nodetest.NewCA(t), dir: t.TempDir()}
	fill(r.add(name).Config)
	r.start(0)
	r.ready(0)
	return r
}

func (r *rig) add(name string) *nodetest.Host {
	open := nodetest.With(node.Open, func(o *node.Options) { o.Release, o.Features = version, features() })
	h := nodetest.NewHost(r.t, nodetest.Config(r.t, name, domain, r.ca), open)
	h.OnExit = func(_ int, reason string) { r.t.Errorf("%s gives up: %s", name, reason) }
	r.hosts, r.confs, r.nodes = append(r.hosts, h), append(r.confs, h.Config), append(r.nodes, nil)
	return h
}

// start starts a node that is new, or that the test has stopped or killed.
func (r *rig) start(i int) {
	r.t.Helper()
	n := r.hosts[i].Restart().(*node.Node)
	r.t.Cleanup(func() { nodetest.Stop(r.t, n) })
	r.nodes[i] = n
}

// eventually polls until check returns "". On a timeout, it fails the test with check's last result.
func eventually(t *testing.T, what string, check func() string) {
	t.Helper()
	var why string
	if !nodetest.Poll(func() bool { why = check(); return why == "" }) {
		t.Fatalf("%s: %s", what, why)
	}
}

func (r *rig) ready(i int) {
	r.t.Helper()
	nodetest.AwaitReady(r.t, r.nodes[i])
}

// call uses node i's administrative socket.
func (r *rig) call(i int, method, path string, in, out any) {
	r.t.Helper()
	if err := adminapi.NewClient(r.confs[i].Data).Call(r.t.Context(), method, path, in, out); err != nil {
		r.t.Fatalf("%s %s: %v", method, path, err)
	}
}

func (r *rig) users(names ...string) {
	r.t.Helper()
	var batch []adminapi.NewUser
	for _, n := range names {
		batch = append(batch, adminapi.NewUser{JID: n + "@" + domain, Password: "password-" + n})
	}
	var got []adminapi.Outcome
	r.call(0, http.MethodPost, "/users", batch, &got)
	for _, o := range got {
		if o.Code != "" {
			r.t.Fatalf("%+v", o)
		}
	}
}

// person is a foreign client.
type person struct {
	t        *testing.T
	client   *xmppclient.Client
	messages chan xmppclient.Stanza
	presence chan xmppclient.Stanza
}

// login connects a client of another library by STARTTLS or direct TLS.
func (r *rig) login(i int, name string, direct bool) *person {
	r.t.Helper()
	p, err := r.tryLogin(i, name, direct)
	if err != nil {
		r.t.Fatalf("login of %s at node %d: %v", name, i+1, err)
	}
	return p
}

func (r *rig) tryLogin(i int, name string, direct bool) (*person, error) {
	o := xmppclient.Options{Address: r.confs[i].ClientListen, DirectTLS: direct, User: name + "@" + domain, Password: "password-" + name,
		TLS: &tls.Config{RootCAs: r.ca.Pool(), ServerName: domain, MinVersion: tls.VersionTLS12}}
	if direct {
		o.Address = r.confs[i].ClientTLSListen
	}
	if r.released {
		o.Password = "pw-" + name
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := xmppclient.Login(ctx, o)
	if err != nil {
		return nil, err
	}
	p := &person{t: r.t, client: c, messages: make(chan xmppclient.Stanza, 100), presence: make(chan xmppclient.Stanza, 100)}
	go p.receive()
	return p, nil
}

// receive reads stanzas until the node closes the connection.
func (p *person) receive() {
	for {
		s, err := p.client.Receive(context.Background())
		switch {
		case err != nil:
			return
		case s.Kind == "message":
			p.messages <- s
		default:
			p.presence <- s
		}
	}
}

func (p *person) available() {
	p.t.Helper()
	if err := p.client.Send(p.t.Context(), xmppclient.Stanza{Kind: "presence"}); err != nil {
		p.t.Fatal(err)
	}
}

func (p *person) say(to, text string) {
	p.t.Helper()
	if err := p.client.Send(p.t.Context(), xmppclient.Stanza{Kind: "message", To: to, Type: "chat", Body: text}); err != nil {
		p.t.Fatal(err)
	}
}

// address is the full address that the server gave.
func (p *person) address() string { return p.client.JID() }

// hears waits for a message with that text and fails on an error message.
func (p *person) hears(text string) {
	p.t.Helper()
	for {
		select {
		case m := <-p.messages:
			if m.Type == "error" {
				p.t.Fatalf("an error came instead of %q: %+v", text, m)
			}
			if m.Body == text {
				return
			}
		case <-time.After(2 * time.Minute):
			p.t.Fatalf("%q did not come", text)
		}
	}
}

// sees waits for presence of that type from an address.
func (p *person) sees(from, kind string) {
	p.t.Helper()
	for {
		select {
		case pr := <-p.presence:
			if pr.From == from && pr.Type == kind {
				return
			}
		case <-time.After(2 * time.Minute):
			p.t.Fatalf("presence %q of %s did not come", kind, from)
		}
	}
}

// expectOffline logs in and waits for offline messages with these bodies, in order.
func (r *rig) expectOffline(i int, name string, bodies ...string) {
	r.t.Helper()
	p := r.login(i, name, true)
	defer p.client.Logout(r.t.Context())
	p.available()
	for _, body := range bodies {
		p.hears(body)
	}
}

func TestOneNode(t *testing.T) {
	nodetest.Real(t, "it covers XMPP, HTTPS and the admin socket on real sockets")
	t.Parallel()
	r := newRig(t, 1)
	r.users("alice", "bob")
	alice, bob := r.login(0, "alice", false), r.login(0, "bob", true)
	alice.available()
	bob.available()
	alice.say(bob.address(), "hello")
	bob.hears("hello")
	bob.say("alice@"+domain, "hi")
	alice.hears("hi")
	if _, err := r.tryLogin(0, "carol", false); err == nil {
		t.Error("an unknown user logs in")
	}
	r.publicPages(0)
}

// publicPages checks what the HTTPS listener shows.
func (r *rig) publicPages(i int) {
	r.t.Helper()
	for path, want := range map[string]string{
		"/health/live": `"ok"`, "/health/ready": `"ok"`, "/health/replication": `"detail": "Setup Completed"`,
		"/metrics": "muster_sessions ",
	} {
		if body, status := r.get(i, path); status != http.StatusOK || !strings.Contains(body, want) {
			r.t.Errorf("%s: %d: %q is not in %s", path, status, want, body)
		}
	}
}

// get reads a public page of node i.
func (r *rig) get(i int, path string) (body string, status int) {
	r.t.Helper()
	web := http.Client{Transport: nodetest.Transport(&tls.Config{RootCAs: r.ca.Pool(), ServerName: domain, MinVersion: tls.VersionTLS12})}
	defer web.CloseIdleConnections()
	resp, err := web.Get("https://" + r.confs[i].HTTPSListen + path)
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return string(b), resp.StatusCode
}

// voters waits until all nodes vote, so that any one may go.
func (r *rig) voters() {
	r.t.Helper()
	eventually(r.t, "not all nodes vote", func() string {
		for _, g := range []*replication.Group{r.nodes[0].Group(), r.nodes[0].Messages()} {
			if got := len(g.Status().Voters); got != len(r.nodes) {
				return fmt.Sprint(got, " voters of the ", g.Name(), " log")
			}
		}
		return ""
	})
}

func TestThreeNodes(t *testing.T) { nodetest.Run(t, testThreeNodes) }

func testThreeNodes(t *testing.T) {
	r := newRig(t, 3)
	r.users("alice", "bob", "carol", "dave")
	var got []adminapi.Outcome
	r.call(0, http.MethodPost, "/contacts", []adminapi.Pair{{User: "alice@" + domain, Contact: "bob@" + domain}, {User: "alice@" + domain, Contact: "carol@" + domain}}, &got)
	if got[0].Code != "" || got[1].Code != "" {
		t.Fatalf("contacts: %+v", got)
	}
	r.voters()
	alice, bob := r.login(0, "alice", false), r.login(1, "bob", true)
	alice.available()
	bob.available()
	alice.sees(bob.address(), "")
	bob.sees(alice.address(), "")
	alice.say("bob@"+domain, "one")
	bob.hears("one")
	bob.say("alice@"+domain, "two")
	alice.hears("two")

	carol := r.login(2, "carol", false)
	carol.available()
	alice.sees(carol.address(), "")
	r.nodes[2].Kill()
	alice.sees(carol.address(), "unavailable")
	alice.say("bob@"+domain, "three")
	bob.hears("three")
	bob.say("alice@"+domain, "four")
	alice.hears("four")
	r.users("erin") // two of three are a majority
	carol = r.login(1, "carol", false)
	carol.available()
	alice.sees(carol.address(), "")

	r.start(2)
	r.ready(2)
	erin := r.login(2, "erin", false)
	erin.available()
	erin.say("bob@"+domain, "five")
	bob.hears("five")
	r.digestsAgree()
}

// digestsAgree has all nodes compare their tables.
func (r *rig) digestsAgree() {
	r.t.Helper()
	var d adminapi.Digests
	r.call(0, http.MethodGet, "/replication/digests", nil, &d)
	if !d.Equal || len(d.Missing) > 0 || len(d.Tables) == 0 {
		r.t.Errorf("digests: %+v", d)
	}
}

// TestWaitingNode: a node without a majority waits visibly, refuses clients, and opens when the others come.
func TestWaitingNode(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testWaitingNode)
}

func testWaitingNode(t *testing.T) {
	r := newRig(t, 3)
	r.users("alice")
	r.voters()
	for i, n := range r.nodes {
		if err := n.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.nodes[i] = nil
	}
	r.start(2)
	eventually(t, "the node does not say that it waits", func() string {
		var s adminapi.Services
		r.call(2, http.MethodGet, "/services", nil, &s)
		for _, v := range s.Services {
			if v.Name == operate.Essential && v.State == "STARTING" && strings.Contains(v.Reason, "waits for the control log") {
				return ""
			}
		}
		return fmt.Sprintf("%+v", s.Services)
	})
	if body, status := r.get(2, "/health/ready"); status != http.StatusServiceUnavailable || !strings.Contains(body, "waits for the control log") {
		t.Errorf("the ready page: %d %s", status, body)
	}
	if _, status := r.get(2, "/health/live"); status != http.StatusOK {
		t.Errorf("the live page: %d", status)
	}
	if conn, err := sockets.Dial(t.Context(), "tcp", r.confs[2].ClientListen); err == nil {
		conn.Close()
		t.Error("a waiting node takes clients")
	}
	r.start(1)
	r.ready(2)
	r.ready(1)
	r.login(2, "alice", true).available()
}

// TestPublisherTimeout: the publisher starts without a majority after its timeout, read-only, and becomes whole when one is there.
func TestPublisherTimeout(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testPublisherTimeout)
}

func testPublisherTimeout(t *testing.T) {
	r := newRig(t, 3)
	r.users("alice", "bob")
	r.call(0, http.MethodPut, "/settings/monitor.publisher_timeout", adminapi.SettingChange{Value: "1s"}, nil)
	r.voters()
	for i := range r.nodes {
		r.nodes[i].Kill()
		r.nodes[i] = nil
	}
	r.start(0)
	r.ready(0)
	var alarms adminapi.Alarms
	r.call(0, http.MethodGet, "/alarms", nil, &alarms)
	if !slices.ContainsFunc(alarms.Active, func(a health.Alarm) bool { return a.Name == monitor.AlarmTimeout.Name }) {
		t.Errorf("alarms: %+v", alarms.Active)
	}
	alice := r.login(0, "alice", false)
	err := adminapi.NewClient(r.confs[0].Data).Call(t.Context(), http.MethodDelete, "/users/bob@"+domain, nil, nil)
	if !fault.Is(err, fault.NoQuorum) {
		t.Errorf("a change without a majority gives %v", err)
	}
	r.start(1)
	r.ready(1)
	bob := r.login(1, "bob", true)
	bob.available()
	eventually(t, "alice stays isolated", func() string {
		if r.nodes[0].Router().Status().Isolated {
			return "isolated"
		}
		return ""
	})
	alice.available()
	bob.say(alice.address(), "whole again")
	alice.hears("whole again")
}

func TestBackupAndRestore(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testBackupAndRestore)
}

func testBackupAndRestore(t *testing.T) {
	r := newRig(t, 2)
	r.users("alice", "bob")
	var got []adminapi.Outcome
	r.call(0, http.MethodPost, "/contacts", []adminapi.Pair{{User: "alice@" + domain, Contact: "bob@" + domain}}, &got)
	writer := r.login(0, "alice", false)
	writer.available()
	for i := range 5 {
		writer.say("bob@"+domain, fmt.Sprint("while away ", i))
	}
	n := r.nodes[0]
	eventually(t, "five messages wait", func() string {
		if len(messagestate.Queue(n.MessageState(), "bob@"+domain)) == 5 {
			return ""
		}
		return "not yet"
	})
	record := messagestate.SessionEntry(messagestate.Session{ID: 77, User: "alice@" + domain, Resource: "phone", Key: []byte("key"), Node: 1, Incarnation: 1, Timeout: time.Hour}, nil)
	record.Node, record.Time = 1, time.Now()
	if _, err := n.Messages().Propose(t.Context(), record); err != nil {
		t.Fatal(err)
	}
	last, pages := messagestate.Last(n.MessageState()), archivesOf(t, n)
	other := restore(t, r.backup(adminapi.BackupRequest{Passphrase: "open sesame"}))
	heir := other.nodes[0]
	if got := archivesOf(t, heir); !slices.Equal(got, pages) || len(got) != 10 {
		t.Errorf("the archives are\n%q, they were\n%q", got, pages)
	}
	eventually(t, "the old session is forgotten", func() string {
		if _, _, there := messagestate.SessionByID(heir.MessageState(), 77); there {
			return "it is on record"
		}
		return ""
	})
	other.expectOffline(0, "bob", "while away 0", "while away 1", "while away 2", "while away 3", "while away 4")
	alice, bob := other.login(0, "alice", false), other.login(0, "bob", false)
	alice.available()
	bob.available()
	alice.sees(bob.address(), "") // the rosters are there
	alice.say("bob@"+domain, "still here")
	bob.hears("still here")
	if newest, ok := messagestate.Newest(heir.MessageState()); !ok || newest.Number <= last {
		t.Errorf("the new message has number %d, the backup ended at %d", newest.Number, last)
	}
	bare := restore(t, r.backup(adminapi.BackupRequest{Passphrase: "open sesame", NoMessages: true}))
	if _, any := messagestate.Newest(bare.nodes[0].MessageState()); any {
		t.Error("a backup without messages holds some")
	}
	bare.login(0, "alice", false)
}

// archivesOf lists the archives of alice and bob on a node: ids, numbers, stanzas.
func archivesOf(t *testing.T, n *node.Node) (out []string) {
	t.Helper()
	for _, name := range []string{"alice", "bob"} {
		owner := name + "@" + domain
		page, err := messagestate.Read(n.MessageState(), messagestate.Query{Owner: owner, Max: 100})
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range page.Messages {
			out = append(out, fmt.Sprint(owner, " ", m.ID(owner), " ", m.Number, " ", m.Time, " ", string(m.XML)))
		}
	}
	return out
}

// backup saves the cluster into a file.
func (r *rig) backup(req adminapi.BackupRequest) string {
	r.t.Helper()
	body, size, err := adminapi.NewClient(r.confs[0].Data).Stream(r.t.Context(), http.MethodPost, "/backup", req)
	if err != nil {
		r.t.Fatal(err)
	}
	defer body.Close()
	file := filepath.Join(r.dir, fmt.Sprint("backup", req.NoMessages))
	f, err := os.Create(file)
	if err != nil {
		r.t.Fatal(err)
	}
	if got, err := io.Copy(f, body); err != nil || got != size {
		r.t.Fatalf("%d of %d bytes: %v", got, size, err)
	}
	if err := f.Close(); err != nil {
		r.t.Fatal(err)
	}
	return file
}

// restore founds a cluster of one node of another name on a backup.
func restore(t *testing.T, file string) *rig {
	t.Helper()
	return rigOn(t, "solo", func(c bootstrap.Config) {
		_, _, err := backup.Restore(t.Context(), backup.RestoreOptions{Input: backup.Input{Path: file}, Passphrase: pki.Secret("open sesame"), Dir: c.Data,
			Node: nodetest.Member(c), Machines: node.BackupMachines()})
		if err != nil {
			t.Fatal(err)
		}
	})
}
