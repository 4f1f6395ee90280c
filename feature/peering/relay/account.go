package relay

import (
	"muster/fsm/user"
	"muster/router/stanza"
)

// checkAccount defers a queued stanza that may be meant for the JID's previous holder, or that could overtake the
// messages which the source of a move has yet to forward. It refuses a bot's message for a disabled user, as the
// bot's cluster does for its own users. Unlike the recipient's filter, that does not depend on
// account.refuse_inactive.
func (f *Feature) checkAccount(peerID string, p *stanza.Packet) verdict {
	sender := p.From.Bare().String()
	switch name := p.To.Bare().String(); {
	case user.Vacating(f.r.State(), sender): // a message of the JID's next holder would be attributed to the previous one
		return verdict{outcome: deferred, reason: "it is still renaming " + sender + " in its archives", wait: true}
	case f.mesh.Withheld(peerID, p.To):
		return newAccount(name)
	case user.ArrivalOf(f.r.State(), name) != user.NotArriving:
		return verdict{outcome: deferred, reason: name + " is being moved between clusters"}
	case p.Type == stanza.TypeChat && p.Has(stanza.NSBot, "bot"):
		if u, ok := user.Get(f.r.State(), name); ok && !u.Live() {
			return verdict{outcome: refused, reason: "the account " + name + " is " + u.Status().String()}
		}
	}
	return verdict{}
}
