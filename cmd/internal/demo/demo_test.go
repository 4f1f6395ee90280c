package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/localcluster"
	"muster/cmd/internal/modules"
	"muster/cmd/internal/node"
	"muster/cmd/internal/nodetest"
	"muster/edges"
	"muster/edges/http/adminapi"
	"muster/edges/http/files"
	"muster/internal/fault"
	"muster/internal/testutil/slow"
)

// TestMain lets this binary be the server that the tests run: a node with all its features.
func TestMain(m *testing.M) {
	if os.Getenv("DEMO_SERVER") == "" {
		os.Exit(m.Run())
	}
	if announce := os.Getenv("DEMO_SILENT"); announce != "" {
		_ = os.WriteFile(announce, []byte(strconv.Itoa(os.Getpid())), 0o600)
		time.Sleep(10 * time.Minute)
	}
	if err := serve(os.Args[len(os.Args)-1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func serve(config string) error {
	c, err := bootstrap.Load(config)
	if err != nil {
		return err
	}
	return nodetest.Serve(node.Open, node.Options{
		Config:   c,
		Features: modules.Features(""),
		Edges:    []edges.Edge{files.Edge()},
		Logger:   slog.New(slog.NewTextHandler(os.Stderr, nil)),
	})
}

// returned ends the output of a run.
const returned = "Run returned"

// output is a writer that can be read meanwhile.
type output struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) { o.mu.Lock(); defer o.mu.Unlock(); return o.b.Write(p) }
func (o *output) String() string              { o.mu.Lock(); defer o.mu.Unlock(); return o.b.String() }

func (o *output) await(t *testing.T, text string) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		said := o.String()
		if strings.Contains(said, text) {
			return
		}
		if strings.Contains(said, returned) {
			break
		}
	}
	t.Fatalf("%q was not said:\n%s", text, o)
}

// freePorts returns an offset at which the ports of two nodes are free, and stay so while the nodes are down: they are
// neither among those that systems take for outgoing connections nor among those of other tests.
func freePorts(t *testing.T) int {
	t.Helper()
	for range 100 {
		offset := 8_500 + rand.IntN(3_000)
		free := true
		for _, base := range []int{5222, 5223, 8443, 7400} {
			for i := range 2 {
				ln, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", base+offset+i*step))
				if err != nil {
					free = false
					continue
				}
				ln.Close()
			}
		}
		if free {
			return offset
		}
	}
	t.Fatal("no free ports")
	return 0
}

// folder is short, for the sockets in it.
func folder(t *testing.T) string {
	t.Helper()
	return filepath.Join(nodetest.Dir(t), "run")
}

// begin runs the plan in the background; end stops it and returns Run's error.
func begin(t *testing.T, p Plan) (out *output, end func() error) {
	t.Helper()
	t.Setenv("DEMO_SERVER", "1")
	ctx, cancel := context.WithCancel(t.Context())
	out = &output{}
	done := make(chan error, 1)
	go func() {
		err := (&Runner{Plan: p, Binary: os.Args[0], Release: "test", Out: out}).Run(ctx)
		fmt.Fprintln(out, returned, err)
		done <- err
	}()
	var once sync.Once
	end = func() (err error) {
		once.Do(func() { cancel(); err = <-done })
		return err
	}
	t.Cleanup(func() { _ = end() })
	return out, end
}

func TestRunKillRestartClean(t *testing.T) {
	slow.Test(t)
	p := Plan{Dir: folder(t), Domain: "demo.test", Nodes: 2, Users: 3, Ports: freePorts(t)}
	out, end := begin(t, p)
	out.await(t, "What to do next")
	c, err := Load(p.Dir)
	if err != nil {
		t.Fatal(err)
	}
	checkDescription(t, p, c)
	if err := Clean(p.Dir); !fault.Is(err, fault.Conflict) {
		t.Errorf("cleaning below running nodes gives %v", err)
	}
	second := &Runner{Plan: p, Binary: os.Args[0], Out: io.Discard}
	if err := second.Run(t.Context()); !fault.Is(err, fault.Conflict) || !listens(c.Nodes[0]) || !listens(c.Nodes[1]) {
		t.Fatalf("a second run must leave the cluster alone, and gives %v", err)
	}

	if err := syscall.Kill(c.Nodes[1].PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	out.await(t, "node2 (process ")
	out.await(t, "muster demo node --dir "+p.Dir+" 2 starts it again")
	again := &output{}
	if err := RunNode(t.Context(), p.Dir, os.Args[0], 2, again); err != nil {
		t.Fatal(err)
	}
	again.await(t, "node2 is up (process ")
	out.await(t, "node2 runs again (process ")
	if err := RunNode(t.Context(), p.Dir, os.Args[0], 2, again); !fault.Is(err, fault.Conflict) {
		t.Errorf("starting a running node gives %v", err)
	}
	if err := RunNode(t.Context(), p.Dir, os.Args[0], 3, again); !fault.Is(err, fault.NotFound) {
		t.Errorf("starting a node that is none gives %v", err)
	}
	if err := end(); err != nil {
		t.Fatalf("the end: %v\n%s", err, out)
	}
	c2, err := Load(p.Dir)
	if err != nil || c2.Nodes[1].PID == c.Nodes[1].PID || localcluster.Alive(c2.Nodes[0].PID) || localcluster.Alive(c2.Nodes[1].PID) {
		t.Errorf("after the end: %v, %+v", err, c2)
	}

	taken, err := net.Listen("tcp", c.Nodes[1].Addresses.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	out, end = begin(t, p)
	out.await(t, "stopped")
	if err := end(); !fault.Is(err, fault.Unavailable) {
		t.Errorf("with a port that is taken: %v", err)
	}
	if c2, err = Load(p.Dir); err != nil || listens(c2.Nodes[0]) {
		t.Errorf("the other node goes on: %v", err)
	}
	taken.Close()

	p.Nodes = 3 // what is there wins
	out, end = begin(t, p)
	out.await(t, "contains a cluster of 2 nodes for demo.test")
	out.await(t, "What to do next")
	if c3, err := Load(p.Dir); err != nil || c3.Admin != c.Admin || c3.Nodes[0].PID == c.Nodes[0].PID {
		t.Errorf("the second run: %v, %+v", err, c3)
	}
	if err := end(); err != nil {
		t.Fatalf("the second end: %v\n%s", err, out)
	}
	if err := Clean(p.Dir); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(p.Dir); !os.IsNotExist(err) {
		t.Errorf("after cleaning: %v", err)
	}
}

func checkDescription(t *testing.T, p Plan, c *Cluster) {
	t.Helper()
	if c.Domain != p.Domain || len(c.Nodes) != 2 || len(c.Users) != 3 || c.Users[2].JID != "user3@demo.test" || c.Admin.JID != "admin@demo.test" {
		t.Errorf("the description is %+v", c)
	}
	if pem, err := os.ReadFile(c.CA); err != nil || !bytes.Contains(pem, []byte("BEGIN CERTIFICATE")) {
		t.Errorf("the authority's file: %v", err)
	}
	if info, err := os.Stat(localcluster.File(p.Dir)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the description's mode: %v, %v", info.Mode(), err)
	}
	for _, name := range []string{pidFile(p.Dir, 0), c.alarmLog()} {
		if _, err := os.Stat(name); !os.IsNotExist(err) {
			t.Errorf("a cluster without simulated users has %s: %v", name, err)
		}
	}
	for i, n := range c.Nodes {
		if n.ID != uint32(i+1) || !localcluster.Alive(n.PID) || !listens(n) {
			t.Errorf("node %d: %+v", i+1, n)
		}
		for _, address := range []string{n.Addresses.Client, n.Addresses.ClientTLS, n.Addresses.HTTPS, n.Addresses.Cluster} {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Errorf("node %d does not listen on %s", i+1, address)
				continue
			}
			conn.Close()
		}
	}
	var admin adminapi.User
	if err := c.Nodes[1].Admin.Call(t.Context(), http.MethodGet, "/users/"+c.Admin.JID, nil, &admin); err != nil || !admin.Admin {
		t.Errorf("the administrator: %v, %+v", err, admin)
	}
}

func TestPlanRefuses(t *testing.T) {
	for _, tc := range []struct {
		name string
		plan Plan
		code fault.Code
	}{
		{"no nodes", Plan{Nodes: 0}, fault.NotAcceptable},
		{"too many nodes", Plan{Nodes: 7}, fault.NotAcceptable},
		{"too many users", Plan{Nodes: 1, Users: MaxUsers + 1}, fault.NotAcceptable},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if _, err := tc.plan.lay(); !fault.Is(err, tc.code) {
				t.Errorf("got %v", err)
			}
		})
	}
	unfinished := Plan{Dir: folder(t), Domain: "demo.test", Nodes: 1}
	if _, err := unfinished.lay(); err != nil {
		t.Fatal(err)
	}
	if _, err := unfinished.lay(); !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "--clean") {
		t.Errorf("a folder that was not finished gives %v", err)
	}
}

func TestLayWritesGoodBootstrapFiles(t *testing.T) {
	c, err := Plan{Dir: folder(t), Domain: "demo.test", Nodes: 3, Ports: 1000}.lay()
	if err != nil {
		t.Fatal(err)
	}
	conf, err := bootstrap.Load(c.Nodes[2].Config)
	if err != nil {
		t.Fatal(err)
	}
	if conf.Name != "node3" || conf.ClientListen != "127.0.0.1:6242" || conf.ClientTLSListen != "127.0.0.1:6243" ||
		conf.HTTPSListen != "127.0.0.1:9463" || conf.ClusterAdvertise != "127.0.0.1:8420" || conf.Data != c.Nodes[2].Data {
		t.Errorf("node 3 is %+v", conf)
	}
}

// TestEdgesOfADemo: every edge listens, and cluster.json says where.
func TestEdgesOfADemo(t *testing.T) {
	trial := edges.Edge{Name: "trial", Listeners: []edges.Listener{{Key: "listen", Name: "trial", Demo: 7999}, {Key: "tls_listen", Name: "trial-tls", Default: ":8000"}}}
	addresses, sections := Plan{}.listeners(1, []edges.Edge{trial})
	c, err := bootstrap.Parse([]byte(sections), trial)
	if err != nil {
		t.Fatal(err)
	}
	if got := c.Addresses("trial"); len(got) != 1 || got["listen"] != "127.0.0.1:8009" {
		t.Errorf("the node listens on %v", got)
	}
	b, err := json.Marshal(addresses)
	if err != nil {
		t.Fatal(err)
	}
	var read localcluster.Addresses
	if err := json.Unmarshal(b, &read); err != nil {
		t.Fatal(err)
	}
	if read.Client != "127.0.0.1:5232" || read.Edges["trial"] != "127.0.0.1:8009" || !strings.Contains(string(b), `"trial":"127.0.0.1:8009"`) {
		t.Errorf("cluster.json says %s", b)
	}
}

func TestCleanLeavesStrangersAlone(t *testing.T) {
	dir := folder(t)
	if err := Clean(dir); err != nil {
		t.Errorf("nothing to clean gives %v", err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	precious := filepath.Join(dir, "thesis.txt")
	if err := os.WriteFile(precious, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Clean(dir); !fault.Is(err, fault.Forbidden) {
		t.Errorf("got %v", err)
	}
	if _, err := os.Stat(precious); err != nil {
		t.Error(err)
	}
}

func TestLoadErrors(t *testing.T) {
	dir := t.TempDir()
	if _, err := Load(dir); !fault.Is(err, fault.NotFound) || !strings.Contains(err.Error(), "muster demo run") {
		t.Errorf("nothing there gives %v", err)
	}
	if err := os.WriteFile(localcluster.File(dir), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(dir); !fault.Is(err, fault.BadRequest) || !strings.Contains(err.Error(), "--clean") {
		t.Errorf("a damaged description gives %v", err)
	}
	if err := RunNode(t.Context(), filepath.Join(dir, "none"), "x", 1, io.Discard); !fault.Is(err, fault.NotFound) {
		t.Errorf("a node of no cluster gives %v", err)
	}
}

func TestAServerThatCannotStart(t *testing.T) {
	p := Plan{Dir: folder(t), Domain: "demo.test", Nodes: 1, Ports: freePorts(t)}
	r := &Runner{Plan: p, Binary: filepath.Join(p.Dir, "nothing"), Out: io.Discard}
	if err := r.Run(t.Context()); !fault.Is(err, fault.NotFound) || !strings.Contains(err.Error(), "make build") {
		t.Errorf("no server gives %v", err)
	}
	if err := Clean(p.Dir); err != nil {
		t.Fatal(err)
	}
	r.Binary = "/bin/false"
	if err := r.Run(t.Context()); !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "its messages are in") {
		t.Errorf("a server that ends at once gives %v", err)
	}
}

// TestInterruptedFirstStart ends the run while its node's process does not answer yet.
func TestInterruptedFirstStart(t *testing.T) {
	p := Plan{Dir: folder(t), Domain: "demo.test", Nodes: 1, Ports: freePorts(t)}
	announced := filepath.Join(t.TempDir(), "pid")
	if err := syscall.Mkfifo(announced, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("DEMO_SILENT", announced)

	_, end := begin(t, p)
	text, err := os.ReadFile(announced)
	if err != nil {
		t.Fatal(err)
	}
	if err := end(); err != nil {
		t.Errorf("the end: %v", err)
	}

	if pid, _ := strconv.Atoi(string(text)); pid == 0 || localcluster.Alive(pid) {
		t.Errorf("process %q is left", text)
	}
	if _, err := p.lay(); err != nil {
		t.Errorf("the next start: %v", err)
	}
}

func TestRefusedDomainLeavesOtherFilesAndNoCluster(t *testing.T) {
	p := Plan{Dir: folder(t), Domain: "a_b@c", Nodes: 1, Ports: freePorts(t)}
	precious := filepath.Join(p.Dir, "thesis")
	if err := os.MkdirAll(precious, 0o700); err != nil {
		t.Fatal(err)
	}

	r := &Runner{Plan: p, Binary: "/bin/false", Out: io.Discard}
	if err := r.Run(t.Context()); err == nil || !strings.Contains(err.Error(), p.Domain) {
		t.Errorf("got %v", err)
	}
	if left, _ := filepath.Glob(filepath.Join(p.Dir, "*")); !slices.Equal(left, []string{precious}) {
		t.Errorf("the directory has %q", left)
	}
}

func TestPassword(t *testing.T) {
	a, b := password(), password()
	if a == b || len(a) != 15 || strings.ContainsAny(a+b, "lo01") {
		t.Errorf("passwords are %s and %s", a, b)
	}
}

// TestTakenPorts: a cluster finds others if somebody has one of its ports.
func TestTakenPorts(t *testing.T) {
	p := Plan{Nodes: 2, Ports: freePorts(t)}
	ln, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", 5223+p.Ports+step))
	if err != nil {
		t.Skip("somebody took the port meanwhile")
	}
	defer ln.Close()
	got, err := p.freePorts()
	if err != nil || got == p.Ports || (got-p.Ports)%portStep != 0 {
		t.Errorf("%d, %v", got, err)
	}
}
