package membership

import (
	"slices"
	"sync"

	duties "muster/feature/messaging/duties/state"
	"muster/feature/messaging/membership/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
)

// pair is a room and a user, as bare JIDs.
type pair struct {
	Room string `json:"room"`
	User string `json:"user"`
}

// update is a record that has to change. Peer clusters exchange it as JSON, so its field names never change.
type update struct {
	pair
	state.Record
	Name      string `json:"name,omitempty"`
	Autojoin  bool   `json:"autojoin,omitempty"`
	Inviter   string `json:"inviter,omitempty"`
	Federated bool   `json:"federated,omitempty"` // the inviter is a federated user, so joining needs the user's consent

	peer string // ID of the user's cluster; "" for this one
}

// room is a room as one batch sees it.
type room struct {
	rooms.Room
	exists bool
	adds   bool // new members get a bookmark
	groups func() []string
	owners func() []jid.JID
}

func (f *Feature) loadRoom(where jid.JID) *room {
	stored, exists := rooms.Get(f.r.State(), where)
	stored.JID = where // also if it does not exist
	adds := bookmarkMembers.Get(f.r.State(), 0) || rooms.IsGroupChat(f.r.State(), where) || duties.IsConversation(where)
	groups := sync.OnceValue(func() []string { return rooms.GroupsOf(f.r.State(), where) })
	return &room{stored, exists, adds, groups, sync.OnceValue(func() (owners []jid.JID) {
		for _, p := range rooms.People(f.r.State(), where) {
			if rooms.StandsForWalls(where, p) {
				owners = append(owners, jid.MustParse(p.JID))
			}
		}
		return owners
	})}
}

// compare returns the updates of the pairs whose records are out of date.
func (f *Feature) compare(batch []pair) (updates []update) {
	loaded := map[string]*room{}
	for _, p := range batch {
		if !user.IsAccountJID(p.User) || user.IsStandIn(p.User) {
			continue // a domain, or a deleted user who may be restored
		}
		where := jid.MustParse(p.Room)
		if !f.rooms.Serves(where) {
			continue // a peer's room, or one whose domain may return to rooms.names
		}
		if loaded[p.Room] == nil {
			loaded[p.Room] = f.loadRoom(where)
		}
		if u, differs := f.comparePair(p, loaded[p.Room]); differs {
			updates = append(updates, u)
		}
	}
	return updates
}

func (f *Feature) comparePair(p pair, in *room) (u update, differs bool) {
	r, who := f.r.State(), jid.MustParse(p.User)
	have := state.Get(r, p.Room, p.User)
	u = update{pair: p, peer: f.routes.PeerID(who)}
	person := rooms.PersonWith(r, in.JID, who, in.groups)
	if in.exists && f.admits(in, who, person.Affiliation) {
		member, inviter := rooms.MembershipWith(r, in.JID, who, person, in.groups)
		switch bookmarked := (state.Record{Status: state.Member, Created: in.Created.UnixNano()}); {
		case member && in.Config.Persistent && (in.adds || have == bookmarked): // joining a temporary room would create it again
			u.Record = bookmarked
			u.Name, u.Autojoin, u.Inviter = in.Config.Name, in.Config.Password == "", inviter
			u.Federated = inviter != "" && f.rooms.IsFederated(jid.MustParse(inviter))
		case have.Status != state.Excluded:
			u.Record = state.Record{Status: state.Former, Created: have.Created}
		}
	}
	if u.Record == have {
		return u, false
	}
	return u, u.peer != "" || f.settled(p.User) || u.Status == state.Excluded && !user.Moving(r, p.User)
}

// admits reports whether a room's lasting rules let a user join. A password can be entered, and an ethical wall toward
// a mere occupant ends when that occupant leaves.
func (f *Feature) admits(in *room, who jid.JID, is rooms.Affiliation) bool {
	if is == rooms.Outcast || in.Config.MembersOnly && is < rooms.Member {
		return false
	}
	return is == rooms.Owner || !f.r.BehindWall(who) ||
		!slices.ContainsFunc(in.owners(), func(owner jid.JID) bool { return !f.r.May(who, router.ShareRoom, owner) })
}
