package composed

import (
	"context"

	"muster/internal/jid"
)

// ClientNamer is the part of a node that knows the client software of sessions.
type ClientNamer interface {
	// ClientNames returns the known names of the users' clients, by full JID. It asks all nodes.
	ClientNames(ctx context.Context, users ...jid.JID) map[string]string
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
