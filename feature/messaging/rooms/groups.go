package rooms

import (
	"context"
	"slices"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/router"
)

const (
	maxListedFromGroups = 2000 // in the member list that a client gets, which is one stanza
	maxAnnounced        = 20   // group changes of one log record that are announced one by one
)

const textMemberByGroup = "this user is a member through a user group: remove the user from that group, or ban the user"

var (
	textGroupAdded      = phrase.New("room.group-added", "The members of %s are members of the room.")
	textGroupAddedOpen  = phrase.New("room.group-added-open", "The members of %s are members of the room. It is not members-only, so other users can join and read it too.")
	textGroupAddedTight = phrase.New("room.group-added-tight", "The members of %s are members of the room, but its own limit of %d occupants is too low for them. Remove it with muster room configure --max-occupants 0.")
	textOwningGroup     = phrase.New("room.owning-group", "the room belongs to this group; to close the room, remove the group from rooms.for_groups")
	textGroupRemoved    = phrase.New("room.group-removed", "The group %s is removed from the room.")
)

func (f *Feature) opAddGroup(ctx context.Context, q *roomsapi.RoomGroup) (*roomsapi.GroupResult, error) {
	room, err := f.FindRoom("room.add-group", q.Room)
	if err != nil {
		return nil, err
	}
	g, err := f.MemberGroup(q.Group)
	if err != nil {
		return nil, err
	}
	text := textGroupAddedOpen
	if room.Config.MembersOnly {
		text = textGroupAdded
	}
	said := text.Text(g.Name)
	if own := int(room.Config.MaxOccupants); own > 0 && own < g.Members && own < int(f.r.Live().Int(maxOccupants)) {
		said = textGroupAddedTight.Text(g.Name, own)
	}
	return &roomsapi.GroupResult{Text: said}, f.Change(ctx, state.Change{Room: room.JID, AddGroup: g.ID})
}

func (f *Feature) opRemoveGroup(ctx context.Context, q *roomsapi.RoomGroup) (*roomsapi.GroupResult, error) {
	room, err := f.FindRoom("room.remove-group", q.Room)
	if err != nil {
		return nil, err
	}
	ids := state.GroupsOf(f.r.State(), room.JID)
	found := slices.DeleteFunc(groups.Named(f.r.State(), q.Group), func(g groups.Group) bool { return !slices.Contains(ids, g.ID) })
	if slices.Contains(ids, q.Group) && len(found) == 0 {
		found = []groups.Group{{ID: q.Group, Name: q.Group}}
	} else if len(found) == 0 {
		return nil, fault.New(fault.NotFound, "room.remove-group", q.Group, "the room has no group "+q.Group+"; see muster room show")
	}
	g, err := groups.One(q.Group, found)
	if err != nil {
		return nil, err
	}
	if g.ID == room.OwningGroup.GetId() {
		return nil, fault.New(fault.NotAllowed, "room.remove-group", g.Name, textOwningGroup.Text())
	}
	return &roomsapi.GroupResult{Text: textGroupRemoved.Text(g.Name)}, f.Change(ctx, state.Change{Room: room.JID, RemoveGroup: g.ID})
}

// roomGroupsChanged follows the log: a room has gained or lost a group.
func (f *Feature) roomGroupsChanged(ch fsm.Change) {
	f.inActive(state.MemberGroups.KeyOf(ch).Room, func(c *router.Ctx, r *room) { r.reviewMembers(c) })
}

// groupMemberChanged follows the log: a user has joined or left a group.
func (f *Feature) groupMemberChanged(ch fsm.Change) {
	id, name, changesRights := groups.DecodeMember(ch)
	if !changesRights {
		return
	}
	if f.groupChanges.index != ch.Index {
		f.groupChanges = groupChanges{ch.Index, map[string][]string{}, map[string]int{}}
	}
	batch := &f.groupChanges
	if _, known := batch.rooms[id]; !known {
		batch.rooms[id] = state.WithGroup(f.r.State(), id)
	}
	for _, where := range batch.rooms[id] {
		if batch.count[where]++; batch.count[where] <= maxAnnounced {
			f.inActive(where, func(c *router.Ctx, r *room) { r.groupMemberChanged(c, jid.MustParse(name)) })
		} else if batch.count[where] == maxAnnounced+1 { // the state has the whole record
			f.inActive(where, func(c *router.Ctx, r *room) { r.reviewMembers(c) })
		}
	}
}

// groupChanges counts the membership changes of one log record. Only the goroutine of the change feed uses it.
type groupChanges struct {
	index uint64
	rooms map[string][]string // by group ID
	count map[string]int      // by room
}

// inActive runs fn in a room if it is active on this node and still has its row.
func (f *Feature) inActive(name string, fn func(c *router.Ctx, r *room)) {
	f.r.Active(jid.MustParse(name), func(c *router.Ctx) {
		f.in(c, func(c *router.Ctx, r *room) {
			if state.Rooms.Has(c.State(), name) {
				fn(c, r)
			}
		})
	})
}

func (r *room) groupMemberChanged(c *router.Ctx, who jid.JID) {
	p, was := state.PersonOf(c.State(), r.jid, who), state.Member
	if p.JID == state.ByGroup {
		was = state.None
	} else if p.Affiliation != state.None {
		return // the user's own affiliation, or the domain's, takes precedence
	}
	r.personChanged(c, state.Person{JID: who.String(), Affiliation: p.Affiliation}, was)
}

// reviewMembers applies a change of many memberships to the occupants, and resends the lists that clients keep.
func (r *room) reviewMembers(c *router.Ctx) {
	for _, o := range slices.Clone(r.occupants) {
		if o.is <= state.Member && r.nicks[o.nick] == o {
			r.review(c, o, "")
		}
	}
	since := r.listed
	r.listed = ""
	for _, s := range r.everybody() {
		if s.lists && since != "" && r.mayRead(s.who, state.Member) {
			r.sendLists(c, s, since)
		}
	}
}
