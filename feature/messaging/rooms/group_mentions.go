package rooms

import (
	"context"
	"math"
	"strconv"
	"strings"

	"muster/feature/contacts/visible"
	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/mention"
	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/internal/format/namematch"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Limits of mentions of user groups.
const (
	maxUnconfirmed     = 100 // users whom a participant can mention with one message
	maxSuggestedGroups = 10  // in one answer
	maxMentionedGroups = 20  // in one message
)

// UseVisibleGroups lets occupants mention user groups. Call it before Setup.
func (f *Feature) UseVisibleGroups(v *visible.Groups) { f.visible = v }

// mentionable returns the groups that an occupant may mention. A count would tell who is in a semi-anonymous room.
func (r *room) mentionable(o *occupant) []visible.Group {
	if r.f.visible == nil || r.config.Anonymous && o.role != Moderator || !r.f.r.IsUser(o.user) {
		return nil
	}
	return r.f.visible.All()
}

// present returns the bare JIDs of the occupants.
func (r *room) present() map[string]bool {
	all := make(map[string]bool, len(r.users))
	for who := range r.users {
		all[who.String()] = true
	}
	return all
}

// addMembers adds the bare JIDs of a room's members to a set.
func addMembers(control fsm.Reader, room jid.JID, people map[string]bool) map[string]bool {
	for _, p := range state.Everybody(control, room, math.MaxInt) {
		if p.Affiliation >= state.Member && strings.Contains(p.JID, "@") {
			people[p.JID] = true
		}
	}
	return people
}

// membersAmong returns those of some people who are in a group and can read an author's message. A group that the
// author's search does not find has none.
func (f *Feature) membersAmong(g visible.Group, people map[string]bool, author jid.JID) (all []string) {
	if !visible.HasMemberFor(f.r, g.ID, author) {
		return nil
	}

	control := f.r.State()
	add := func(name string) {
		if name != author.String() && f.r.May(author, router.Pick, jid.MustParse(name)) {
			all = append(all, name)
		}
	}

	if len(people) < g.Members {
		for name := range people { // order: callers count
			if groups.Grants(control, g.ID, name) {
				add(name)
			}
		}
		return all
	}

	groups.EachMember(control, g.ID, "", func(m groups.Member) bool {
		if people[m.JID] && !m.Restricted {
			add(m.JID)
		}
		return true
	})
	return all
}

// withGroupMentions adds the mentions of the user groups that a message names. Like @all without the permission, too
// many people leave the message without them.
func (r *room) withGroupMentions(c *router.Ctx, o *occupant, out *stanza.Packet, confirmed bool) (*stanza.Packet, *stanza.Error) {
	named := mention.UserGroupsIn(out, func() []visible.Group { return r.mentionable(o) })
	if len(named) == 0 {
		return out, nil
	}
	if len(named) > maxMentionedGroups {
		return nil, stanza.NewError(stanza.NotAcceptable, "a message can mention at most "+strconv.Itoa(maxMentionedGroups)+" groups")
	}

	people, reached, with := addMembers(c.State(), r.jid, r.present()), map[string]bool{}, out
	for _, g := range named {
		members := r.f.membersAmong(g, people, o.user)
		for _, name := range members {
			reached[name] = true
		}
		if len(members) > 0 {
			with = mention.WithUserGroup(with, g)
		}
	}

	if len(reached) > maxUnconfirmed && (o.role != Moderator || !confirmed) {
		return out, nil
	}
	return with, nil
}

// suggestGroups answers with the groups that match the beginning of a name and have members in the room.
func (r *room) suggestGroups(c *router.Ctx, iq *stanza.Packet, el *stanza.Element) {
	s := r.seats[iq.From]
	if s == nil || iq.Type != stanza.TypeGet || el.Local != "groups" {
		r.refuse(c, iq, stanza.NewError(stanza.NotAcceptable, "only an occupant can ask which groups to mention"))
		return
	}

	begins, author := " "+namematch.Fold(el.Attr("name")), s.who.user
	all, control, people := r.mentionable(s.who), c.State(), r.present()
	b := stanza.NewBuilder("").Open("groups", visible.NS, "limit", strconv.Itoa(maxUnconfirmed))
	c.Async(func(ctx context.Context) error {
		addMembers(control, r.jid, people)
		listed := 0
		for _, g := range all {
			if listed == maxSuggestedGroups || ctx.Err() != nil {
				break
			}
			if !strings.Contains(" "+g.Folded, begins) {
				continue
			}

			if n := len(r.f.membersAmong(g, people, author)); n > 0 {
				b.Leaf("group", "", "id", g.PublicID, "name", g.Name, "count", strconv.Itoa(n))
				listed++
			}
		}
		return ctx.Err()
	}, r.replyWith(iq, b))
}

// replyWith returns the end of a request that fills a builder outside the actor.
func (r *room) replyWith(iq *stanza.Packet, b *stanza.Builder) func(*router.Ctx, error) {
	return func(c *router.Ctx, err error) {
		if err != nil {
			r.refuse(c, iq, stanza.FromFault(err))
			return
		}
		c.Reply(iq.Result(b.Bytes()))
	}
}
