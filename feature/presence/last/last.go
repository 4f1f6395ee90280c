// Package last reports the server's uptime and a user's last activity (XEP-0012).
//
// Invariant: last activity is disclosed only to those who may see the user's presence.
//
// Scenario tests are in feature/presence/last/testdata.
package last

import (
	"strconv"
	"time"

	"muster/feature/contacts/blocking/reach"
	blocking "muster/feature/contacts/blocking/state"
	"muster/feature/contacts/roster/state"
	"muster/fsm/user"
	"muster/router"
	"muster/router/stanza"
)

// Feature is the XEP-0012 responder.
type Feature struct{ started time.Time }

// New returns the feature; the server's uptime counts from here.
func New() *Feature { return &Feature{started: time.Now()} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	reg.HandleIQ(router.Domain, stanza.NSLast, "query", f.uptime)
	reg.HandleIQ(router.Account, stanza.NSLast, "query", seen)
	reg.Advertise(router.Domain, stanza.NSLast)
	reg.Advertise(router.Account, stanza.NSLast)
	return nil
}

func (f *Feature) uptime(c *router.Ctx, iq *stanza.Packet) {
	if iq.Type != stanza.TypeGet {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.NotAllowed, "an uptime request must be an IQ of type get")))
		return
	}
	c.Reply(iq.Result(render(time.Since(f.started), "")))
}

// seen answers 0 for a user who is there, else the time since the last session ended and its parting words.
func seen(c *router.Ctx, iq *stanza.Packet) {
	item, _ := state.Get(c.State(), c.User(), iq.From.Bare())
	at, status, known := c.Router().PresenceStore().LastSeen(c.User())
	rules := reach.Of(c)
	visible, _ := rules.Visible(c.Router(), c.Router().PresenceStore().Rows(c.User()), iq.From)
	switch {
	case iq.Type != stanza.TypeGet:
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.NotAllowed, "a last activity request must be an IQ of type get")))
	case !c.Own() && !item.Sub.HasFrom():
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.Forbidden, "subscribe to the user's presence first")))
	case user.IsDuty(c.State(), c.User().String()): // its activity is its holder's
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
	case len(visible) > 0:
		c.Reply(iq.Result(render(0, "")))
	case known && rules.Check(c.Router(), 0, iq.From, blocking.PresenceOut) == router.NoBarrier:
		c.Reply(iq.Result(render(time.Since(at), status)))
	default:
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
	}
}

func render(ago time.Duration, text string) []byte {
	b := stanza.NewBuilder("").Open("query", stanza.NSLast)
	b.Attr("seconds", strconv.FormatInt(int64(max(ago, 0)/time.Second), 10))
	return b.Text(text).Bytes()
}
