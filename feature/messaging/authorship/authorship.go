// Package authorship keeps the next holder of a JID from amending the messages of its predecessors.
//
// The messages of an account with a reused JID carry a tag in <occupant-id/> (XEP-0421). It stays with them through
// renames, moves and exports, and package revision and the web chat treat it as part of the author. Other clients and
// servers know only the JID, so a correction or retraction also needs proof that the account has sent its target.
//
// Callers: the archive feature for local senders, package remote for messages from and to peer clusters, and renames.
//
// Invariants: clients cannot choose a tag; tags reach only local and peer users, so they cannot identify an occupant of
// an anonymous MUC room; a refused correction is bounced or delivered as a new message.
//
// Scenario tests are in cmd/internal/scenarios/authorship_test.go.
package authorship

import (
	"muster/feature/messaging/revision"
	peers "muster/feature/peering/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Setup registers the checks for the messages of local users.
func Setup(reg *router.Registry) {
	reg.FilterOut(filterOut)
	reg.RewriteMessage(func(c *router.Ctx, p *stanza.Packet) *stanza.Packet {
		return revision.WithOccupantID(p, senderOf(c).nextTag)
	})
	reg.FilterIn(noteReflection)
}

func filterOut(c *router.Ctx, p *stanza.Packet) *stanza.Error {
	if p.Kind != stanza.KindMessage {
		return nil
	}
	s := senderOf(c)
	tag, ok := s.check(c, p)
	if s.nextTag = tag; !ok {
		return stanza.NewError(stanza.Forbidden, "another account had this JID before, so only recent messages and reactions of this account can be changed; send a new message instead")
	}
	return nil
}

// FromPeer tags and checks a stanza from a peer cluster's user, in that user's actor. The peer may run an earlier release,
// or not know the predecessor. An amendment without proof becomes a new message. Other stanzas are returned unchanged.
func FromPeer(c *router.Ctx, p *stanza.Packet) *stanza.Packet {
	if p.Kind != stanza.KindMessage {
		return p
	}
	s := senderOf(c)
	if s.tag == "" {
		return p
	}
	if len(peers.Homes(c.State(), s.name)) == 0 || revision.OccupantID(p) != "" && tagsMessages(c.State(), s.name) {
		return p
	}
	tag, ok := s.check(c, p)
	if !ok {
		p = revision.AsOriginal(p)
		tag, _ = s.check(c, p)
	}
	return revision.WithOccupantID(p, tag)
}

// check returns the tag for a message, and false if the message amends one that may be a predecessor's.
func (s *sender) check(c *router.Ctx, p *stanza.Packet) (tag string, ok bool) {
	targets, to := revision.Targets(p), p.To.Bare()
	if to.IsZero() {
		to = c.User()
	}
	if s.tag == "" && (len(targets) == 0 || to == c.User()) || p.IsError() {
		return "", true
	}
	v := conversation{sender: s, control: c.State(), messages: c.Messages(), with: to.String(), local: c.Router().IsUser(to)}
	if v.local || len(peers.Homes(v.control, v.with)) > 0 {
		tag = s.tag
	} else if checksAuthors(c, to) {
		return "", true
	}
	switch {
	case s.tag == "":
		return v.proveUnrecorded(targets)
	case len(targets) > 1 || v.replacesReaction(revision.ReactionTarget(p)):
		return "", false
	case len(targets) == 1:
		if tag, ok = v.prove(targets[0], tag); !ok || tag != s.tag && v.local {
			return tag, ok // its ID is no proof under the present tag
		}
	}
	s.remember(v.with, revision.IDs(p)...)
	return tag, true
}

// checksAuthors reports whether a JID that is no user's needs no check: MUC rooms give each account its own occupant ID,
// unless they run an earlier release, and each copy of a multicast message is checked.
func checksAuthors(c *router.Ctx, to jid.JID) bool {
	if !c.Router().IsPeerService(to) {
		return !c.Router().IsRemote(to)
	}
	for _, peer := range peers.Peers(c.State()) {
		if !peers.ReportsIdentities(c.State(), peers.ID(peer)) {
			return false
		}
	}
	return true
}

// noteReflection remembers the stanza ID that a remote MUC room gives to the user's message. Retractions refer to it.
func noteReflection(c *router.Ctx, p *stanza.Packet) (pass router.Verdict) {
	if p.Type != stanza.TypeGroupchat {
		return pass
	}
	s := senderOf(c)
	if len(s.recent) == 0 || p.Has(stanza.NSDelay, "delay") {
		return pass
	}
	room := p.From.Bare().String()
	for _, ch := range p.Children {
		if ch.Space == stanza.NSStanzaID && ch.Local == "stanza-id" && s.remembers(room, p.ID) {
			if el := p.Element(ch); el.Attr("by") == room {
				s.remember(room, el.Attr("id"))
			}
		}
	}
	return pass
}
