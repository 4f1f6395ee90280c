package calls

import (
	"muster/feature/messaging/jingle"
	"muster/internal/model/signaling"
	"muster/internal/model/softphone"
	"muster/router/stanza"
)

// reasonFailed is stored for a call that the softphone gateway could not complete.
const reasonFailed = "failed"

// reasonElsewhere is stored for a call that another phone, or another holder of a duty, has answered.
const reasonElsewhere = "answered-elsewhere"

// readRemote is jingle.Read for a remote sender. The softphone gateway takes a call before it dials, and accepts it to
// play early media; neither means that the other party has answered.
func (f *Feature) readRemote(p *stanza.Packet) (jingle.Signal, bool) {
	s, ok := jingle.Read(p)
	payload, isIQ := p.Child(stanza.NSJingle, "jingle")
	if !ok && !isIQ || p.IsError() || f.r.Resolve(p.From).Transport != softphone.Transport {
		return s, ok
	}
	_, elsewhere := jingle.AnsweredElsewhere(p)
	switch {
	case s.Action == signaling.Proceed:
		return s, false
	case s.Reason == softphone.NotAllowed.Condition:
		s.Reason = reasonRefused
	case s.Reason == softphone.Unavailable.Condition, s.Reason == softphone.Incompatible.Condition:
		s.Reason = reasonFailed
	case elsewhere:
		s.Reason = reasonElsewhere
	case !isIQ:
	case p.Element(payload).Find(softphone.Namespace, "early") != nil:
		return s, false
	case p.Element(payload).Find("urn:xmpp:jingle:apps:rtp:info:1", "active") != nil:
		return jingle.Signal{Action: signaling.Accept, ID: p.Element(payload).Attr("sid")}, true
	}
	return s, ok
}
