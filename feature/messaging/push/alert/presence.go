package alert

import (
	"context"
	"slices"
	"strings"

	"muster/feature/messaging/push/state"
	"muster/internal/jid"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// Asleep reports whether a session is disconnected or inactive.
type Asleep func(ctx context.Context, node uint32, session uint64) bool

// Owns reports whether a resource is a registration's own client. A browser's tabs share the end of their resources (XEP-0386).
func Owns(s state.Service, resource string) bool {
	installation := func(resource string) string { return resource[strings.LastIndexByte(resource, '/')+1:] }
	return resource == s.Resource || s.Browser != nil && installation(resource) == installation(s.Resource)
}

// Present reports whether a presence row is that of a client which is neither away nor idle (XEP-0319).
func Present(row presencestore.Row) bool {
	p, err := stanza.ParsePacket(row.Presence)
	return row.Session != 0 && err == nil && ShowsPresent(p)
}

// ShowsPresent is Present for a client's presence stanza.
func ShowsPresent(p *stanza.Packet) bool {
	if p.Type != "" || p.Has(stanza.NSIdle, "idle") {
		return false
	}
	show, ok := p.Child(stanza.NSClient, "show")
	return !ok || !slices.Contains([]string{"away", "xa"}, p.Element(show).Text())
}

// presentElsewhere reports whether the user is present at another client than a registration's own. An app with a
// registration stays available in the background, so it counts only while it is active.
func (g *Gate) presentElsewhere(user jid.JID, s state.Service) bool {
	for _, row := range g.r.PresenceStore().Rows(user) {
		if Owns(s, row.Resource) || !Present(row) {
			continue
		}
		app := slices.ContainsFunc(state.List(g.r.State(), user), func(other state.Service) bool { return Owns(other, row.Resource) })
		if !app || !g.asleep(g.ctx, row.Node, row.Session) {
			return true
		}
	}
	return false
}
