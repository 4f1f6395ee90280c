package client

import (
	"crypto/sha256"
	"fmt"
	"sync"

	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
	"muster/internal/fault"
)

// Flow says how a connection logs in once TLS is up.
type Flow string

// The flows.
const (
	Classic Flow = "classic" // RFC 6120: SASL, a new stream, then binding
	Inline  Flow = "inline"  // SASL2 with Bind 2 (XEP-0388, XEP-0386): stream header, login and binding in one go
	Token   Flow = "token"   // the same with a token (XEP-0484): one round trip; the first login of a user gets it with the password
	Unbound Flow = "unbound" // SASL only: to bind (Conn.Bind), or to resume a session (XEP-0198 section 5), is the caller's
)

// tokenMechanism is the mechanism by which tokens are used.
const tokenMechanism = "HT-SHA-256-NONE"

// Wallet keeps the tokens of a run's users. Use it from any goroutine.
type Wallet struct{ tokens sync.Map }

func (w *Wallet) get(user target.User) string {
	token, _ := w.tokens.Load(user.JID())
	text, _ := token.(string)
	return text
}

// keep stores the token that <success/> brings, if it brings one.
func (w *Wallet) keep(user target.User, success []byte) {
	if token := wire.Attr(wire.Tag(success, "token"), "token"); token != nil {
		w.tokens.Store(user.JID(), string(token))
	}
}

// Has reports whether the wallet holds a token of that user.
func (w *Wallet) Has(user target.User) bool { return w.get(user) != "" }

// userAgent returns the id of the user's one installation: always the same UUID v4.
func userAgent(user target.User) string {
	b := sha256.Sum256([]byte("musterbench " + user.JID()))
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
}

// authenticateInline logs in and binds with one request. With the flow Token, it uses the user's token, or asks for one.
func (c *Conn) authenticateInline(user target.User, o Options) error {
	mechanism, fast := o.Mechanism, ""
	switch {
	case o.Flow != Token:
	case o.Wallet == nil:
		return fault.New(fault.BadRequest, "client.login", user.JID(), "logins by token need a wallet")
	case o.Wallet.Has(user):
		mechanism, fast = tokenMechanism, `<fast xmlns='urn:xmpp:fast:0'/>`
		user.Password = target.Secret(o.Wallet.get(user))
	default:
		fast = `<request-token xmlns='urn:xmpp:fast:0' mechanism='` + tokenMechanism + `'/>`
	}
	x, err := newExchange(mechanism, user)
	if err != nil {
		return err
	}

	// A client that knows the server does not wait for its features.
	if err := c.SendAll([]byte(streamHeader(user.Domain, user.JID())), inlineRequest(user, o, mechanism, x.initial, fast)); err != nil {
		return err
	}
	success, err := c.finish(x, nsSASL2, "additional-data")
	if err != nil {
		return err
	}

	c.JID = string(wire.Text(success, "authorization-identifier"))
	hasSession := wire.Tag(success, "bound") != nil || wire.Tag(success, "resumed") != nil
	if !hasSession || c.JID == "" {
		return refused("client.bind", success)
	}
	if o.atBind != "" {
		c.success = success
	}
	if o.Wallet != nil {
		o.Wallet.keep(user, success)
	}
	return nil
}

func inlineRequest(user target.User, o Options, mechanism, initial, fast string) []byte {
	tag := ""
	if o.Resource != "" {
		tag = `<tag>` + o.Resource + `</tag>`
	}
	return []byte(`<authenticate xmlns='` + nsSASL2 + `' mechanism='` + mechanism + `'><initial-response>` + encode(initial) + `</initial-response>` +
		`<user-agent id='` + userAgent(user) + `'><software>musterbench</software></user-agent>` +
		o.resume + `<bind xmlns='urn:xmpp:bind:0'>` + tag + o.atBind + `</bind>` + fast + `</authenticate>`)
}
