package state

import (
	"slices"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
)

// The right to post in a room for announcements is a mark on a member's affiliation or on one of the room's groups.
// It therefore follows the account, and ends with the membership.

// Poster gives a user or a user group that right, and makes them members if necessary; or it ends the right.
type Poster = roomspb.Poster

var (
	errBannedPoster  = fault.Declare("room.banned-poster", fault.Conflict, "%s is banned from the room; lift the ban first")
	errTooManyGroups = fault.Declare("room.too-many-groups", fault.TooLarge, "a room is limited to 100 groups")
)

func setPosters(tx *fsm.Tx, row *roomspb.RoomRow, body *roomspb.Set) error {
	for _, p := range body.Posters {
		if p.Group != "" {
			setPosterGroup(tx, body.Room, p)
		} else if err := setPosterUser(tx, row, body, p); err != nil {
			return err
		}
	}

	if len(body.Posters) > 0 && len(GroupsOf(tx, jid.MustParse(body.Room))) > MaxGroups {
		return errTooManyGroups.New(body.Room)
	}
	return nil
}

func setPosterGroup(tx *fsm.Tx, room string, p *Poster) {
	key := MemberGroupKey{room, p.Group}
	row, listed := MemberGroups.Get(tx, key)
	switch {
	case p.Remove && row.use == onlyPostingGroup:
		removeGroup(tx, room, p.Group)
	case p.Remove && row.use == postingGroup:
		MemberGroups.Put(tx, key, groupRow{row.incarnation, readingGroup})
	case !p.Remove && !listed:
		addGroup(tx, room, p.Group)
		MemberGroups.Put(tx, key, groupRow{use: onlyPostingGroup})
	case !p.Remove && row.use == readingGroup:
		MemberGroups.Put(tx, key, groupRow{row.incarnation, postingGroup})
	}
}

func setPosterUser(tx *fsm.Tx, row *roomspb.RoomRow, body *roomspb.Set, p *Poster) error {
	key := AffiliationKey{body.Room, p.Jid}
	a, affiliated := Affiliations.Get(tx, key)
	switch {
	case p.Remove && !a.Poster:
		return nil
	case Affiliation(a.Affiliation) == Outcast:
		return errBannedPoster.New(body.Room, p.Jid)
	case !affiliated:
		a = &roomspb.Affiliation{Jid: p.Jid, Affiliation: uint32(Member)}
		if err := affiliateBy(tx, body.Room, row, a, body.By); err != nil {
			return err
		}
	}

	a.Poster = !p.Remove
	Affiliations.Put(tx, key, a)
	return nil
}

// PosterGroups returns the IDs of the groups whose members may post announcements in a room.
func PosterGroups(r fsm.Reader, room jid.JID) []string {
	return slices.DeleteFunc(GroupsOf(r, room), func(id string) bool {
		return MemberGroups.Value(r, MemberGroupKey{room.Bare().String(), id}).use == readingGroup
	})
}

// PosterUsers returns the bare JIDs that are named as posters in a room.
func PosterUsers(r fsm.Reader, room jid.JID) (all []string) {
	for a := range Affiliations.Values(r, room.Bare().String()) {
		if a.Poster {
			all = append(all, a.Jid)
		}
	}
	return all
}

// IsPoster reports whether a user is named as a poster in a room, personally or by a group.
func IsPoster(r fsm.Reader, room, who jid.JID) bool {
	name := who.Bare().String()
	a := Affiliations.Value(r, AffiliationKey{room.Bare().String(), name})
	return a.Poster || slices.ContainsFunc(PosterGroups(r, room), func(id string) bool { return groups.Grants(r, id, name) })
}
