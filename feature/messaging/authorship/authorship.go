// Package authorship tags the messages of accounts whose JID was reused at cluster version 6, without an eviction.
// Package revision and the web chat treat the tag, an <occupant-id/> (XEP-0421), as part of the author.
//
// Callers: the archive feature for local senders, and package remote for messages from and to peer clusters.
//
// Invariants: clients cannot choose a tag; tags reach only local and peer users, so they cannot identify an occupant of
// an anonymous MUC room.
package authorship

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"

	peers "muster/feature/identity/peers/state"
	archive "muster/feature/messaging/archive/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	"muster/fsm"
	"muster/router"
	"muster/router/stanza"
)

// FromUser replaces the occupant ID in a local user's message.
func FromUser(c *router.Ctx, p *stanza.Packet) *stanza.Packet {
	tag := tagOf(c)
	if tag != "" && (p.IsError() || !p.To.IsZero() && !c.Router().IsMeshUser(p.To.Bare())) {
		tag = ""
	}
	return revision.WithOccupantID(p, tag)
}

// FromPeer tags a message from a peer cluster's user, in that user's actor, unless the peer has done so.
func FromPeer(c *router.Ctx, p *stanza.Packet) *stanza.Packet {
	if p.Kind != stanza.KindMessage || p.IsError() || tagOf(c) == "" || !c.Router().IsUser(p.To.Bare()) {
		return p
	}
	homes := peers.Homes(c.State(), c.User().String())
	if len(homes) == 0 || revision.OccupantID(p) != "" && peers.ReportsIdentities(c.State(), homes[0]) {
		return p
	}
	return revision.WithOccupantID(p, tagOf(c))
}

// ToPeer gives a previous holder's queued message a tag that no account has. The peer would otherwise give it the present holder's.
func ToPeer(control, messages fsm.Reader, m *message.Message, p *stanza.Packet) *stanza.Packet {
	if archive.HolderChanged(control, m.From).IsZero() || !m.FromFormerAccount(control, messages) || revision.OccupantID(p) != "" {
		return p
	}
	return revision.WithOccupantID(p, "previous-holder")
}

// cachedTag is an actor's tag as of a control log index.
type cachedTag struct {
	index uint64
	tag   string
}

type tagKey struct{}

func tagOf(c *router.Ctx) string {
	cached, r := router.Value(c.Actor, tagKey{}, func() *cachedTag { return new(cachedTag) }), c.State()
	if index := r.Index(); index != cached.index {
		*cached = cachedTag{index: index}
		name := c.User().String()
		if since := archive.HolderChanged(r, name); !since.IsZero() {
			sum := sha256.Sum256(binary.BigEndian.AppendUint64(nil, archive.Author(peers.HolderIdentity(r, name), since)))
			cached.tag = base64.RawURLEncoding.EncodeToString(sum[:9])
		}
	}
	return cached.tag
}
