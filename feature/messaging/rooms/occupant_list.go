package rooms

import (
	"slices"
	"strings"

	"muster/router"
	"muster/router/stanza"
)

// maxOccupantPage is the maximum number of occupants in a page of disco#items.
const maxOccupantPage = 200

// listKey orders the occupant list, and is an item's XEP-0059 ID. It begins with the case-folded nickname, so a client
// finds nicknames by asking for the page after a prefix.
func listKey(nick string) string { return alike(nick) + " " + nick }

func findKey(list []*occupant, key string) (int, bool) {
	return slices.BinarySearchFunc(list, key, func(o *occupant, key string) int { return strings.Compare(o.key, key) })
}

// listOccupants answers disco#items (XEP-0045 section 6.5). The threshold hides nobody here, but the room's
// configuration does. A large room always answers with a page.
func (r *room) listOccupants(c *router.Ctx, iq *stanza.Packet, query *stanza.Element, who access) {
	page, list := stanza.ReadPage(query), r.occupants // not trimmed: keys and their prefixes contain spaces
	paged := page.Requested || r.large
	if paged {
		list = r.sorted
	}
	if !who.may(ToRead) {
		list = nil
	} else if r.config.Broadcast != 0 && who.role != Moderator {
		list = slices.DeleteFunc(slices.Clone(list), func(o *occupant) bool { return !r.discloses(o) })
	}
	start, end := 0, len(list)
	if paged {
		start, end = occupantPage(list, page)
	}
	b := stanza.NewBuilder("").Open("query", stanza.NSDiscoItems)
	viewer := r.seats[iq.From]
	for _, o := range list[start:end] {
		if b.Open("item", "", "jid", r.jid.WithResource(o.nick).String()); r.large && viewer != nil { // what presence would show
			b.Raw(r.idElement(o)).Raw(r.x(o, pick(r.open(viewer.who), o.address()), event{}))
		}
		b.Close()
	}
	if paged {
		set := stanza.ResultSet{Index: start, Count: len(list)}
		if start < end {
			set.First, set.Last = list[start].key, list[end-1].key
		}
		b.ResultSet(set)
	}
	c.Reply(iq.Result(b.Bytes()))
}

// occupantPage returns the range that a result set request selects.
func occupantPage(list []*occupant, page stanza.Page) (start, end int) {
	size := page.Size(maxOccupantPage, maxOccupantPage)
	start, end = min(max(page.Index, 0), len(list)), len(list)
	if page.After != "" {
		var found bool
		if start, found = findKey(list, page.After); found {
			start++
		}
	}
	if !page.Backward {
		return start, min(start+size, end)
	}
	if page.Before != "" {
		end, _ = findKey(list, page.Before)
	}
	return min(max(start, end-size), end), end
}
