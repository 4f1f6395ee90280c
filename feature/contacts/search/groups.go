package search

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/visible"
	groups "muster/feature/identity/groups/state"
	"muster/internal/format/namematch"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// maxGroups is the number of groups that one search returns.
const maxGroups = 50

// Groups returns the groups that users can see.
func (f *Feature) Groups() *visible.Groups { return &f.groups }

// groupsMatching returns the visible groups that have all words of a text in their name, an equal name first.
func (f *Feature) groupsMatching(text string) (all []visible.Group) {
	folded := namematch.Fold(text)
	words := namematch.Terms(folded)
	for _, g := range f.groups.All() {
		switch {
		case !namematch.Matches(g.Folded, words):
		case namematch.Fold(g.Name) == folded:
			all = slices.Insert(all, 0, g)
		default:
			all = append(all, g)
		}
	}
	return all
}

// groupTerm returns the text with which a search finds groups. Only this cluster's users can follow them.
func (f *Feature) groupTerm(asker jid.JID, t terms) (string, bool) {
	text, given := t[anyFieldName]
	return text, given && len(t) == 1 && f.r.IsUser(asker.Bare())
}

// renderGroups returns the matching groups for a client that has asked for them.
func (f *Feature) renderGroups(asker jid.JID, t terms) []byte {
	b := stanza.NewBuilder("").Open("groups", visible.NS)
	text, ok := f.groupTerm(asker, t)
	if !ok {
		return b.Bytes()
	}

	listed := 0
	for _, g := range f.groupsMatching(text) {
		if !visible.HasMemberFor(f.r, g.ID, asker) {
			continue
		}
		if listed == maxGroups {
			b.Leaf("more", "")
			break
		}

		b.Leaf("group", "", "id", g.PublicID, "name", g.Name)
		listed++
	}
	return b.Bytes()
}

// withMembers adds the members of a group that is searched by its whole name, for a client that cannot display groups.
func (f *Feature) withMembers(all []found, asker jid.JID, t terms) []found {
	text, ok := f.groupTerm(asker, t)
	if !ok {
		return all
	}

	listed := map[string]bool{}
	for _, one := range all {
		listed[one.jid] = true
	}
	for _, g := range f.groupsMatching(text) {
		if namematch.Fold(g.Name) != namematch.Fold(text) {
			break
		}

		members, _ := f.membersOf(g, asker)
		for _, member := range members {
			if !listed[member.jid] {
				member.how, listed[member.jid] = byDetails, true
				all = append(all, member)
			}
		}
	}

	slices.SortFunc(all, inOrder)
	return truncate(all, maxFound)
}

// membersOf returns as many members as a roster can show of a group, and whether there are more.
func (f *Feature) membersOf(g visible.Group, asker jid.JID) (_ []found, more bool) {
	var members []jid.JID
	visible.EachMemberFor(f.r, g.ID, asker, func(member jid.JID) bool {
		more = len(members) == groups.MaxRosterMembers
		if !more {
			members = append(members, member)
		}
		return !more
	})
	return f.index.describe(f.r.State(), members), more
}

// handleGroup answers with a group's members, the available ones first.
func (f *Feature) handleGroup(c *router.Ctx, iq *stanza.Packet) {
	if !f.admit(c, iq) {
		return
	}
	payload, _ := iq.Payload()
	g, ok := f.groups.ByPublicID(iq.Element(payload).Attr("id"))
	if !ok || iq.Type != stanza.TypeGet || !visible.HasMemberFor(f.r, g.ID, iq.From) {
		c.Reply(iq.ErrorReply(visible.NotFound()))
		return
	}

	f.answer(c, iq, func(context.Context) []byte {
		members, more := f.membersOf(g, iq.From)
		f.sortByAvailability(members, iq.From)

		b := stanza.NewBuilder("").Open("group", visible.NS, "id", g.PublicID, "name", g.Name, "oversized", visible.Flag(more),
			"too-large", visible.Flag(groups.TooLargeToFollow(f.r.State(), g.ID)))
		for _, m := range members {
			b.Leaf("member", "", "jid", m.jid, "name", m.text[person.Name], "title", m.text[person.Title], "department", m.text[person.Department])
		}
		return b.Bytes()
	})
}

func (f *Feature) sortByAvailability(members []found, watcher jid.JID) {
	place := make(map[string]int, len(members))
	for _, m := range members {
		place[m.jid] = f.unavailability(jid.MustParse(m.jid), watcher)
	}

	slices.SortStableFunc(members, func(a, b found) int {
		return cmp.Or(cmp.Compare(place[a.jid], place[b.jid]), strings.Compare(a.text[person.Name], b.text[person.Name]))
	})
}

// unavailability is 0 for an available user, 1 for one who is away or busy, and 2 for one who looks offline to the watcher.
func (f *Feature) unavailability(member, watcher jid.JID) int {
	if !f.r.PresenceStore().Online(member) || !f.r.May(watcher, router.SeePresence, member) {
		return 2
	}
	rows, _ := reach.Visible(f.r, member, watcher)
	if len(rows) == 0 {
		return 2
	}

	deciding := slices.MaxFunc(rows, func(a, b presencestore.Row) int { return cmp.Compare(a.Priority, b.Priority) })
	if stanza := deciding.Stanza(); bytes.Contains(stanza, []byte("<show>")) && !bytes.Contains(stanza, []byte("<show>chat<")) {
		return 1
	}
	return 0
}
