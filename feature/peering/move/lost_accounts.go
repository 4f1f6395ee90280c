package move

import (
	"context"
	"slices"

	"muster/feature/peering/move/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/stanza"
)

// This cluster revokes the rights of an account that a peer's restore has lost when the JID is reused. That peer has no
// record of the account and cannot, so a move to it treats the account as deleted.

// outward maps a user's data for one attempt to copy it to a peer.
type outward struct {
	f       *Feature
	move    *state.Move
	cursor  uint64 // how far this cluster had applied the peer's renames when the attempt began
	dropped bool
}

func (f *Feature) outward(m *state.Move) *outward {
	return &outward{f: f, move: m, cursor: user.RenameCursor(f.r.State(), m.Peer)}
}

// drops reports whether a JID belongs to an account that the peer once had and no longer lists.
func (o *outward) drops(text string) bool {
	who, err := jid.Parse(text)
	lost := err == nil && user.FormerPeer(o.f.r.State(), who.Bare().String()) == o.move.Peer

	o.dropped = o.dropped || lost
	return lost
}

// confirm fails if a dropped account may only have been renamed. The next attempt then copies its new JID.
func (o *outward) confirm(ctx context.Context) error {
	if !o.dropped {
		return nil
	}

	_, err := o.f.call(ctx, o.move.Peer, methodCompare, rosterPairs{Position: o.cursor})
	if err == nil {
		return nil
	}
	return &fault.Error{Code: fault.Unavailable, Op: "move.copy", Subject: o.move.User, Err: err,
		Text: "the move continues once " + o.move.PeerName + " has delivered its renames and deletions of users; check muster status peer there"}
}

// mapJID maps the JIDs in the declared values.
func (o *outward) mapJID(text string) string {
	if o.drops(text) {
		return ""
	}
	return o.f.aliases.MapJID(text, true)
}

// mapProfile rewrites the XML.
func (o *outward) mapProfile(profile *stanza.Element) {
	for _, pubsub := range profile.All(stanza.NSPubSubOwner, "pubsub") {
		o.dropLost(pubsub.All(stanza.NSPubSubOwner, "affiliations"), "jid")
	}
	for _, pubsub := range profile.All(stanza.NSPubSub, "pubsub") {
		o.dropLost(pubsub.All(stanza.NSPubSub, "items"), "publisher")
	}

	o.f.mapProfile(true)(profile)
}

// dropLost removes the children of the lists whose attribute names a lost account.
func (o *outward) dropLost(lists []*stanza.Element, attr string) {
	for _, list := range lists {
		list.Children = slices.DeleteFunc(list.Children, func(child stanza.Node) bool {
			return child.Elem != nil && o.drops(child.Elem.Attr(attr))
		})
	}
}
