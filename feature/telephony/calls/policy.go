package calls

import (
	"muster/feature/contacts/blocking/reach"
	blocking "muster/feature/contacts/blocking/state"
	"muster/feature/messaging/jingle"
	"muster/feature/telephony/calls/state"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/model/signaling"
	"muster/router"
	"muster/router/stanza"
)

var (
	enabled = config.Bool("calls.enabled", true, config.Cluster,
		"Allow audio and video calls (Jingle) in the web chat and XMPP clients. Turning this off also ends the calls in progress. File transfer and desk phones are not affected.")
	screenSharing = config.Bool("calls.screen_sharing", true, config.Cluster,
		"Allow screen sharing in calls. If off, the web chat does not offer it, and video that a client labels as a screen is rejected. Unlabeled screens cannot be told from cameras.")
)

// Service discovery features of the domain, by which the web chat hides its buttons.
const (
	featureCallsDisabled  = "urn:muster:calls:disabled"
	featureScreenDisabled = "urn:muster:calls:screen-sharing-disabled"
)

// Enabled reports whether the administrator allows calls.
func (f *Feature) Enabled() bool { return f.r.Live().Bool(enabled) }

// refusal returns the error for a stanza that the settings or limits forbid, or nil. Hanging up is always allowed.
func (f *Feature) refusal(p *stanza.Packet, s jingle.Signal) (err *stanza.Error) {
	switch {
	case s.Media == 0:
		return nil
	case !f.r.Live().Bool(enabled):
		err = stanza.NewError(stanza.NotAllowed, "calls are disabled by the administrator")
	case s.Media&signaling.Screen != 0 && !f.r.Live().Bool(screenSharing):
		err = stanza.NewError(stanza.NotAllowed, "screen sharing is disabled by the administrator")
	case len(s.ID) > state.MaxID:
		err = stanza.NewError(stanza.NotAcceptable, "the Jingle session ID is longer than 256 bytes")
	case s.Action.Offers() && f.overQuota(f.event(p, s, p.To)):
		err = stanza.NewError(stanza.ResourceConstraint, "too many calls; try again in a few minutes")
	default:
		return nil
	}
	f.refused.Add(1)
	return err
}

func (f *Feature) overQuota(e *state.Event) bool {
	return f.tracking() && state.Used(f.r.Messages(), e.Quota) >= state.MaxCalls && state.Get(f.r.Messages(), e) == nil
}

// quota names the limit that a new call counts against. Remote callers cannot use up a user's own calls, nor
// federated callers those from peer clusters.
func (f *Feature) quota(from, to jid.JID) string {
	switch {
	case f.r.IsLocal(from):
		return from.Bare().String() + "/own"
	case f.r.IsPeer(from):
		return to.Bare().String() + "/peer"
	}
	return to.Bare().String() + "/federated"
}

// blocks reports whether a local user's blocklist or privacy list stops the other party's signaling. A block of the
// real JID does not apply in an anonymous room, where it would identify the occupant.
func (f *Feature) blocks(own, other *state.Party, initiated, anonymous bool) bool {
	u, traffic := realJID(own), blocking.Message
	if !f.r.IsLocal(u) {
		return false
	}
	if initiated {
		traffic = blocking.IQ
	}
	rules := reach.Load(f.r.State(), u)
	denies := func(j jid.JID) bool { return rules.Inbound(f.r, u.Resource, j, traffic) != router.NoBarrier }
	return denies(shownJID(other)) || other.Occupant != "" && !anonymous && denies(realJID(other))
}
