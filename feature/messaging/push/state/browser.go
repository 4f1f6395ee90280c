package state

import (
	"crypto/sha256"
	"encoding/hex"

	"muster/feature/messaging/push/state/pushpb"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
)

// BrowsersSince is the cluster version that introduces Web Push subscriptions.
const BrowsersSince log.ClusterVersion = 6

// Browser is a Web Push subscription (RFC 8030) and the login that it depends on.
type Browser = pushpb.Browser

// BrowserService returns the registration of a subscription that a session has made.
func BrowserService(client jid.JID, b *Browser) Service {
	sum := sha256.Sum256([]byte(b.Endpoint))
	return Service{JID: jid.JID{Domain: client.Domain}, Node: "web-" + hex.EncodeToString(sum[:16]), Resource: client.Resource, Browser: b}
}

// Browsers returns a user's Web Push subscriptions.
func Browsers(r fsm.Reader, u jid.JID) []Service { return listOf(r, u, true) }

func listOf(r fsm.Reader, u jid.JID, browsers bool) (all []Service) {
	for _, s := range list(r, u.Bare().String()) {
		if (s.Browser != nil) == browsers {
			all = append(all, s)
		}
	}
	return all
}

// Each calls fn for the registrations of all users.
func Each(r fsm.Reader, fn func(u jid.JID, s Service)) {
	for key, row := range Services.All(r) {
		fn(jid.MustParse(key.User), decode(key, row))
	}
}

// Any reports whether any user has a registration.
func Any(r fsm.Reader) bool { return !Services.Range(r).Empty() }

func decode(key serviceKey, row *pushpb.Row) Service {
	return Service{JID: jid.MustParse(key.Service), Node: key.Node, Resource: row.Resource, Options: row.Options, Browser: row.Browser, index: row.Index}
}
