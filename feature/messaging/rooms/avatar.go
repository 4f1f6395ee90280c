package rooms

import (
	"slices"

	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Avatars knows the avatars of local users (XEP-0398).
type Avatars interface {
	// Complete adds the hash of the user's avatar to available presence.
	Complete(r fsm.Reader, user jid.JID, p *stanza.Packet) *stanza.Packet
	// OnChange registers fn to run on every node when a user's avatar changes.
	OnChange(fn func(user jid.JID))
}

// UseAvatars adds avatar hashes to occupant presence. Call it before Setup.
func (f *Feature) UseAvatars(avatars Avatars) {
	f.avatars = avatars
	avatars.OnChange(f.avatarChanged)
}

// withAvatar adds an occupant's avatar hash to their available presence.
func (r *room) withAvatar(o *occupant, p *stanza.Packet) *stanza.Packet {
	if r.f.avatars == nil || p.Type != "" {
		return p
	}
	p = r.f.avatars.Complete(r.f.r.State(), o.user, p)
	if o.avatarChanged && !p.Has(stanza.NSVCardUpdate, "x") { // it was removed; without the element, clients keep the old one
		return p.With(stanza.NewBuilder("").Open("x", stanza.NSVCardUpdate).Leaf("photo", "").Bytes())
	}
	return p
}

// avatarChanged broadcasts a user's presence in this node's rooms.
func (f *Feature) avatarChanged(user jid.JID) {
	f.mu.Lock()
	rooms := slices.Clone(f.joined[user])
	f.mu.Unlock()
	for i, where := range rooms {
		if slices.Index(rooms, where) < i {
			continue // a second nickname
		}
		f.r.Active(where, func(c *router.Ctx) {
			f.in(c, func(c *router.Ctx, r *room) {
				for _, o := range r.users[user] {
					for _, s := range o.seats {
						s.status = withoutHash(s.status)
					}
					o.avatarChanged = true
					r.statusChanged(c, o)
				}
			})
		})
	}
}

// withoutHash removes the avatar hash that a client put into its presence.
func withoutHash(inner []byte) []byte {
	p := stanza.WithInner(stanza.KindPresence, "", "", jid.JID{}, jid.JID{}, inner)
	return p.Without(func(ch *stanza.Child) bool {
		return ch.Space == stanza.NSVCardUpdate && p.Element(*ch).Find(stanza.NSVCardUpdate, "photo").Text() != ""
	}).Inner
}
