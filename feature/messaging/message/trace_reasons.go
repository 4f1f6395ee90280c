package message

import (
	"strings"

	"muster/internal/model/tracing"
	"muster/internal/phrase"
	"muster/router"
	"muster/router/stanza"
)

// Why a message was not accepted. Nodes of earlier releases send the text of reasonBlocked too, so it must not change.
var (
	reasonNoUser    = phrase.New("trace.no-user", "there is no such user")
	reasonInactive  = phrase.New("trace.inactive", "the recipient's account is %s")
	reasonBot       = phrase.New("trace.bot", "the recipient is a bot, which receives no messages")
	reasonBlocked   = phrase.New("trace.blocked", "the recipient blocks the sender")
	reasonOutbound  = phrase.New("trace.outbound", "the sender was told: %s")
	reasonAdmission = phrase.New("trace.admission",
		"the compliance server or the external archive did not admit it (%s)")
	reasonNoOffline = phrase.New("trace.no-offline",
		"the recipient was offline, and offline messages are turned off (offline.enabled)")
	reasonNoResource = phrase.New("trace.no-resource",
		"the addressed resource is offline, and the message cannot be delivered to another one")
	reasonPolicy = phrase.New("trace.policy",
		"a policy does not allow it; an administrator or a compliance officer can see which one")
)

// rejected records a filter's rejection of a message that would have been persisted.
func (f *Feature) rejected(p *stanza.Packet, why *stanza.Error, admission bool) {
	switch {
	case p.To.Local == "" || lasting(p) == live:
	case admission: // a compliance server's text can quote the message
		f.unkept(p, tracing.Refused, reasonAdmission.Text(string(why.Condition)))
	default:
		f.unkept(p, tracing.Refused, reasonOutbound.Text(why.Text))
	}
}

// ConcealPolicy makes the steps of ethical walls, blocks and privacy lists look alike, for a role that may not see them.
func ConcealPolicy(s *tracing.TraceStep) {
	_, outbound := reasonOutbound.Match(s.Reason)
	if !outbound && s.Reason != reasonBlocked.Text() && !strings.Contains(s.Reason, router.WallText) {
		return
	}

	s.Reason = reasonPolicy.Text()
	if s.What == tracing.Left {
		s.What = tracing.Refused
	}
}
