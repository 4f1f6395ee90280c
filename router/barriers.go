package router

import (
	"time"

	"muster/internal/jid"
)

// Barrier is something that stands between an asker and a subject, or a set of such things.
type Barrier uint16

// NoBarrier is the empty set.
const NoBarrier Barrier = 0

// The barriers. If several stand, Between returns the first.
const (
	Wall         Barrier = 1 << iota // an ethical wall separates the two
	Inactive                         // the subject's account is disabled, locked or expired
	NoPerson                         // the subject is a bot, a duty or a local JID without an account
	Unlisted                         // search.who excludes the asker, or the subject is a user of another IM domain
	Unsubscribed                     // the subject has no presence right, or has not approved the asker
	Blocklist                        // the subject has blocked the asker
	PrivacyList                      // the subject's privacy list denies messages from the asker
	Concealed                        // the subject's default privacy list withholds presence, also while offline
	Invisible                        // the subject's sessions withhold presence
	Ignored                          // the asker's own blocklist or privacy list denies messages from the subject
)

// Purpose is what an asker wants of a subject. Its value is the set of barriers that apply.
type Purpose Barrier

// The purposes. Each comment gives the reason for the barriers that do not apply.
const (
	// Find lists the subject in a search result or a user group. No list of users depends on the subject's blocklist or
	// privacy lists: a gap would reveal them.
	Find = Purpose(Wall | Inactive | Unlisted)
	// Name resolves a name that the asker already knows, which is no search.
	Name = Purpose(Wall | Inactive)
	// Pick counts the subject among those whom a mention, a request or a handover is for. The asker sees that list.
	Pick = Purpose(Wall | Inactive | NoPerson)
	// ShareRoom shows the subject as a member or author of a MUC room. A disabled member's messages keep their name, and
	// a block hides no occupant (XEP-0191 applies to the room's JID).
	ShareRoom = Purpose(Wall)

	// Contact has the server write to the subject on the asker's behalf.
	Contact = Purpose(Wall | Inactive | NoPerson | Blocklist | PrivacyList)
	// Introduce has the server bring the two together unasked, as in a group chat's title or invitation.
	Introduce = Contact | Purpose(Ignored)
	// Route passes on a stanza, call, stream or subscription. The stanza filters apply the lists of each end, with rules
	// that the actor has cached, and answer as if the user were offline. Only a wall is refused openly.
	Route = Purpose(Wall)

	// SeePresence reveals the subject's presence or activity. On refusal show the subject as offline: an error would
	// reveal invisibility. An inactive account has no presence.
	SeePresence = Purpose(Wall | Unsubscribed | Blocklist | Invisible)
	// SeeAbsence reveals what is shown while the subject is offline. Invisibility must look the same, so it does not apply.
	SeeAbsence = Purpose(Wall | Unsubscribed | Blocklist | Concealed)
	// SeeHolder names the subject as the holder of a duty. That needs no subscription. As for SeeAbsence, an invisible
	// holder is named like an offline one.
	SeeHolder = Purpose(Wall | Blocklist | Concealed)
)

// Barriers returns the first barrier of a set, other than Wall, that stands between an asker and a subject.
type Barriers func(r *Router, asker, subject jid.JID, among Barrier) Barrier

// UseBarriers installs the only implementation, feature/contacts/blocking/reach. Call it in a feature's Setup.
func (r *Router) UseBarriers(b Barriers) { r.barriers = b }

// Between returns what keeps an asker from a subject for a purpose. For Route and ShareRoom it reads no state.
func (r *Router) Between(asker jid.JID, p Purpose, subject jid.JID) Barrier {
	if w := r.Walls(); w != nil && w.Separates(asker, subject) {
		return Wall
	}

	others := Barrier(p) &^ Wall
	if others == NoBarrier || r.barriers == nil {
		return others // without an implementation, they all stand
	}
	return r.barriers(r, asker, subject, others)
}

// May reports whether nothing keeps an asker from a subject for a purpose.
func (r *Router) May(asker jid.JID, p Purpose, subject jid.JID) bool {
	return r.Between(asker, p, subject) == NoBarrier
}

// Author is the writer of a stored message or item.
type Author struct {
	JID     jid.JID // at the time of writing
	Account string  // the same account's present JID, or its alias if it is deleted
	Written time.Time
}

// MayRead is May with ShareRoom for stored content, which stays on the side of a wall on which it was written.
func (r *Router) MayRead(reader jid.JID, a Author) bool {
	w := r.Walls()
	return w == nil || !w.SeparatesAuthor(reader, a)
}
