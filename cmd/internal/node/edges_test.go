package node

import (
	"context"
	"fmt"
	"io"
	"net"
	nethttp "net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/nodetest"
	"muster/edges"
	"muster/edges/http"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/network/sockets"
	"muster/internal/process/metric"
	"muster/monitor"
	"muster/monitor/health"
)

// counter is an edge that tells whoever connects how many users were made since the node began.
type counter struct {
	n     *edges.Node
	users atomic.Int64
	ln    net.Listener
}

var (
	_ metric.Source   = (*counter)(nil)
	_ health.Reporter = (*counter)(nil)
	_ edges.Hears     = (*counter)(nil)
	_ edges.Routed    = (*counter)(nil)
)

var counterEdge = edges.Edge{
	Name: "counter", Harm: monitor.ImpactNone,
	Listeners: []edges.Listener{
		{Key: "listen", Name: "counter", Default: ":7999", Demo: 7999, Help: "who wants a number"},
		{Key: "tls_listen", Name: "counter-tls", Help: "SIP trunks and phones over TLS, usually :5061"},
	},
	Open: func(n *edges.Node) (monitor.Service, error) { return &counter{n: n}, nil },
}

func (*counter) Name() string           { return "counter" }
func (*counter) Needs() []monitor.Gate  { return monitor.FeatureGates() }
func (*counter) Health() monitor.Health { return monitor.Health{State: monitor.Started} }

func (c *counter) Start(context.Context) (err error) {
	address := c.n.Addresses["listen"]
	if c.ln, err = c.n.Listen(address); err != nil {
		return &fault.Error{Code: fault.Unavailable, Op: "counter.start", Subject: address, Text: address + " is in use", Err: err}
	}
	go func() {
		for {
			conn, err := c.ln.Accept()
			if err != nil {
				return
			}
			fmt.Fprint(conn, c.users.Load())
			conn.Close()
		}
	}()
	return nil
}

func (c *counter) Stop(context.Context) error { return c.ln.Close() }

func (c *counter) Changes(changes []fsm.Change) {
	for _, ch := range changes {
		if _, before, after, ok := user.DecodeChange(ch); ok && before == nil && after != nil {
			c.users.Add(1)
		}
	}
}

func (c *counter) Metrics() []metric.Sample {
	return []metric.Sample{metric.Counter("muster_counter_users_total", "Users made.", float64(c.users.Load()))}
}

func (c *counter) Alarms() []health.Alarm {
	if c.users.Load() != 1 {
		return nil
	}
	return []health.Alarm{{Name: "counter-lonely", Severity: health.Warning, Reason: "somebody is alone here: create another user"}}
}

func (c *counter) Routes() []edges.Route {
	return []edges.Route{{Pattern: "GET /counter", Handler: nethttp.HandlerFunc(func(w nethttp.ResponseWriter, _ *nethttp.Request) {
		fmt.Fprint(w, c.users.Load())
	})}}
}

// TestAnEdgeIsADeclaration: a node opens an edge that it knows only by its declaration. While another process has the edge's port,
// administrators hear of it and nobody else is harmed.
func TestAnEdgeIsADeclaration(t *testing.T) { nodetest.Run(t, testAnEdgeIsADeclaration) }

func testAnEdgeIsADeclaration(t *testing.T) {
	c, _ := nodetest.NewCluster(t)
	address := nodetest.Address(t)
	text := fmt.Sprintf("name: n1\ncluster:\n  advertise: %s\ncounter:\n  listen: %s\n", c.ClusterAdvertise, address)
	parsed, err := bootstrap.Parse([]byte(text), counterEdge)
	if err != nil {
		t.Fatal(err)
	}
	c.Edges = parsed.Edges
	other, err := sockets.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	n := nodetest.Start(t, Open, Options{Config: c, Logger: nodetest.Logger(), Edges: []edges.Edge{counterEdge}})
	shown := func() monitor.ServiceStatus {
		all := n.runner.Report()
		return all[slices.IndexFunc(all, func(s monitor.ServiceStatus) bool { return s.Name == "counter" })]
	}
	nodetest.Await(t, "no reason is shown", func() bool { return strings.Contains(shown().Reason, address+" is in use") })
	nodetest.Await(t, "there is no alarm", func() bool {
		return slices.ContainsFunc(n.alarms.Active(), func(a health.Alarm) bool {
			return a.Name == "service-failed/counter" && strings.Contains(a.Reason, address)
		})
	})
	nodetest.Await(t, "the node is not ready", func() bool { ok, _ := n.ready(); return ok })
	if why := n.criticalDown(); why != "" {
		t.Errorf("users fail over, since %s", why)
	}
	other.Close()
	nodetest.Await(t, "it does not begin when the port is free", func() bool { return shown().State == monitor.Started })

	if _, err := n.propose(t.Context(), user.CreateEntry(user.User{Name: "alice@x.test", IM: true})); err != nil {
		t.Fatal(err)
	}
	conn, err := sockets.Dial(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if said, err := io.ReadAll(conn); err != nil || string(said) != "1" {
		t.Errorf("it says %q, %v", said, err)
	}
	w := httptest.NewRecorder()
	http.Public(pages{n}, authorizeAll, n.samples, n.routes()...).ServeHTTP(w, httptest.NewRequest(nethttp.MethodGet, "/counter", nil))
	if w.Body.String() != "1" {
		t.Errorf("the HTTPS port says %q", w.Body)
	}
	if _, metrics := page(t, n, "/metrics"); !strings.Contains(metrics, "muster_counter_users_total 1") {
		t.Error("there is no metric")
	}
	alarmed := func() bool {
		return slices.ContainsFunc(n.alarms.Active(), func(a health.Alarm) bool { return a.Name == "counter-lonely" })
	}
	nodetest.Await(t, "its alarm is not raised", alarmed)
	if _, err := n.propose(t.Context(), user.CreateEntry(user.User{Name: "bob@x.test", IM: true})); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "its alarm stands though nothing is wrong any more", func() bool { return !alarmed() })
	nodetest.Await(t, "the other nodes do not learn its address", func() bool {
		me, _ := cluster.NodeByID(n.machine, n.identity.NodeID)
		_, secure := me.Addrs["counter-tls"]
		return me.Addrs["counter"] == address && !secure
	})
}
