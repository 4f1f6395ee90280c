package roster

import (
	"hash/fnv"
	"io"
	"slices"
	"strings"
	"unique"

	company "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
)

// A session holds the shared roster groups as it was sent them, and gets the difference when a group or an ethical wall
// changes. The change itself cannot say what to push: even a removal would name a member from the other side of a wall.

// groupView is a shared roster group without the members whom a wall hides from a user.
type groupView struct {
	name    string
	members string // separated by spaces
}

// sharedGroups is what a user sees of all shared roster groups.
type sharedGroups struct {
	views []unique.Handle[groupView] // the members on one side of the walls share a copy

	// version is the groups' revision. If a wall hides a member, it is a digest of the views, which no revision equals.
	version uint64
}

type sharedKey struct{}

func sharedGroupsOf(c *router.Ctx) sharedGroups {
	all := sharedGroups{version: company.Revision(c.State(), c.User())} // first, so that it claims no later change
	if all.version == 0 {
		return all
	}

	walled, hidden := c.Router().BehindWall(c.User()), false
	for group := range slices.Chunk(company.GroupsInRoster(c.State(), c.User()), 1) {
		var name string
		var members []byte
		group.Each(func(member string, names []string) {
			if walled && !c.Router().May(c.User(), router.Route, jid.MustParse(member)) {
				hidden = true
				return
			}
			name = names[0]
			members = append(append(members, member...), ' ')
		})
		all.views = append(all.views, unique.Make(groupView{name, string(members)}))
	}

	if hidden {
		all.version = all.digest()
	}
	return all
}

func (s sharedGroups) digest() uint64 {
	h := fnv.New64a()
	for _, v := range s.views {
		_, _ = io.WriteString(h, v.Value().name+"\x00"+v.Value().members+"\x00") // a hash cannot fail
	}
	return h.Sum64() | 1<<63
}

// changed returns the members who are new, gone or in other groups in a later state, in order.
func (s sharedGroups) changed(next sharedGroups) (members []string) {
	type membership struct{ group, member string }
	balance := map[membership]int{}
	count := func(one, other sharedGroups, n int) {
		for _, v := range one.views {
			if slices.Contains(other.views, v) {
				continue
			}
			for member := range strings.FieldsSeq(v.Value().members) {
				balance[membership{v.Value().name, member}] += n
			}
		}
	}
	count(s, next, -1)
	count(next, s, 1)

	for m, n := range balance { // order: sorted below
		if n != 0 {
			members = append(members, m.member)
		}
	}
	slices.Sort(members)
	return slices.Compact(members)
}

// setShared notes what a session has of the shared roster groups.
func setShared(at *router.Attached, now sharedGroups) {
	if now.version != 0 {
		at.SetData(sharedKey{}, now)
	}
}

// groupChanged updates the members of a shared roster group.
func (f *Feature) groupChanged(ch fsm.Change) {
	group, _ := company.DecodeChange(ch)
	group.Each(func(member jid.JID, _ []jid.JID) { f.reg.Router().Active(member, pushShared) })
}

// wallsChanged updates the members of the shared roster groups that a wall may have divided or reunited.
func (f *Feature) wallsChanged(change router.WallChange) {
	if len(change.Moved) == 0 && !change.BetweenDomains {
		return
	}

	moved := map[string]bool{}
	for who := range change.Moved { // order: a set
		moved[who.String()] = true
	}

	r := f.reg.Router()
	company.EachRoster(r.State(), func(g company.Roster) bool {
		if change.BetweenDomains || slices.ContainsFunc(g.Members, func(member string) bool { return moved[member] }) {
			for _, member := range g.Members {
				r.ActiveBackground(jid.MustParse(member), pushShared)
			}
		}
		return true
	})
}

// pushShared pushes what has changed in the user's shared roster groups. Only the last push has their version, so a
// client that loses its connection earlier gets the whole roster at its next login.
func pushShared(c *router.Ctx) {
	now, self := sharedGroupsOf(c), c.User().String()
	for _, at := range c.Sessions() {
		has, interested := parseVersion(at.Attr(mark))
		if !interested {
			continue
		}

		sent, _ := at.Data(sharedKey{}).(sharedGroups)
		changed := slices.DeleteFunc(sent.changed(now), func(member string) bool { return member == self })
		setShared(at, now)
		for i, member := range changed {
			has.groups = 0
			if i == len(changed)-1 {
				has.groups = now.version
			}
			push(c, at, presentDelta(c, jid.MustParse(member)), has)
		}

		has.groups = now.version // also without a push, so that catchUp sees no missed change
		setOrReset(c, at, mark, has.String())
	}
}
