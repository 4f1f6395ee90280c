// Package register implements in-band registration (XEP-0077): password change from a client and, if the administrator
// enables them, account creation and deletion. Feature serves authenticated users; the c2s edge calls Registrar to
// create accounts.
//
// Invariants: while the settings are off, nothing is advertised and requests are treated as unsupported; an account
// deletion is confirmed after it is committed and before the account's sessions end.
//
// Scenario tests are in feature/identity/register/testdata and cmd/internal/scenarios/register_test.go.
package register

import (
	"context"

	"muster/auth"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/router"
	"muster/router/stanza"
)

// Enabled is the setting that allows it.
var Enabled = config.Bool("register.enabled", false, config.Cluster,
	"Allow in-band registration (XEP-0077): anyone can create an account, and users can change their password or delete their account from a client.")

// passwords is the setting that allows the harmless part of it.
var passwords = config.Bool("register.passwords", true, config.Cluster,
	"Allow users to change their password from a client or the web chat, even if register.enabled is off.")

// Feature is the XEP-0077 server for users who are logged in.
type Feature struct {
	reg  *router.Registry
	hash hasher
}

// New returns the feature.
func New() *Feature { return &Feature{hash: newHasher()} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.reg = reg
	reg.HandleIQ(router.Domain, stanza.NSRegister, "query", f.handle)
	reg.HandleIQ(router.Account, stanza.NSRegister, "query", f.handle)
	reg.AdvertiseWhile(func() bool { return f.on() || f.passwords() }, router.Domain, stanza.NSRegister)
	return nil
}

func (f *Feature) on() bool { return f.reg.Router().Live().Bool(Enabled) }

func (f *Feature) passwords() bool { return f.reg.Router().Live().Bool(passwords) }

func (f *Feature) handle(c *router.Ctx, iq *stanza.Packet) {
	if !f.on() && !f.passwords() || !c.Own() {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
		return
	}
	if iq.Type == stanza.TypeGet {
		b := stanza.NewBuilder("").Open("query", stanza.NSRegister).Leaf("registered", "")
		b.TextElement("username", "", c.User().Local)
		if u, _ := user.Get(c.State(), c.User().String()); u.HasPassword() { // else the client has none to change
			b.Leaf("password", "")
		}
		c.Reply(iq.Result(b.Bytes()))
		return
	}
	payload, _ := iq.Payload()
	el := iq.Element(payload)
	if el.Find(stanza.NSRegister, "remove") != nil {
		if !f.on() {
			c.Reply(iq.ErrorReply(stanza.NewError(stanza.NotAllowed, "only administrators can delete accounts")))
			return
		}
		cancel(c, iq, el)
		return
	}
	f.changePassword(c, iq, el)
}

// cancel deletes the account (XEP-0077 section 3.2). That ends its sessions,
// wherever the log is applied first; so the node of the session that asked
// keeps the answer, and gives it before the stream error.
func cancel(c *router.Ctx, iq *stanza.Packet, el *stanza.Element) {
	if len(el.Elements()) != 1 {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.BadRequest, "remove must be the only element in a request to delete the account")))
		return
	}
	if u, ok := user.Get(c.State(), c.User().String()); ok && user.IsLastAdmin(c.State(), u) {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.NotAllowed, "you are the last administrator: make another user an administrator first")))
		return
	}
	if err := c.SetFinalStanza(c.Session, iq.Result(nil)); err != nil {
		c.ReplyFault(iq, err)
		return
	}
	c.Propose(func(c *router.Ctx, res fsm.Result) {
		if res.Err != nil {
			_ = c.SetFinalStanza(c.Session, nil) // taking it back is never refused
			c.ReplyFault(iq, res.Err)
		}
	}, user.DeleteEntry(c.State(), c.User().String()))
}

// changePassword is XEP-0077 section 3.3. The session of the client that asks goes on; the others were opened with the old password.
func (f *Feature) changePassword(c *router.Ctx, iq *stanza.Packet, el *stanza.Element) {
	name, password := el.Find(stanza.NSRegister, "username"), el.Find(stanza.NSRegister, "password")
	switch {
	case name == nil || password == nil || password.Text() == "":
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.BadRequest, "a user name and a new password are required")))
		return
	case name.Text() != c.User().Local:
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.NotAllowed, "this is not your account; you can change only your own password")))
		return
	}
	if u, ok := user.Get(c.State(), c.User().String()); ok && !u.HasPassword() {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.NotAllowed, "your password is managed by your organization's LDAP directory: change it there")))
		return
	}
	var sha256, sha1 user.Verifier
	policy := auth.PolicyOf(c.State())
	c.Async(func(ctx context.Context) (err error) {
		sha256, sha1, err = f.hash.derive(ctx, policy, c.User().String(), password.Text())
		return err
	}, func(c *router.Ctx, err error) {
		if err != nil {
			c.ReplyFault(iq, err)
			return
		}
		c.ProposeReply(iq, user.PasswordEntryRetaining(c.User().String(), sha256, sha1, user.Retained{Resource: c.Session.JID.Resource}))
	})
}
