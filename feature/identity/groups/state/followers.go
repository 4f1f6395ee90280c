package state

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"slices"

	"muster/feature/identity/groups/state/groupspb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/log"
)

// A followed group is the one-sided form of a shared roster group: its members appear in the followers' rosters, and
// the followers in nobody's. Its view exists while it has a follower, and changes in the transaction that changes the group.

// MaxFollowedMembers limits a followed group, because a client gets its whole roster in one stanza.
const MaxFollowedMembers = 5000

// Tables of the followed groups.
var (
	Followed    = fsm.NewTable[string, *groupspb.FollowedRow]("groups.followed", fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(log.Departments) // by group ID
	Followers   = fsm.NewTable[MemberKey, fsm.None]("groups.followers", fsm.ByKey(2, fsm.WithAccount, fsm.Shown)).Since(log.Departments)
	followLinks = fsm.NewTable[string, *groupspb.FollowLinks]("groups.follow-links", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(log.Departments)
)

// Access is what the followers of a group get. The values are stored.
type Access uint32

// The levels of access.
const (
	NoAccess Access = iota // users cannot see the group at present
	NamesOnly
	NamesAndPresence
)

// View is a group as its followers' rosters show it.
type View struct {
	ID, Name  string
	Members   []string // local users, sorted
	Access    Access
	Oversized bool // the group has more than MaxRosterMembers users; beyond MaxFollowedMembers, the view gains nobody
}

// GivesPresence reports whether the followers get the members' presence.
func (v View) GivesPresence() bool { return v.Access == NamesAndPresence && !v.Oversized }

// PublicID identifies a group to clients. Its ID may be a DN.
func PublicID(id string) string {
	sum := sha256.Sum256([]byte(id))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

// HasPublicID reports whether a user has the rights of the group with a PublicID.
func HasPublicID(r fsm.Reader, name, publicID string) bool {
	return slices.ContainsFunc(Of(r, name), func(id string) bool { return PublicID(id) == publicID && Grants(r, id, name) })
}

// DecodeViews returns a view before and after a change of Followed. One that does not exist has only its ID.
func DecodeViews(c fsm.Change) (before, after View) {
	id := Followed.KeyOf(c)
	old, _ := Followed.Before(c)
	next, _ := Followed.After(c)
	return viewOf(id, old), viewOf(id, next)
}

func viewOf(id string, row *groupspb.FollowedRow) View {
	return View{id, row.Name, row.Members, Access(row.Access), row.Oversized}
}

// ViewOf returns the view of a group that has followers.
func ViewOf(r fsm.Reader, id string) (View, bool) {
	row, ok := Followed.Get(r, id)
	return viewOf(id, row), ok
}

// FollowedBy returns the groups that a user follows, in order of ID. It is quick if there are none.
func FollowedBy(r fsm.Reader, name string) (all []View) {
	for _, id := range followLinks.Value(r, name).Follows {
		v, _ := ViewOf(r, id)
		all = append(all, v)
	}
	return all
}

// FollowersOf returns the followers of a group.
func FollowersOf(r fsm.Reader, id string) (all []string) {
	for key := range Followers.Keys(r, id) {
		all = append(all, key.JID)
	}
	return all
}

// ShownIn returns the IDs of the groups whose followers have at least some access to a user. It is quick if there are none.
func ShownIn(r fsm.Reader, name string, least Access) []string {
	return slices.DeleteFunc(followLinks.Value(r, name).ShownIn, func(id string) bool { return AccessTo(r, id) < least })
}

// FollowsWithPresence reports whether a watcher follows a group that gives the presence of a subject.
func FollowsWithPresence(r fsm.Reader, watcher, subject string) bool {
	follows := followLinks.Value(r, watcher).Follows
	if len(follows) == 0 {
		return false
	}

	return slices.ContainsFunc(followLinks.Value(r, subject).ShownIn, func(id string) bool {
		return slices.Contains(follows, id) && AccessTo(r, id) == NamesAndPresence
	})
}

// Field numbers of groupspb.FollowedRow.
const (
	accessField    = 3
	oversizedField = 4
)

var encodedViews = Followed.As[string, []byte]()

// AccessTo returns what a group's followers get in effect, without decoding its members.
func AccessTo(r fsm.Reader, id string) Access {
	var v View
	fsm.EachField(Followed, encodedViews.Value(r, id), func(f fsm.Field) {
		switch f.Number {
		case accessField:
			v.Access = Access(f.Varint)
		case oversizedField:
			v.Oversized = f.Varint != 0
		}
	})

	if v.GivesPresence() {
		return NamesAndPresence
	}
	return min(v.Access, NamesOnly)
}

func changeLinks(tx *fsm.Tx, name string, change func(*groupspb.FollowLinks)) {
	row := followLinks.Value(tx, name)
	change(row)

	followLinks.PutOrDelete(tx, name, row, len(row.Follows)+len(row.ShownIn) > 0)
}

// withElement adds an element to a sorted set, or removes it.
func withElement(set []string, element string, wanted bool) []string {
	switch at, has := slices.BinarySearch(set, element); {
	case wanted && !has:
		return slices.Insert(set, at, element)
	case !wanted && has:
		return slices.Delete(set, at, at+1)
	}
	return set
}

// Follow makes a user follow a group that exists. access applies if the group has no follower yet.
func Follow(tx *fsm.Tx, name, id string, access Access) {
	if !Followed.Has(tx, id) {
		row := Groups.Value(tx, id)
		saveView(tx, View{ID: id}, projected(tx, View{ID: id, Access: access}, row))
	}
	setFollower(tx, name, id, true)
}

// Unfollow ends Follow.
func Unfollow(tx *fsm.Tx, name, id string) {
	setFollower(tx, name, id, false)

	if Followers.Range(tx, id).Empty() {
		deleteView(tx, id)
	}
}

func setFollower(tx *fsm.Tx, name, id string, follows bool) {
	Followers.PutOrDelete(tx, MemberKey{id, name}, fsm.None{}, follows)
	changeLinks(tx, name, func(row *groupspb.FollowLinks) { row.Follows = withElement(row.Follows, id, follows) })
}

// SetAccess changes what the followers of a group get, if it has any.
func SetAccess(tx *fsm.Tx, id string, access Access) {
	if old, followed := ViewOf(tx, id); followed {
		row := Groups.Value(tx, id)
		next := old
		next.Access = access
		saveView(tx, old, projected(tx, next, row))
	}
}

// projectView updates the view of a group, if it has followers.
func projectView(tx *fsm.Tx, id string, row *groupspb.GroupRow) {
	if old, followed := ViewOf(tx, id); followed {
		saveView(tx, old, projected(tx, old, row))
	}
}

// projected returns a view with the group's present name and members.
func projected(tx *fsm.Tx, old View, row *groupspb.GroupRow) View {
	next := View{ID: old.ID, Name: row.Name, Access: old.Access}
	if next.Access == NoAccess {
		return next
	}

	next.Members = followedMembers(tx, next.ID)
	next.Oversized = len(next.Members) > MaxRosterMembers
	if len(next.Members) > MaxFollowedMembers {
		next.Members = stillShown(tx, next.ID, old.Members)
	}
	return next
}

// followedMembers returns the members who may appear in rosters, and at most one more than MaxFollowedMembers.
func followedMembers(r fsm.Reader, id string) (all []string) {
	EachMember(r, id, "", func(m Member) bool {
		if ShowsInRosters(r, m) {
			all = append(all, m.JID)
		}
		return len(all) <= MaxFollowedMembers
	})
	return all
}

// TooLargeToFollow reports whether a group exceeds MaxFollowedMembers. It is quick for a smaller one.
func TooLargeToFollow(r fsm.Reader, id string) bool {
	row := Groups.Value(r, id)
	return row.Members > MaxFollowedMembers && len(followedMembers(r, id)) > MaxFollowedMembers
}

func saveView(tx *fsm.Tx, old, next View) {
	mark := func(members, others []string, shown bool) {
		for _, name := range members {
			if _, inBoth := slices.BinarySearch(others, name); !inBoth {
				changeLinks(tx, name, func(row *groupspb.FollowLinks) { row.ShownIn = withElement(row.ShownIn, next.ID, shown) })
			}
		}
	}
	mark(old.Members, next.Members, false)
	mark(next.Members, old.Members, true)

	same := old.Name == next.Name && old.Access == next.Access && old.Oversized == next.Oversized
	if !same || !slices.Equal(old.Members, next.Members) {
		Followed.Put(tx, next.ID, &groupspb.FollowedRow{Name: next.Name, Members: next.Members, Access: uint32(next.Access), Oversized: next.Oversized})
	}
}

// deleteView also ends all following, so that a later group with this ID starts without followers.
func deleteView(tx *fsm.Tx, id string) {
	old, followed := ViewOf(tx, id)
	if !followed {
		return
	}

	for _, name := range FollowersOf(tx, id) {
		setFollower(tx, name, id, false)
	}
	saveView(tx, old, View{ID: id})
	Followed.Delete(tx, id)
}

// moveInViews gives another JID a user's place as a member and as a follower; "" ends both.
func moveInViews(tx *fsm.Tx, from, to string) {
	links := followLinks.Value(tx, from)
	for _, id := range links.ShownIn {
		old, _ := ViewOf(tx, id)
		next := old
		next.Members = withElement(withElement(slices.Clone(old.Members), from, false), to, to != "")
		saveView(tx, old, next)
	}

	for _, id := range links.Follows {
		if to != "" {
			setFollower(tx, to, id, true)
		}
		Unfollow(tx, from, id)
	}
}

const keptFollows = "follows" // group ID → log index of the group's creation

func retainFollows(tx *fsm.Tx, name, alias string) {
	for _, id := range followLinks.Value(tx, name).Follows {
		row := Groups.Value(tx, id)
		user.Keep(tx, alias, keptFollows, id, binary.BigEndian.AppendUint64(nil, row.Created))
	}
}

func restoreFollows(tx *fsm.Tx, alias, name string) {
	for _, k := range user.TakeKept(tx, alias, keptFollows) {
		if row, exists := Groups.Get(tx, k.Key); exists && row.Created == binary.BigEndian.Uint64(k.Value) {
			Follow(tx, name, k.Key, NoAccess) // until the following feature has checked the group
		}
	}
}
