//go:build (crash || chaos) && linux

package crashtest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/cmd/internal/localcluster"
	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/target"
	"muster/edges/http/adminapi"
	"muster/internal/security/certs"
	"muster/internal/testutil/freeport"
)

// domain is the IM domain of every cluster here.
const domain = "example.test"

// Times of a node's process.
const (
	commandTime = 30 * time.Second // of one muster command
	readyTime   = 2 * time.Minute  // from a start until the node serves clients
)

// bin is the folder of the binaries under test.
var bin string

func TestMain(m *testing.M) {
	status, err := prepare(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		status = 1
	}
	os.Exit(status)
}

// prepare builds the binaries and runs the tests.
func prepare(m *testing.M) (int, error) {
	if bin = os.Getenv("MUSTER_BIN"); bin != "" {
		abs, err := filepath.Abs(bin)
		bin = abs
		if err != nil {
			return 1, err
		}
		return m.Run(), nil
	}
	dir, err := os.MkdirTemp("", "muster-bin")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(dir)
	bin = dir
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", dir+"/", "muster/cmd/musterd", "muster/cmd/muster")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return 1, fmt.Errorf("build: %w\n%s", err, out)
	}
	return m.Run(), nil
}

// testCluster is a cluster of processes, whose methods fail the test.
type testCluster struct {
	localcluster.Cluster
	t     *testing.T // of the test that is running now
	ca    *certs.CA
	tls   *tls.Config // for XMPP clients
	nodes []*node
	web   *http.Client
	front func(n *node) string // address at which the others reach a new node; nil: its own
	bin   string               // folder of the binaries that new nodes run
	host  string               // IP address of new nodes; "": loopback
}

// node is a member of a testCluster.
type node struct {
	*localcluster.Node
	name, dir, data string // as in Node
	cluster         *testCluster
	bin             string   // folder of its binaries
	wrap            []string // command that the process is started by; empty: none
}

// newCluster founds a cluster of nodes with these names, as an operator does, and waits until it serves.
func newCluster(t *testing.T, names ...string) *testCluster {
	t.Helper()
	c := newFolder(t)
	c.found(t, names...)
	return c
}

func (c *testCluster) found(t *testing.T, names ...string) {
	t.Helper()
	for i, name := range names {
		n := c.lay(t, name)
		if i == 0 {
			n.mustMuster("cluster", "init", "--name", "crash", "--domain", domain)
		} else {
			n.join(c.nodes[0])
		}
		n.start()
		n.awaitReady(readyTime)
	}
	c.awaitVoters()
}

// awaitVoters waits until every node votes: until then the cluster survives the loss of fewer nodes.
func (c *testCluster) awaitVoters() {
	c.t.Helper()
	for _, n := range c.nodes {
		if !eventually(readyTime, 100*time.Millisecond, func() bool { return c.votes(n) }) {
			c.t.Fatalf("%s does not become a voter\n%s", n.name, n.lastWords())
		}
	}
}

// votes reports whether a node votes as it is to in the end.
func (c *testCluster) votes(n *node) bool {
	m, err := n.metrics()
	return err == nil && m[`muster_log_voter{log="control"}`] == 1 && (len(c.nodes) > 3 || m[`muster_log_voter{log="message"}`] == 1)
}

func (c *testCluster) allVote() bool {
	return !slices.ContainsFunc(c.nodes, func(n *node) bool { return !c.votes(n) })
}

// others returns the nodes that are not hit.
func (c *testCluster) others(hit ...*node) []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return slices.Contains(hit, n) })
}

// newFolder makes the folder and the authority of a cluster that has no nodes yet.
func newFolder(t *testing.T) *testCluster {
	t.Helper()
	dir, err := os.MkdirTemp("", "mct") // short: a socket's path has at most 108 bytes
	if err != nil {
		t.Fatal(err)
	}
	c := &testCluster{Dir: dir, t: t, bin: bin}
	c.ca, err = c.NewCA("crash test")
	c.check(err)
	c.tls, err = client.TLSConfig(c.CA, domain, client.Direct, false)
	c.check(err)
	c.web = &http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: c.ca.Pool(), ServerName: domain}, MaxIdleConnsPerHost: 2,
	}}
	t.Cleanup(func() {
		c.end()
		if t.Failed() {
			t.Logf("the cluster's folder is kept: %s", dir)
			return
		}
		os.RemoveAll(dir)
	})
	return c
}

// check ends the test after an error.
func (c *testCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// end ends every process.
func (c *testCluster) end() {
	c.web.CloseIdleConnections()
	c.Kill()
}

// dieWithTest ends a child process if the test's own is killed.
var dieWithTest = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}

// freeAddress returns an address of the host of new nodes.
func (c *testCluster) freeAddress(t *testing.T) string {
	host, port, _ := net.SplitHostPort(freeport.Address(t))
	return net.JoinHostPort(cmp.Or(c.host, host), port)
}

// lay makes the folder, certificate and configuration file of a new node. That file ends with the given sections.
func (c *testCluster) lay(t *testing.T, name string, sections ...string) *node {
	t.Helper()
	addresses := localcluster.NewAddresses(func(int) string { return c.freeAddress(t) })
	n := &node{Node: c.Add(name, addresses), cluster: c, bin: c.bin}
	n.name, n.dir, n.data, n.Attr = n.Name, n.Dir(), n.Data, dieWithTest
	c.nodes = append(c.nodes, n)

	advertise := ""
	if c.front != nil {
		advertise = c.front(n)
	}
	if level := os.Getenv("CHAOS_LOG"); level != "" {
		sections = append(sections, "log:\n  level: "+level+"\n")
	}
	cert, key, err := c.ca.Issue(time.Now(), domain, name)
	if err := cmp.Or(err, n.Configure(advertise, strings.Join(sections, "")), n.WriteCertificate(cert, key)); err != nil {
		t.Fatal(err)
	}
	return n
}

// join makes n a member through the node via, with a token of it.
func (n *node) join(via *node, flags ...string) {
	n.cluster.t.Helper()
	token := strings.TrimSpace(via.mustMuster("node", "token"))
	out, errs, status := n.musterIn(token+"\n", append([]string{"node", "join", via.Addresses.Cluster, "--token-file", "-"}, flags...)...)
	if status != 0 {
		n.cluster.t.Fatalf("%s joins: %s%s", n.name, out, errs)
	}
}

// muster runs the operator's tool for this node.
func (n *node) muster(args ...string) (out, errs string, status int) {
	return n.musterIn("", args...)
}

func (n *node) musterIn(input string, args ...string) (out, errs string, status int) {
	ctx, cancel := context.WithTimeout(context.Background(), commandTime)
	defer cancel()
	cmd := n.Muster(ctx, n.bin, args...)
	var o, e bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &o, &e
	err := cmd.Run()
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit):
		status = exit.ExitCode()
	case err != nil:
		n.cluster.t.Errorf("muster %v: %v", args, err)
		status = -1
	}
	return o.String(), e.String(), status
}

// mustMuster runs the tool and fails the test if it fails. It returns its output.
func (n *node) mustMuster(args ...string) string {
	n.cluster.t.Helper()
	out, errs, status := n.muster(args...)
	if status != 0 {
		n.cluster.t.Fatalf("muster %s on %s: status %d\n%s%s", strings.Join(args, " "), n.name, status, out, errs)
	}
	return out
}

// start runs the node's process.
func (n *node) start() {
	n.cluster.t.Helper()
	n.cluster.check(n.Start(append(slices.Clone(n.wrap), filepath.Join(n.bin, "musterd"))...))
}

func (n *node) signal(s syscall.Signal) {
	n.cluster.t.Helper()
	if err := n.Process.Signal(s); err != nil {
		n.cluster.t.Fatalf("%s: %v: %v", n.name, s, err)
	}
}

// kill is kill -9.
func (n *node) kill() {
	n.cluster.t.Helper()
	n.signal(syscall.SIGKILL)
	<-n.Process.Exited
}

// stop asks the process to end, and waits until it has.
func (n *node) stop() {
	n.cluster.t.Helper()
	if !n.running() {
		n.cluster.t.Fatalf("%s has ended before it was stopped:\n%s", n.name, n.lastWords())
	}

	err := n.Stop()
	<-n.Process.Exited
	if state := n.Process.State(); err != nil || !state.Success() {
		n.cluster.t.Errorf("%s ended with %v: %v", n.name, state, err)
	}
}

func (n *node) running() bool { return n.Running() }

// get fetches a page of the HTTPS listener.
func (n *node) get(path string) (status int, body []byte, err error) {
	resp, err := n.cluster.web.Get("https://" + n.Addresses.HTTPS + path)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(io.LimitReader(resp.Body, 4<<20))
	return resp.StatusCode, body, err
}

// ready asks the ready page; reason is why not, or that nothing answers.
func (n *node) ready() (ok bool, status int, reason string) {
	status, body, err := n.get("/health/ready")
	if err != nil {
		return false, 0, "no answer"
	}
	var page struct {
		Status string `json:"status"`
		Reason string `json:"reason"`
	}
	if err := json.Unmarshal(body, &page); err != nil {
		return false, status, "not JSON: " + string(body)
	}
	return status == http.StatusOK, status, page.Reason
}

// awaitReady waits until the node serves clients.
func (n *node) awaitReady(limit time.Duration) {
	n.cluster.t.Helper()
	reason := ""
	err := n.Await(context.Background(), limit, "is not ready", func(context.Context) (ok bool) {
		ok, _, reason = n.ready()
		return ok && n.running()
	})
	if err != nil {
		n.cluster.t.Fatalf("%v: %s\n%s", err, reason, n.lastWords())
	}
}

// lastWords is the end of the node's log.
func (n *node) lastWords() string {
	b, err := os.ReadFile(n.Log)
	if err != nil {
		return err.Error()
	}
	return string(b[max(0, len(b)-4000):])
}

// call uses the node's administrative socket.
func (n *node) call(limit time.Duration, method, path string, in, out any) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return n.Admin.Call(ctx, method, path, in, out)
}

// must is call that may not fail.
func (n *node) must(method, path string, in, out any) {
	n.cluster.t.Helper()
	if err := n.call(commandTime, method, path, in, out); err != nil {
		n.cluster.t.Fatalf("%s %s on %s: %v", method, path, n.name, err)
	}
}

// set changes a setting of the whole cluster.
func (n *node) set(name, value string) {
	n.cluster.t.Helper()
	n.must(http.MethodPut, "/settings/"+name, adminapi.SettingChange{Value: value}, nil)
}

// options returns how a client logs in at the node, by direct TLS.
func (n *node) options(mechanism, resource string, timeout time.Duration) client.Options {
	return client.Options{Address: n.Addresses.ClientTLS, Transport: client.Direct, TLS: n.cluster.tls, Mechanism: mechanism, Resource: resource, Timeout: timeout}
}

// createUsers creates accounts.
func (n *node) createUsers(users ...target.User) error {
	var all []adminapi.NewUser
	for _, u := range users {
		all = append(all, adminapi.NewUser{JID: u.JID(), Password: string(u.Password)})
	}

	ctx, cancel := context.WithTimeout(context.Background(), commandTime*time.Duration(1+len(all)/adminapi.MaxBatch))
	defer cancel()
	return n.CreateUsers(ctx, all)
}

// numberedUsers returns accounts whose names follow a format such as "p%02d".
func numberedUsers(format string, count int) (users []target.User) {
	for i := range count {
		local := fmt.Sprintf(format, i)
		users = append(users, target.User{Local: local, Domain: domain, Password: target.Secret("secret-" + local[1:])})
	}
	return users
}

// setting returns a setting's value as this node has it.
func (n *node) setting(limit time.Duration, name string) (string, error) {
	var list []adminapi.Setting
	if err := n.call(limit, http.MethodGet, "/settings", nil, &list); err != nil {
		return "", err
	}
	for _, s := range list {
		if s.Name == name {
			return s.Value, nil
		}
	}
	return "", fmt.Errorf("no setting %s", name)
}

// wipe empties a folder, which may be a mount point.
func wipe(t *testing.T, dir string) {
	t.Helper()
	list, err := os.ReadDir(dir)
	for _, e := range list {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// eventually polls until check is true or the time is over.
func eventually(limit, step time.Duration, check func() bool) bool {
	end := time.Now().Add(limit)
	for !check() {
		if time.Now().After(end) {
			return false
		}
		time.Sleep(step)
	}
	return true
}

// digests runs the operator's comparison on every node until all tables of all nodes are equal.
func (s *testCluster) digests(limit time.Duration) string {
	last := ""
	for _, n := range s.nodes {
		ok := eventually(limit, 200*time.Millisecond, func() bool {
			out, errs, status := n.muster("replication", "status")
			last = n.name + ": " + out + errs
			return status == 0
		})
		if !ok {
			return last
		}
	}
	return ""
}
