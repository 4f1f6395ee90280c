package rooms

import (
	"muster/feature/messaging/rooms/state"
	"muster/internal/jid"
	"muster/router"
)

// voiceRule returns the Voice that applies to the room, or nil.
func (r *room) voiceRule() *Voice { return r.f.voiceRule(r.config) }

func (f *Feature) voiceRule(cfg *state.Config) *Voice {
	for _, x := range f.extensions {
		if x.Voice != nil && x.Voice.Applies(cfg) {
			return x.Voice
		}
	}
	return nil
}

func (r *room) isSpeaker(c *router.Ctx, who jid.JID) bool {
	rule := r.voiceRule()
	return rule != nil && rule.IsSpeaker(c.State(), r.jid, who)
}

// mayHaveVoice reports whether the room's Voice, if it has one, allows an occupant to speak.
func (r *room) mayHaveVoice(c *router.Ctx, o *occupant) bool {
	return r.voiceRule() == nil || o.is >= state.Admin || r.isSpeaker(c, o.user)
}

// roleOf is roleFor, with the voice of a speaker.
func (r *room) roleOf(is state.Affiliation, speaker bool) Role {
	if speaker {
		return max(r.roleFor(is), Participant)
	}
	return r.roleFor(is)
}

// reviewVoice gives an occupant the role that follows from the room's Voice.
func (r *room) reviewVoice(c *router.Ctx, o *occupant) {
	if due := r.roleOf(o.is, r.isSpeaker(c, o.user)); o.role != due && r.nicks[o.nick] == o {
		r.setRole(c, o, due, "", "")
	}
}

// ReviewVoice gives a user's occupants in this node's rooms with a Voice the role that follows from it. It does not wait.
func (f *Feature) ReviewVoice(who jid.JID) {
	f.eachJoined(who, func(c *router.Ctx, r *room) {
		for _, o := range r.users[who] {
			if r.voiceRule() != nil {
				r.reviewVoice(c, o)
			}
		}
	})
}
