package node

import (
	"context"
	"encoding/json"
	"time"

	"muster/feature/clients/devices"
	"muster/internal/fault"
	"muster/internal/jid"
)

// The names of the requests between nodes.
const (
	askDevices = "devices" // a user's devices and sessions
	askLogOut  = "log-out" // ends the session of a full JID for its user
)

// deviceHost is the node as a user's list of logins sees it.
type deviceHost struct{ n *Node }

var _ devices.Host = deviceHost{}

// Inventory implements devices.Host.
func (h deviceHost) Inventory(ctx context.Context, user jid.JID) (all devices.Inventory) {
	missing := askAll(ctx, h.n, askDevices, loginsTime, user.String(), func(one devices.Inventory) {
		all.Devices = append(all.Devices, one.Devices...)
		all.Sessions = append(all.Sessions, one.Sessions...)
	})
	all.Missing = missing
	return all
}

// Terminate implements devices.Host.
func (h deviceHost) Terminate(ctx context.Context, client jid.JID) error {
	askAll(ctx, h.n, askLogOut, time.Second, client.String(), func(struct{}) {})
	return h.n.terminateSessions(ctx, client) // it confirms the end, and covers failed nodes
}

func jidIn(request []byte) (jid.JID, error) {
	var name string
	if err := json.Unmarshal(request, &name); err != nil {
		return jid.JID{}, fault.Wrap(err, fault.BadRequest, "node.devices", "")
	}
	return jid.Parse(name)
}

// serveLogOut answers another node, or this one.
func (n *Node) serveLogOut(_ context.Context, _ uint32, request []byte) ([]byte, error) {
	client, err := jidIn(request)
	if err != nil {
		return nil, err
	}

	n.clients.LogOut(client, "the login was ended from another device")
	return json.Marshal(struct{}{})
}

// serveDevices answers another node, or this one.
func (n *Node) serveDevices(_ context.Context, _ uint32, request []byte) ([]byte, error) {
	user, err := jidIn(request)
	if err != nil {
		return nil, err
	}

	here := devices.Inventory{Devices: n.logins.Of(user.String()).Devices}
	for _, c := range n.clients.Clients(user) {
		here.Sessions = append(here.Sessions, devices.Session{Resource: c.Resource, Client: c.Name, Address: c.Address, Since: c.Since})
	}
	return json.Marshal(here)
}
