package node

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"muster/edges/http/adminapi"
	"muster/feature/presence/composed"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router/stanza"
)

// Only a session's node knows the name of its client. It is asked when an administrator looks, so that logins
// replicate nothing for it.
const (
	askClientNames  rpc.Member[[]string, map[string]string] = "client-names"
	clientNamesTime                                         = time.Second // after which a node's sessions are shown without these names
)

// clientNamer names sessions for administrators.
type clientNamer struct{ n *Node }

var _ composed.ClientNamer = clientNamer{}

// ClientNames returns the known client software of the users' sessions, by full JID.
func (c clientNamer) ClientNames(ctx context.Context, users ...jid.JID) map[string]string {
	names := map[string]string{}
	var accounts []string
	for _, u := range users {
		accounts = append(accounts, u.Bare().String())
		for _, row := range c.n.router.PresenceStore().Rows(u.Bare()) {
			names[u.WithResource(row.Resource).String()] = softwareOf(row.Stanza())
		}
	}

	if len(accounts) > 0 {
		askAll(ctx, c.n, askClientNames, clientNamesTime, accounts, func(given map[string]string) { maps.Copy(names, given) })
	}
	return names
}

// Disconnected implements composed.ClientNamer.
func (c clientNamer) Disconnected(ctx context.Context, user jid.JID) (resources []string) {
	ctx, cancel := context.WithTimeout(ctx, clientNamesTime)
	defer cancel()

	for _, s := range c.n.askAboutLogins(ctx, adminapi.LoginQuery{User: user.String()}).Open {
		if !s.Connected {
			resources = append(resources, s.Resource)
		}
	}
	return resources
}

// softwareOf returns the URI by which a presence identifies its software (XEP-0115), without the scheme. It is all
// that a client without SASL2 says about itself.
func softwareOf(presence []byte) string {
	p, err := stanza.ParsePacket(presence)
	if err != nil {
		return ""
	}
	caps, ok := p.Child(stanza.NSCaps, "c")
	if !ok {
		return ""
	}

	uri := p.Element(caps).Attr("node")
	for _, prefix := range []string{"https://", "http://", "www."} {
		uri = strings.TrimPrefix(uri, prefix)
	}
	return fmt.Sprintf("%.64s", strings.TrimSuffix(uri, "/"))
}

// serveClientNames answers another node, or this one.
func (n *Node) serveClientNames(_ context.Context, _ uint32, users []string) (map[string]string, error) {
	accounts := map[jid.JID]bool{}
	for _, name := range users {
		if account, err := jid.Parse(name); err == nil {
			accounts[account] = true
		}
	}
	return n.clients.ClientNames(accounts), nil
}
