// Package edges defines the interface of an edge: an adapter for a protocol that clients, devices or servers use with
// Muster. Each edge has its own subfolder.
//
// An Edge value declares the edge's section of the configuration file, its listeners and the constructor of its
// service. cmd/internal/modules lists all edges; the configuration file, cluster.json, the data monitor, the metrics
// and the HTTPS port use that list.
//
// Callers: every edge, and cmd/internal/node, which opens them. Invariants: a declaration is complete without a running
// node; an edge that cannot listen affects only its own users, unless it declares otherwise (Harm).
package edges

import (
	"context"
	"log/slog"
	"net"
	nethttp "net/http"

	"muster/auth"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/outside"
	"muster/internal/security/certs"
	"muster/log"
	"muster/monitor"
	"muster/router"
)

// Edge declares an edge.
type Edge struct {
	Name      string // the section in the bootstrap file: "sip"
	Listeners []Listener
	Harm      monitor.Impact // what it means for people when the service is down
	Open      func(*Node) (monitor.Service, error)
}

// Listener is an address that an edge listens on: a key in its section of the bootstrap file.
type Listener struct {
	Key     string // "listen": sip.listen in the bootstrap file
	Name    string // "sip": in the node table and in cluster.json's addresses
	Default string // ":5060"; "" for off
	Demo    int    // the port of the first node of a demo cluster; 0: it has none
	Help    string // a sentence: what connects here

	Plaintext bool // it offers no TLS
}

// Node is what an edge gets of the node that it serves.
type Node struct {
	ID        uint32
	Name      string
	Release   string
	Addresses map[string]string // to listen on, by Listener.Key; those that are off are missing

	State    *fsm.Machine // of the control log
	Live     *config.Live
	Router   *router.Router
	Features []router.Feature // an edge finds the feature that it works for by an interface of its own
	Auth     *auth.Service
	Certs    *certs.Set
	Outside  *outside.Hub
	Logger   *slog.Logger
	Key      []byte // a secret that this edge has on every node of the cluster
	Propose  func(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error)

	Listen       func(address string) (net.Listener, error)
	ListenPacket func(address string) (net.PacketConn, error)
}

// Hears is a service or feature that wants to know of changes in the control log's tables. It is called in the applying goroutine.
type Hears interface{ Changes([]fsm.Change) }

// Drainable is a service that can direct its peers to other nodes while it keeps running. The state outlasts a restart of the service.
type Drainable interface{ SetDraining(on bool) }

// CallCarrier is a service whose calls end with its node. A drain waits for them.
type CallCarrier interface{ Calls() int }

// Routed is a service that answers on the HTTPS port, from the node's start to its end.
type Routed interface{ Routes() []Route }

// Route is what an edge answers on the HTTPS port.
type Route struct {
	Pattern string // as net/http.ServeMux has it
	Handler nethttp.Handler
	Large   bool // requests may have any length and take any time: the handler bounds both
}
