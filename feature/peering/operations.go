package peering

import (
	"errors"

	"muster/feature/identity/peers/state"
	"muster/fsm/config"
	"muster/internal/admin/peeringapi"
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
		peeringapi.OpInvite.Handle(f.invite),
		peeringapi.OpAdd.Handle(f.add),
		peeringapi.OpRemove.Handle(f.remove),
		peeringapi.OpSync.Handle(f.resync),
		operation.New("peer.rotate-ca", operation.Administrator, "Replace this cluster's peering CA without interrupting traffic. Peers then refuse certificates of the previous CA.", f.rotateCA, operation.Changes),
		peeringapi.OpStatus.Handle(f.status),
		operation.New("peer.test", operation.Administrator, "Test DNS, TCP, TLS and directory sync from this node to each node of a peer.", f.test),
		operation.New("peer.duplicates", operation.HelpDesk, "List the JIDs that have an account on more than one cluster.", f.duplicates),
	}
}
