// Package carbons implements message carbons (XEP-0280), which copy a user's conversations to all of the user's
// clients. The router's user actors call it after routing or delivering a message.
//
// Invariants: only the user's own server creates copies, sent from the user's bare JID; no client receives a message
// twice, or a copy of its own message; copies and rejected messages are never copied.
//
// Scenario tests are in feature/messaging/carbons/testdata.
package carbons

import (
	"slices"
	"strconv"

	"muster/router"
	"muster/router/stanza"
)

// Feature is the XEP-0280 server.
type Feature struct{}

var _ router.Copier = (*Feature)(nil)

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	reg.HandleIQ(router.Account, stanza.NSCarbons, "enable", turn(true))
	reg.HandleIQ(router.Account, stanza.NSCarbons, "disable", turn(false))
	reg.Advertise(router.Domain, stanza.NSCarbons)
	reg.Advertise(router.Account, stanza.NSCarbons)
	reg.Parts.AtBind = map[router.FeatureRequest]router.Attr{{Space: stanza.NSCarbons, Local: "enable"}: {Key: mark, Value: "on"}}
	reg.Pipeline.Sent.Add(sent)
	reg.Pipeline.Delivered.Add(received)
	reg.Parts.Copier = f
	return nil
}

// mark is set on a session whose client wants copies; it moves with the session. Its value is "on", or the
// number of router.Copier.Begin in hexadecimal.
const mark = "carbons"

// turn handles enable and disable; both may be repeated (XEP-0280 sections 4 and 5).
func turn(on bool) func(*router.Ctx, *stanza.Packet) {
	value := ""
	if on {
		value = "on"
	}
	return func(c *router.Ctx, iq *stanza.Packet) {
		switch {
		case !c.Own():
			c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
		case iq.Type != stanza.TypeSet:
			c.Reply(iq.ErrorReply(stanza.NewError(stanza.BadRequest, "enabling or disabling carbons requires an IQ of type set")))
		case on == wants(c.Session):
			c.Reply(iq.Result(nil))
		default:
			if err := c.SetAttr(c.Session, mark, value); err != nil {
				c.Reply(iq.ErrorReply(stanza.FromFault(err)))
				return
			}
			if c.Session.Eligible() {
				c.BeginCopies(c.Session)
			}
			c.Reply(iq.Result(nil))
		}
	}
}

// sent copies a message that one of the user's clients has sent to the others, unless the router copies it from the log.
// A message to the user's own account comes back in, and is copied then.
func sent(c *router.Ctx, p *stanza.Packet) {
	if p.To.Bare() == c.User() || !eligible(p, false) {
		return
	}

	copiedBy(c).note(p)
	if p.Number == 0 {
		copyTo(c, true, p, func(at *router.Attached) bool { return at != c.Session })
	}
}

// received copies a transient message for some clients to the others.
func received(c *router.Ctx, p *stanza.Packet, delivered []*router.Attached) {
	if p.Number != 0 || len(delivered) == 0 || !eligible(p, true) && !(p.IsBounce() && copiedBy(c).has(p)) {
		return
	}
	copyTo(c, false, p, func(at *router.Attached) bool { return at.JID != p.From && !slices.Contains(delivered, at) })
}

func wants(at *router.Attached) bool { return at.Attr(mark) != "" }

func copyTo(c *router.Ctx, sent bool, p *stanza.Packet, wanted func(*router.Attached) bool) {
	var wrapped *stanza.Packet // built once for all sessions
	for _, at := range c.Sessions() {
		if !wants(at) || !wanted(at) {
			continue
		}
		if wrapped == nil {
			wrapped = wrap(p, sent, at.JID)
		}

		carbon := wrapped.Clone()
		carbon.To = at.JID
		c.Deliver(at, carbon)
	}
}

// Wants implements router.Copier.
func (*Feature) Wants(at *router.Attached) bool { return wants(at) }

// Copies implements router.Copier.
func (*Feature) Copies(p *stanza.Packet, sent bool) bool { return eligible(p, !sent) }

// Wrap implements router.Copier.
func (*Feature) Wrap(at *router.Attached, p *stanza.Packet, sent bool) *stanza.Packet {
	return wrap(p, sent, at.JID)
}

// Begin implements router.Copier.
func (*Feature) Begin(c *router.Ctx, at *router.Attached, number uint64) {
	if c.SetAttr(at, mark, strconv.FormatUint(number, 16)) != nil {
		_ = c.SetAttr(at, mark, "on") // no longer than its old value
	}
}

// Since implements router.Copier.
func (*Feature) Since(at *router.Attached) (number uint64, known bool) {
	number, err := strconv.ParseUint(at.Attr(mark), 16, 64)
	return number, err == nil
}
