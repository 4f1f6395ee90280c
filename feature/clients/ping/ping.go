// Package ping responds to pings (XEP-0199) addressed to the server or to the sender's own account.
//
// Invariant: a ping to another user's account never gets a result, which would reveal that the account exists.
//
// Scenario tests are in feature/clients/ping/testdata.
package ping

import (
	"muster/router"
	"muster/router/stanza"
)

// Feature is the XEP-0199 responder.
type Feature struct{}

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (*Feature) Setup(reg *router.Registry) error {
	for _, scope := range []router.Scope{router.Domain, router.Account} {
		reg.HandleIQ(scope, stanza.NSPing, "ping", answer)
		reg.Advertise(scope, stanza.NSPing)
	}
	return nil
}

func answer(c *router.Ctx, iq *stanza.Packet) {
	switch {
	case !c.Own() && !iq.To.IsDomain():
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
	case iq.Type != stanza.TypeGet:
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.BadRequest, "a ping must be of type get")))
	default:
		c.Reply(iq.Result(nil))
	}
}
