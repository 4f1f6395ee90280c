package rooms

import (
	"slices"
	"strconv"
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
	set, list := query.Find(stanza.NSRSM, "set"), r.occupants
	paged := set != nil || r.large
	if paged {
		list = r.sorted
	}
	if !who.may(toRead) {
		list = nil
	} else if r.config.Broadcast != 0 && who.role != moderator {
		list = slices.DeleteFunc(slices.Clone(list), func(o *occupant) bool { return !r.discloses(o) })
	}
	start, end, ok := 0, len(list), true
	if paged {
		start, end, ok = occupantPage(list, set)
	}
	if !ok {
		r.refuse(c, iq, stanza.NewError(stanza.BadRequest, "max and index (XEP-0059) must be non-negative numbers"))
		return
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
		if b.Open("set", stanza.NSRSM); start < end {
			b.Open("first", "", "index", strconv.Itoa(start)).Text(list[start].key).Close().TextElement("last", "", list[end-1].key)
		}
		b.TextElement("count", "", strconv.Itoa(len(list)))
	}
	c.Reply(iq.Result(b.Bytes()))
}

// occupantPage returns the range that a result set request selects; false if it is malformed. set may be nil.
func occupantPage(list []*occupant, set *stanza.Element) (start, end int, ok bool) {
	ok = true
	number := func(name string, absent int) int {
		el := set.Find(stanza.NSRSM, name)
		if el == nil {
			return absent
		}
		n, err := strconv.ParseUint(strings.TrimSpace(el.Text()), 10, 31)
		ok = ok && err == nil
		return int(n)
	}
	size := min(number("max", maxOccupantPage), maxOccupantPage)
	start, end = min(number("index", 0), len(list)), len(list)
	if after := set.Find(stanza.NSRSM, "after").Text(); after != "" {
		var found bool
		if start, found = findKey(list, after); found {
			start++
		}
	}
	before := set.Find(stanza.NSRSM, "before")
	if before == nil {
		return start, min(start+size, end), ok
	}
	if before.Text() != "" {
		end, _ = findKey(list, before.Text())
	}
	return min(max(start, end-size), end), end, ok
}
