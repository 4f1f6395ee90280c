package move

import (
	"slices"

	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router/stanza"
	"muster/router/userdata"
)

// This cluster revokes the rights of an account that a peer's restore has lost when the JID is reused. That peer has no
// record of the account and cannot, so a move to it treats the account as deleted.

// lostBy reports whether a JID belongs to an account that a peer once had and no longer lists.
func (f *Feature) lostBy(peerID, text string) bool {
	who, err := jid.Parse(text)
	return err == nil && user.FormerPeer(f.r.State(), who.Bare().String()) == peerID
}

// outwardJID maps the JIDs in the values that move to a peer.
func (f *Feature) outwardJID(peerID string) userdata.MapJID {
	return func(text string) string {
		if f.lostBy(peerID, text) {
			return ""
		}
		return f.aliases.MapJID(text, true)
	}
}

// outwardProfile rewrites the XML that moves to a peer.
func (f *Feature) outwardProfile(peerID string) func(*stanza.Element) {
	return func(profile *stanza.Element) {
		for _, pubsub := range profile.All(stanza.NSPubSubOwner, "pubsub") {
			f.dropLost(peerID, pubsub.All(stanza.NSPubSubOwner, "affiliations"), "jid")
		}
		for _, pubsub := range profile.All(stanza.NSPubSub, "pubsub") {
			f.dropLost(peerID, pubsub.All(stanza.NSPubSub, "items"), "publisher")
		}

		f.mapProfile(true)(profile)
	}
}

// dropLost removes the children of the lists whose attribute names a lost account.
func (f *Feature) dropLost(peerID string, lists []*stanza.Element, attr string) {
	for _, list := range lists {
		list.Children = slices.DeleteFunc(list.Children, func(child stanza.Node) bool {
			return child.Elem != nil && f.lostBy(peerID, child.Elem.Attr(attr))
		})
	}
}
