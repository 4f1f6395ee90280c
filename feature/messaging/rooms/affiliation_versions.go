package rooms

import (
	"crypto/sha256"
	"encoding/base64"

	"muster/feature/messaging/rooms/state"
	"muster/router"
	"muster/router/stanza"
)

// Clients that keep the lists of who is what in a room are told when these have
// changed, and only then get them again (XEP-0463). A version is a hash of the
// lists, so that it is the same at every home of the room. Only the present one is
// known: who has another gets everything.

const nsVersions = "urn:xmpp:muc:affiliations:1"

// version returns that of the lists as they are.
func (r *room) version(c *router.Ctx) string {
	if r.listed == "" {
		h := sha256.New()
		for _, p := range r.people(c) {
			_, _ = h.Write([]byte(p.JID + "\x00" + p.Affiliation.String() + "\x00")) // never fails
		}
		r.listed = base64.RawURLEncoding.EncodeToString(h.Sum(nil)[:9])
	}
	return r.listed
}

// asksForLists returns the version that a client has which enters; false if it did not ask.
func asksForLists(p *stanza.Packet) (since string, ok bool) {
	x, _ := p.Child(stanza.NSMUC, "x")
	m := p.Element(x).Find(nsVersions, "mav")
	return m.Attr("since"), m != nil
}

func versionElement(since, until string) []byte {
	return stanza.NewBuilder(stanza.NSMUCUser).Leaf("mav", nsVersions, "since", since, "until", until).Bytes()
}

// sendLists gives a client that enters the lists, unless it has them.
func (r *room) sendLists(c *router.Ctx, s *seat, since string) {
	s.lists = true
	if since == r.version(c) {
		return
	}
	if !r.mayRead(s.who, state.Member) {
		refusal := stanza.NewError(stanza.Forbidden, "you may not read the affiliation lists of this room")
		refusal.By = r.jid
		asked := stanza.WithInner(stanza.KindMessage, "", "", s.jid, r.jid, nil)
		r.send(c, s, asked.ErrorReply(refusal))
		return
	}
	b := stanza.NewBuilder("").Open("x", stanza.NSMUCUser).Raw(versionElement("", r.version(c)))
	for _, p := range r.people(c) {
		if r.mayRead(s.who, p.Affiliation) && !r.hidesMember(c, p.JID, s.jid) {
			b.Leaf("item", "", "jid", p.JID, "affiliation", p.Affiliation.String())
		}
	}
	r.send(c, s, r.ofTheMoment(b))
}

// ofTheMoment is a message that nobody is to keep: it would come after what follows it, or to clients that were not there.
func (r *room) ofTheMoment(b *stanza.Builder) *stanza.Packet {
	inner := append(b.Bytes(), stanza.NewBuilder("").Leaf("no-store", stanza.NSHints).Bytes()...)
	return stanza.WithInner(stanza.KindMessage, "", "", r.jid, r.jid, inner)
}

// mayRead reports whether an occupant may read who has an affiliation (XEP-0045 section 9.5): clients need to know for whom to encrypt.
func (r *room) mayRead(o *occupant, is state.Affiliation) bool {
	return o.is >= state.Admin || is >= state.Member && !r.config.Anonymous && r.config.MemberList&o.role.bit() == 0
}

// listsChanged tells those who keep the lists that somebody became something else.
func (r *room) listsChanged(c *router.Ctx, p state.Person) {
	since := r.listed
	r.listed = ""
	if since == "" || since == r.version(c) {
		return // nobody keeps them, or this was told
	}
	b := stanza.NewBuilder("").Open("x", stanza.NSMUCUser).Raw(versionElement(since, r.version(c)))
	b.Leaf("item", "", "jid", p.JID, "affiliation", p.Affiliation.String(), "role", NoRole.String())
	out := r.ofTheMoment(b)
	var to []*seat
	for _, o := range r.occupants {
		for _, s := range o.seats {
			if s.lists && r.mayRead(o, max(p.Affiliation, state.Member)) && !r.hidesMember(c, p.JID, s.jid) {
				to = append(to, s)
			}
		}
	}
	r.spread(c, to, out)
}
