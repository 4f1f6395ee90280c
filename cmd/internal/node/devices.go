package node

import (
	"context"
	"time"

	"muster/feature/clients/devices"
	"muster/internal/jid"
	"muster/internal/rpc"
)

// The names of the requests between nodes.
const (
	askDevices rpc.Member[quotedJID, devices.Inventory] = "devices" // a user's devices and sessions
	askLogOut  rpc.Member[quotedJID, struct{}]          = "log-out" // ends the session of a full JID for its user
)

// deviceHost is the node as a user's list of logins sees it.
type deviceHost struct{ n *Node }

var _ devices.Host = deviceHost{}

// Inventory implements devices.Host.
func (h deviceHost) Inventory(ctx context.Context, user jid.JID) (all devices.Inventory) {
	missing := askAll(ctx, h.n, askDevices, loginsTime, quotedJID(user.String()), func(one devices.Inventory) {
		all.Devices = append(all.Devices, one.Devices...)
		all.Sessions = append(all.Sessions, one.Sessions...)
	})
	all.Missing = missing
	return all
}

// Terminate implements devices.Host.
func (h deviceHost) Terminate(ctx context.Context, client jid.JID) error {
	askAll(ctx, h.n, askLogOut, time.Second, quotedJID(client.String()), func(struct{}) {})
	return h.n.terminateSessions(ctx, client) // it confirms the end, and covers failed nodes
}

// quotedJID is a JID as a JSON string.
type quotedJID string

// serveLogOut answers another node, or this one.
func (n *Node) serveLogOut(_ context.Context, _ uint32, name quotedJID) (struct{}, error) {
	client, err := jid.Parse(string(name))
	if err != nil {
		return struct{}{}, err
	}

	n.clients.LogOut(client, "the login was ended from another device")
	return struct{}{}, nil
}

// serveDevices answers another node, or this one.
func (n *Node) serveDevices(_ context.Context, _ uint32, name quotedJID) (devices.Inventory, error) {
	user, err := jid.Parse(string(name))
	if err != nil {
		return devices.Inventory{}, err
	}

	here := devices.Inventory{Devices: n.logins.Of(user.String()).Devices}
	for _, c := range n.clients.Clients(user) {
		here.Sessions = append(here.Sessions, devices.Session{Resource: c.Resource, Client: c.Name, Address: c.Address, Since: c.Since})
	}
	return here, nil
}
