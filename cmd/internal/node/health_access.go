package node

import (
	nethttp "net/http"

	"muster/edges"
	"muster/edges/http/rest"
	"muster/internal/fault"
)

// authorizeMonitoring is the http.Authorizer of a running node: it admits the node's own host, and a reader's token.
func (n *Node) authorizeMonitoring(r *nethttp.Request) error {
	if n.proxies.Local(r, edges.ConnOf(r.Context())) {
		return nil
	}

	_, _, err := rest.Authenticate(r, part[roleBook](n), n.auth) // every role includes reader
	return err
}

// authorizeWhileWaiting is the http.Authorizer of a node whose stores, and with them the tokens, are still closed.
func (n *Node) authorizeWhileWaiting(r *nethttp.Request) error {
	if n.proxies.Local(r, edges.ConnOf(r.Context())) {
		return nil
	}
	return fault.New(fault.Unavailable, "node.monitoring", "", "this node is waiting to start and cannot verify tokens; see its log")
}
