package duties

import (
	"strconv"

	"muster/feature/messaging/duties/state"
	"muster/feature/messaging/jingle"
	"muster/feature/messaging/revision"
	roomstate "muster/feature/messaging/rooms/state"
	"muster/feature/records/e2ee"
	"muster/fsm/user"
	"muster/internal/model/signaling"
	"muster/router"
	"muster/router/stanza"
)

// What becomes of the stanzas that are addressed to a duty's JID.

const (
	textOnlyLocal = "a duty can be reached only from the chat clients of its own cluster's users, not by bots, peer clusters or federated domains"
	textOnlyText  = "a duty's JID takes only new, unencrypted messages; use the room of your conversation for anything else"
	textVacant    = "Nobody is on duty"
)

const nsConference = "jabber:x:conference" // XEP-0249

// takeMessage handles a local client's message to a duty.
func (f *Feature) takeMessage(c *router.Ctx, p *stanza.Packet) bool {
	if !f.r.IsLocal(p.To) {
		return false
	}
	d, ok := state.Get(c.State(), p.To.Bare().String())
	if !ok {
		return false
	}

	refuse := func(text string) { c.Reply(p.ErrorReply(stanza.NewError(stanza.NotAcceptable, text))) }
	signal, isCall := jingle.Read(p)
	switch {
	case isCall:
		f.ring(c, p, d, signal)
	case revision.Amends(p) || e2ee.Of(p) != e2ee.Plain:
		refuse(textOnlyText)
	case p.IsError():
	case p.Has(nsConference, "x"):
		refuse(roomstate.DutyJoinsNoRoom)
	case !p.Has(stanza.NSClient, "body"): // such as chat states and receipts
	default:
		c.SendAfter(p, func(func(*router.Ctx)) { f.conversations.Ask(c, p, d) }) // keeps it out of a batch, and so in order
	}
	return true
}

// ring sends each holder a copy of a call's proposal or retraction (XEP-0353). The rest of the call is between the
// caller and the holder who answers.
func (f *Feature) ring(c *router.Ctx, p *stanza.Packet, d state.Duty, signal jingle.Signal) {
	if signal.Action != signaling.Propose && signal.Action != signaling.End {
		return
	}

	b := stanza.NewBuilder("").Leaf("duty", namespace, "jid", d.JID.String())
	if !p.Has(stanza.NSStanzaID, "origin-id") { // by which a copy is known that is sent again after a resumption
		b.Leaf("origin-id", stanza.NSStanzaID, "id", strconv.FormatUint(c.Session.ID, 36)+"."+strconv.FormatUint(c.Session.Input(), 36))
	}
	marked := p.With(b.Bytes())

	var copies []*stanza.Packet
	for _, h := range d.Holders(c.State()) {
		if h.JID != c.User() {
			one := marked.Clone()
			one.To = h.JID
			copies = append(copies, one)
		}
	}
	if len(copies) == 0 && signal.Action == signaling.Propose {
		c.Reply(p.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, textVacant)))
	}
	c.SendAfter(p, func(func(*router.Ctx)) { c.SendCopies(copies) })
}

// refuseOthers rejects the messages that takeMessage has not seen, which would stay in the duty's offline queue unread,
// and remote subscription requests.
func (f *Feature) refuseOthers(to router.Recipient, p *stanza.Packet) router.Verdict {
	if to.Actor != nil && len(to.Actor.Sessions()) > 0 { // spares nearly all stanzas the lookup
		return router.Pass
	}

	remoteRequest := p.Kind == stanza.KindPresence && p.Type == stanza.TypeSubscribe && !f.r.IsLocal(p.From)
	switch {
	case p.Kind != stanza.KindMessage && !remoteRequest, !user.IsDuty(to.State, to.User.String()):
		return router.Pass
	case remoteRequest, p.Has(stanza.NSClient, "body"), jingle.ProposesCall(p):
		return router.Bounce(stanza.NewError(stanza.NotAllowed, textOnlyLocal))
	}
	return router.Drop
}
