// Package state has the log entries by which users follow user groups. The rows are those of the groups module.
//
// Callers: the following feature proposes. Invariant: a user cannot exceed roster.max_contacts by following a group.
package state

import (
	"slices"
	"strconv"

	"muster/feature/contacts/following/state/followingpb"
	roster "muster/feature/contacts/roster/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Module returns the module of following.
func Module() fsm.Module {
	return fsm.Module{
		Name:     "feature/contacts/following/state",
		Handlers: map[log.Kind]fsm.Handler{log.GroupFollow: fsm.Handle(follow), log.GroupFollowAccess: fsm.Handle(setAccess)},
	}
}

// FollowEntry makes a user follow a group. access applies if it has no follower yet. Faults: NotFound, TooLarge.
func FollowEntry(who jid.JID, id string, access groups.Access) *log.Entry {
	return log.New(log.GroupFollow, &followingpb.Follow{User: who.Bare().String(), Group: id, Access: uint32(access)})
}

// UnfollowEntry ends that.
func UnfollowEntry(who jid.JID, id string) *log.Entry {
	return log.New(log.GroupFollow, &followingpb.Follow{User: who.Bare().String(), Group: id, Stop: true})
}

// AccessEntry changes what the followers of a group get.
func AccessEntry(id string, access groups.Access) *log.Entry {
	return log.New(log.GroupFollowAccess, &followingpb.Access{Group: id, Access: uint32(access)})
}

var (
	errMissing   = fault.Declare("follow.missing", fault.NotFound, "the user or the group no longer exists")
	errOversized = fault.Declare("follow.oversized", fault.TooLarge, "this group has more than %s members, so it cannot be added to your contacts; search for its members instead")
	errTooMany   = fault.Declare("follow.too-many", fault.TooLarge, "you have reached the limit of %s added groups; remove one first")
	errFull      = fault.Declare("follow.roster-full", fault.TooLarge, "with this group you would exceed the limit of %s contacts (roster.max_contacts); remove contacts first")
)

func follow(tx *fsm.Tx, body *followingpb.Follow) error {
	if _, exists := groups.Get(tx, body.Group); !exists || !user.Exists(tx, body.User) {
		return errMissing.New(body.User)
	}
	if body.Stop {
		groups.Unfollow(tx, body.User, body.Group)
		return nil
	}

	before := groups.FollowedBy(tx, body.User)
	if slices.ContainsFunc(before, func(v groups.View) bool { return v.ID == body.Group }) {
		return nil
	}
	shown := slices.DeleteFunc(before, func(v groups.View) bool { return v.Access == groups.NoAccess })
	if len(shown) >= groups.MaxRosterGroups {
		return errTooMany.New(body.User, strconv.Itoa(groups.MaxRosterGroups))
	}
	if groups.TooLargeToFollow(tx, body.Group) {
		return errOversized.New(body.User, strconv.Itoa(groups.MaxFollowedMembers))
	}

	groups.Follow(tx, body.User, body.Group, accessOf(body.Access))
	limit := int(roster.MaxContacts.Get(tx, 0))
	if limit > 0 && roster.CountWithFollowed(tx, jid.MustParse(body.User)) > limit {
		return errFull.New(body.User, strconv.Itoa(limit))
	}
	return nil
}

func setAccess(tx *fsm.Tx, body *followingpb.Access) error {
	groups.SetAccess(tx, body.Group, accessOf(body.Access))
	return nil
}

// accessOf takes an unknown value for no access.
func accessOf(value uint32) groups.Access {
	if value > uint32(groups.NamesAndPresence) {
		return groups.NoAccess
	}
	return groups.Access(value)
}
