package state

import (
	"slices"
	"strings"
	"time"

	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/internal/jid"
)

// Room is what the log keeps of a room.
type Room struct {
	JID          jid.JID
	Config       *Config
	Subject      Subject
	Avatar       []byte // a canonical vCard; nil: none
	Created      time.Time
	Owners       int
	Affiliations int
	Revision     uint64    // log index of the last change
	Federated    bool      // federated users have the access of local users
	Invited      []string  // bare JIDs of invited federated users
	Kicks        []*Kick   // oldest first
	Disclosed    time.Time // when it last became non-anonymous; zero: it never did
	Pins         []string  // archive IDs of the pinned messages, oldest pin first
	Awaited      []string  // occupant IDs of a group chat's members who were invited and have not joined since

	OwningGroup *OwningGroup // nil for an ordinary room
}

// Get returns a room; false if the log has nothing of it.
func Get(r fsm.Reader, room jid.JID) (Room, bool) {
	row, ok := Rooms.Get(r, room.Bare().String())
	if !ok {
		return Room{}, false
	}
	return decode(room.Bare(), row), true
}

func decode(room jid.JID, row *roomspb.RoomRow) Room {
	out := Room{JID: room, Config: row.Config, Avatar: row.Avatar, Created: time.Unix(0, row.Created).UTC(),
		Owners: int(row.Owners), Affiliations: int(row.Affiliations), Revision: row.Revision, Federated: row.Federated, Invited: row.Invited, Kicks: row.Kicks, Pins: row.Pins,
		Awaited: row.Awaited, OwningGroup: row.OwningGroup}
	if row.Disclosed != 0 {
		out.Disclosed = time.Unix(0, row.Disclosed).UTC()
	}
	if s := row.Subject; s != nil {
		out.Subject = Subject{Text: s.Text, Nick: s.Nick, Time: time.Unix(0, s.Time).UTC()}
	}
	return out
}

// Scan calls fn for the rooms in order of address, from the first one after a given address on, until fn returns false.
func Scan(r fsm.Reader, after string, fn func(Room) bool) {
	for key, row := range Rooms.Range(r).After(after).All() {
		if !fn(decode(jid.MustParse(key), row)) {
			return
		}
	}
}

// Affiliated returns the rooms in which a user is a member, admin or owner by their own JID or a group, in order of JID.
func Affiliated(r fsm.Reader, who jid.JID) (all []Room) {
	names := Listing(r, who.Bare().String())
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if room, ok := Get(r, jid.MustParse(name)); ok && PersonOf(r, room.JID, who).Affiliation >= Member {
			all = append(all, room)
		}
	}
	return all
}

// Persistent returns how many persistent rooms there are.
func Persistent(r fsm.Reader) int { return int(counts.Value(r, persistentCount).Count) }

// PersonOf returns what a user is to a room: by their own JID, or else by their domain, or else by a group.
func PersonOf(r fsm.Reader, room, who jid.JID) Person {
	return PersonWith(r, room, who, func() []string { return GroupsOf(r, room) })
}

// PersonWith is PersonOf for a caller that caches GroupsOf.
func PersonWith(r fsm.Reader, room, who jid.JID, groupIDs func() []string) Person {
	for _, name := range []string{who.Bare().String(), who.Domain} {
		if a, ok := Affiliations.Get(r, AffiliationKey{room.Bare().String(), name}); ok {
			return person(a)
		}
	}
	if inGroup(r, groupIDs(), who) {
		return Person{JID: ByGroup, Affiliation: Member}
	}
	return Person{JID: who.Bare().String(), Affiliation: None}
}

func person(a *roomspb.Affiliation) Person {
	return Person{JID: a.Jid, Affiliation: Affiliation(a.Affiliation), Nick: a.Nick, Reason: a.Reason}
}

// People returns everybody who is something to a room, in order of address.
func People(r fsm.Reader, room jid.JID) []Person { return people(r, room.Bare().String()) }

func people(r fsm.Reader, room string) (all []Person) {
	for a := range Affiliations.Values(r, room) {
		all = append(all, person(a))
	}
	return all
}

// MarkedNick returns the nickname in the mark that a session carries for a room; "" if it is none.
func MarkedNick(mark string) string {
	if parts := strings.SplitN(mark, " ", 4); len(parts) == 4 { // what the client has, role, owner, nickname
		return parts[3]
	}
	return ""
}

// Holder returns for whom a nickname is reserved in a room; false if it is free.
func Holder(r fsm.Reader, room jid.JID, nick string) (who string, ok bool) {
	return nicks.Get(r, nickKey{room.Bare().String(), nick})
}

// EachReserved calls fn for the reserved nicknames of a room, with the bare JID of the holder.
func EachReserved(r fsm.Reader, room jid.JID, fn func(nick, holder string)) {
	for key, holder := range nicks.All(r, room.Bare().String()) {
		fn(key.Nick, holder)
	}
}

// FormerAffiliation returns the affiliation before a change of the table Affiliations.
func FormerAffiliation(c fsm.Change) Affiliation {
	if a, ok := Affiliations.Before(c); ok {
		return Affiliation(a.Affiliation)
	}
	return None
}

// ChangedPerson returns a JID's affiliation after a change of the table Affiliations.
func ChangedPerson(c fsm.Change) Person {
	if a, ok := Affiliations.After(c); ok {
		return person(a)
	}
	return Person{JID: Affiliations.KeyOf(c).JID, Affiliation: None}
}

// Ownership reports whether a persistent room exists, and whether a user is one of its owners. Both are bare JIDs.
func Ownership(r fsm.Reader, room, user string) (exists, owner bool) {
	exists = Rooms.Value(r, room).Config.GetPersistent()
	return exists, exists && Affiliation(Affiliations.Value(r, AffiliationKey{room, user}).Affiliation) == Owner
}
