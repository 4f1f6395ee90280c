// Package devices lets a user list and end the account's logins (XEP-0494).
//
// A login is a client with a FAST token, a single sign-on session, or a session or push registration that a password has
// opened. Each node records the clients that have logged in there and is asked when the user looks, so a login writes
// no log entry.
//
// Invariants: only the account's own sessions are answered; tokens and push registrations are revoked before sessions
// end; a result says so if a node has not answered.
//
// Tests are in cmd/internal/node/devices_test.go.
package devices

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/auth/history"
	"muster/feature/presence/choices"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

const namespace = "urn:xmpp:cam:0"

// Inventory is what the nodes know of a user's clients.
type Inventory struct {
	Devices  []history.Device `json:"devices,omitempty"`
	Sessions []Session        `json:"sessions,omitempty"`
	Missing  []string         `json:"-"` // nodes that have not answered
}

// Session is an open session.
type Session struct {
	Resource string    `json:"resource"`
	Client   string    `json:"client,omitempty"`
	Address  string    `json:"address,omitempty"` // empty while it awaits resumption
	Since    time.Time `json:"since"`
}

// Host is the part of a node that reaches the clients of all nodes.
type Host interface {
	Inventory(ctx context.Context, user jid.JID) Inventory
	// Terminate ends the session of a full JID, also if its node has failed.
	Terminate(ctx context.Context, client jid.JID) error
}

// Feature serves the list.
type Feature struct {
	router *router.Router
	host   Host // nil without a node
}

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	f.host = router.Part[Host](reg.Env())

	reg.HandleIQ(router.Account, namespace, "list", f.withLogins(stanza.TypeGet, list))
	reg.HandleIQ(router.Account, namespace, "revoke", f.withLogins(stanza.TypeSet, f.revokeOne))
	reg.HandleIQ(router.Account, choices.Namespace, "revoke-others", f.withLogins(stanza.TypeSet, f.revokeOthers))
	reg.Advertise(router.Account, namespace)
	return nil
}

// handler answers a request from the logins. missing names the nodes whose logins are unknown.
type handler func(c *router.Ctx, iq *stanza.Packet, all []*login, missing []string)

func (f *Feature) withLogins(iqType string, handle handler) func(*router.Ctx, *stanza.Packet) {
	return func(c *router.Ctx, iq *stanza.Packet) {
		if !c.Own() {
			c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
			return
		}
		if iq.Type != iqType {
			c.Reply(iq.ErrorReply(stanza.NewError(stanza.BadRequest, "this request must be an IQ of type "+iqType)))
			return
		}

		var known Inventory
		client := c.Session.JID
		c.Async(func(ctx context.Context) error {
			if f.host != nil {
				known = f.host.Inventory(ctx, client.Bare())
			}
			return nil
		}, func(c *router.Ctx, err error) {
			if err != nil {
				c.ReplyFault(iq, err)
				return
			}
			handle(c, iq, logins(c.State(), client, known, time.Now()), known.Missing)
		})
	}
}

func list(c *router.Ctx, iq *stanza.Packet, all []*login, missing []string) {
	b := stanza.NewBuilder("").Open("clients", namespace)
	for _, l := range all {
		l.write(b)
	}
	if len(missing) > 0 {
		b.Leaf("incomplete", choices.Namespace)
	}
	c.Reply(iq.Result(b.Bytes()))
}

func (l *login) write(b *stanza.Builder) {
	b.Open("client", "", "id", l.id, "type", "session", "connected", strconv.FormatBool(l.connected))
	if !l.first.IsZero() {
		b.TextElement("first-seen", "", l.first.UTC().Format(time.RFC3339))
		b.TextElement("last-seen", "", l.last.UTC().Format(time.RFC3339))
	}

	method := "fast"
	if l.sso != "" {
		method = "grant"
	} else if l.needsPassword() {
		method = "password"
	}
	b.Open("auth", "").Leaf(method, "").Close()
	b.Leaf("permission", "", "status", "unrestricted")

	software, device, _ := strings.Cut(l.client, " on ") // as the login has joined them
	b.Open("user-agent", "").TextElement("software", "", software)
	if device != "" {
		b.TextElement("device", "", device)
	}
	b.Close()

	b.Leaf("details", choices.Namespace, "address", l.address, "current", strconv.FormatBool(l.current))
	b.Close()
}

func (f *Feature) revokeOne(c *router.Ctx, iq *stanza.Packet, all []*login, _ []string) {
	payload, _ := iq.Payload()
	id := iq.Element(payload).Attr("id")
	at := slices.IndexFunc(all, func(l *login) bool { return l.id == id })
	if at < 0 {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ItemNotFound, "this login has already ended")))
		return
	}

	answer := iq.Result(nil)
	if all[at].needsPassword() {
		refusal := stanza.NewError(stanza.ServiceUnavailable, "the session was ended, but its client can log in again with the password; change the password")
		refusal.Extra = stanza.NewBuilder("").Leaf("password-reset-required", namespace).Bytes()
		answer = iq.ErrorReply(refusal)
	}
	f.end(c, iq, all[at].access, answer)
}

func (f *Feature) revokeOthers(c *router.Ctx, iq *stanza.Packet, all []*login, missing []string) {
	answer := iq.Result(nil)
	if len(missing) > 0 {
		answer = iq.ErrorReply(stanza.NewError(stanza.RemoteServerTimeout,
			"no response from "+strings.Join(missing, ", ")+", so a login there may remain; try again, or change the password"))
	}
	f.end(c, iq, othersThan(c.State(), c.Session.JID, all), answer)
}
