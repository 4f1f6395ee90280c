package peering

import (
	"errors"

	"muster/feature/identity/peers/state"
	"muster/fsm/config"
	"muster/internal/operation"
)

var settingAddress = config.String("peering.address", "", checkAddress, config.Node,
	"FQDN or IP address, with an optional port, at which peer clusters reach this node's cluster port. Set it per node. Empty: the node's cluster.advertise address.")

func checkAddress(value string) error {
	if address := withPort(value, defaultClusterPort); value != "" && !(state.ValidAddress(address) && qualified(address)) {
		return errors.New("must be an FQDN or IP address with an optional port, such as im1.example.com")
	}
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("peer.invite", operation.Administrator, "Create a one-time token with which another cluster becomes a peer.", f.invite, operation.Commits),
		operation.New("peer.add", operation.Administrator, "Pair with the cluster that created a peering token. The CLI prompts for the token, or reads it from standard input.", f.add, operation.Changes),
		operation.New("peer.remove", operation.Administrator, "Remove a peer cluster, close its connections and delete this cluster's copy of its user list.", f.remove, operation.Changes),
		operation.New("peer.sync", operation.Administrator, "Fetch a peer's complete user directory again.", f.resync, operation.Changes),
		operation.New("peer.rotate-ca", operation.Administrator, "Replace this cluster's peering CA without interrupting traffic. Peers then refuse certificates of the previous CA.", f.rotateCA, operation.Changes),
		operation.New("peer.status", operation.Reader, "Show the peer clusters with the state of DNS, TCP, TLS and directory sync.", f.status),
		operation.New("peer.test", operation.Administrator, "Test DNS, TCP, TLS and directory sync from this node to each node of a peer.", f.test),
		operation.New("peer.duplicates", operation.HelpDesk, "List the JIDs that have an account on more than one cluster.", f.duplicates),
	}
}
