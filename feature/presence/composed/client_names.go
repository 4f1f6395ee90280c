package composed

import (
	"cmp"
	"context"
	"slices"

	"muster/internal/jid"
)

// ClientNamer is the part of a node that knows the clients of sessions.
type ClientNamer interface {
	// ClientNames returns the known names of the users' clients, by full JID. It asks all nodes.
	ClientNames(ctx context.Context, users ...jid.JID) map[string]string
	// Disconnected returns the resources of a user's sessions that wait to be resumed. It asks all nodes.
	Disconnected(ctx context.Context, user jid.JID) []string
}

// clientNames has the client software by full JID.
type clientNames map[string]string

func (f *Feature) clientNames(ctx context.Context, users ...jid.JID) clientNames {
	if f.namer == nil {
		return nil
	}
	return f.namer.ClientNames(ctx, users...)
}

func (n clientNames) of(u jid.JID, resource string) string {
	return n[u.WithResource(resource).String()]
}

// rename replaces the resources in a user's inputs, so that an explanation names the clients.
func (n clientNames) rename(u jid.JID, inputs []Input) []Input {
	for i, in := range inputs {
		if name := n.of(u, in.Name); in.Kind == Client && name != "" {
			inputs[i].Name = name
		}
	}
	return inputs
}

// disconnected names a user's clients that have presence but no connection.
func (f *Feature) disconnected(ctx context.Context, u jid.JID, names clientNames) (clients []string) {
	if f.namer == nil {
		return nil
	}

	lost := f.namer.Disconnected(ctx, u)
	for _, row := range f.router.PresenceStore().Heads(u) {
		if slices.Contains(lost, row.Resource) {
			clients = append(clients, cmp.Or(names.of(u, row.Resource), row.Resource))
		}
	}
	return clients
}
