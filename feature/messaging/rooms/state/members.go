package state

import (
	"slices"

	groups "muster/feature/identity/groups/state"
	duties "muster/feature/messaging/duties/state"
	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/internal/jid"
)

var inviters = newUserLinks[AffiliationKey]("rooms.inviters") // → the user whose client granted the membership

// affiliateBy is affiliate at the request of a user's client. by is empty for an administrative operation.
func affiliateBy(tx *fsm.Tx, room string, row *roomspb.RoomRow, a *roomspb.Affiliation, by string) error {
	key := AffiliationKey{room, a.Jid}
	old := Affiliations.Value(tx, key)
	inviter, invited := inviters.users.Get(tx, key)
	if Affiliation(old.Affiliation) < Member {
		inviter, invited = by, by != "" && by != a.Jid && tx.Version() >= GroupChatsSince
	}
	if err := affiliate(tx, room, row, a); err != nil {
		return err
	}
	if invited && Affiliation(a.Affiliation) >= Member {
		inviters.put(tx, key, inviter)
	}
	return nil
}

// MembershipWith reports whether a user is a member, admin or owner by their own JID or through a group, and not only
// through their domain. p is the user's Person, and groupIDs returns GroupsOf. inviter is the user whose client granted
// it; "" if an administrator or a group did.
func MembershipWith(r fsm.Reader, room, who jid.JID, p Person, groupIDs func() []string) (member bool, inviter string) {
	switch {
	case p.Affiliation < Member:
		return false, ""
	case p.JID == ByGroup || inGroup(r, groupIDs(), who):
		return true, ""
	}
	inviter = inviters.users.Value(r, AffiliationKey{room.Bare().String(), who.Bare().String()})
	return p.JID == who.Bare().String(), inviter
}

// ScanListing is ScanOrdinary for only the rooms that list a user's own JID.
func ScanListing(r fsm.Reader, name, after string, fn func(Room) bool) {
	for _, key := range roomsOf(r, name) {
		room, exists := Get(r, jid.MustParse(key))
		if exists && key > after && !duties.IsConversation(room.JID) && !fn(room) {
			return
		}
	}
}

// Candidates returns every JID or domain that a room or one of its groups lists. It may contain duplicates.
func Candidates(r fsm.Reader, room jid.JID) (all []string) {
	for key := range Affiliations.Keys(r, room.Bare().String()) {
		all = append(all, key.JID)
	}
	for _, id := range GroupsOf(r, room) {
		all = append(all, groups.JIDs(r, id)...)
	}
	return all
}

// Listing returns the rooms that list a user or one of the user's groups. It may contain duplicates.
func Listing(r fsm.Reader, name string) []string {
	all := roomsOf(r, name)
	for _, id := range groups.Of(r, name) {
		all = append(all, WithGroup(r, id)...)
	}
	return all
}

// Guarded returns the rooms that ethical walls close to everyone whom they separate from a user: see StandsForWalls.
func Guarded(r fsm.Reader, name string) []string {
	who := jid.MustParse(name)
	return slices.DeleteFunc(roomsOf(r, name), func(room string) bool {
		where := jid.MustParse(room)
		return !StandsForWalls(where, PersonOf(r, where, who))
	})
}

// ChangesAccess reports whether a change of the table Rooms creates or destroys a room, or changes whether it is
// persistent or members-only.
func ChangesAccess(c fsm.Change) bool {
	if c.Before == nil || c.After == nil {
		return true
	}
	before, _ := Rooms.Before(c)
	after, _ := Rooms.After(c)
	return before.Config.GetPersistent() != after.Config.GetPersistent() || before.Config.GetMembersOnly() != after.Config.GetMembersOnly()
}
