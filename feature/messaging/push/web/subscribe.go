package web

import (
	"bytes"
	"crypto/ecdh"
	"encoding/base64"
	"fmt"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/feature/messaging/push/state"
	"muster/fsm"
	"muster/fsm/token"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

const (
	authBytes   = 16 // RFC 8291 section 3.2
	maxLanguage = 35 // RFC 5646 section 4.4.1
)

// handle serves <push/>. A get returns the VAPID public key, unless Web Push is off. A set replaces the subscription
// of the browser with that SASL2 user agent ID, or deletes it if there is no endpoint.
func (s *Sender) handle(c *router.Ctx, iq *stanza.Packet) {
	if !c.Own() {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
		return
	}
	if iq.Type == stanza.TypeGet {
		key := ""
		if s.Enabled() {
			key = encode(s.key.PublicKey().Bytes())
		}
		c.Reply(iq.Result(stanza.NewBuilder("").Leaf("push", nsChat, "key", key).Bytes()))
		return
	}
	payload, _ := iq.Payload()
	b, refusal := s.parse(c, iq.Element(payload))
	if refusal != nil {
		c.Reply(iq.ErrorReply(refusal))
		return
	}
	if entries := replace(c, b); len(entries) > 0 {
		c.ProposeReply(iq, entries...)
	} else {
		c.Reply(iq.Result(nil))
	}
}

// replace returns no entries for an unchanged subscription, which browsers repeat at every connection.
func replace(c *router.Ctx, b *state.Browser) (entries []*log.Entry) {
	store := b.Endpoint != ""
	for _, old := range state.Browsers(c.State(), c.User()) {
		switch {
		case old.Browser.Endpoint == b.Endpoint:
			store = !proto.Equal(old.Browser, b)
		case bytes.Equal(old.Browser.Agent, b.Agent):
			entries = append(entries, state.DisableEntry(c.User(), old.JID, old.Node))
		}
	}
	if store {
		entries = append(entries, state.EnableEntry(c.User(), state.BrowserService(c.Session.JID, b)))
	}
	return entries
}

func (s *Sender) parse(c *router.Ctx, el *stanza.Element) (*state.Browser, *stanza.Error) {
	agent, ok := token.ParseAgent(el.Attr("agent"))
	b := &state.Browser{Agent: agent[:], Endpoint: el.Attr("endpoint"), Language: el.Attr("language")}
	switch {
	case !ok:
		return nil, stanza.NewError(stanza.BadRequest, "agent must be the client's user agent ID")
	case b.Endpoint == "":
		return b, nil
	case !s.Enabled():
		return nil, stanza.NewError(stanza.NotAllowed, "Web Push is off (push.web)")
	}
	if host, allowed := s.Host(b); !allowed {
		return nil, stanza.NewError(stanza.NotAllowed, fmt.Sprintf("the push service %q is not in push.web_hosts", host))
	}
	b.PublicKey, _ = base64.RawURLEncoding.DecodeString(el.Attr("p256dh")) // both are validated below
	b.Auth, _ = base64.RawURLEncoding.DecodeString(el.Attr("auth"))
	if _, err := ecdh.P256().NewPublicKey(b.PublicKey); err != nil || len(b.Auth) != authBytes || len(b.Language) > maxLanguage {
		return nil, stanza.NewError(stanza.BadRequest, "the subscription's keys or language are malformed")
	}
	b.Withdrawals = el.Attr("withdrawals") == "true"
	if b.SsoSession = el.Attr("sso-session"); b.SsoSession == "" {
		// The cutoff is the day of the last token that was used. Only the client knows whether it holds a newer one.
		b.Credentials = token.Credentials(c.State(), c.User().String())
		b.TokenDay = token.ValidityOf(c.State(), c.User().String(), agent).Before
		if age, err := strconv.ParseUint(el.Attr("token-age"), 10, 32); err == nil {
			b.TokenDay = max(b.TokenDay, token.DayOf(time.Now().Add(-time.Duration(age)*time.Second)))
		}
	}
	if !s.loggedIn(c.State(), c.User(), b) {
		return nil, stanza.NewError(stanza.NotAllowed, "Web Push requires a valid login token or single sign-on session; log in again")
	}
	return b, nil
}

// loggedIn reports whether the browser's single sign-on session or login token (XEP-0484) is neither revoked nor expired.
func (s *Sender) loggedIn(r fsm.Reader, u jid.JID, b *state.Browser) bool {
	if b.SsoSession != "" || s.sso.RequiredForChat() {
		return s.sso.SessionValid(u.String(), b.SsoSession)
	}
	var agent token.Agent
	copy(agent[:], b.Agent)
	return token.Issued{Agent: agent, Day: b.TokenDay, Credentials: b.Credentials}.Valid(r, u.String(), time.Now())
}
