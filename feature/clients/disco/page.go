package disco

import (
	"cmp"

	"muster/router"
	"muster/router/stanza"
)

// maxPage is the number of items in one answer, which keeps it below the stanza limits of clients and servers.
const maxPage = 1000

// maxPageText bounds the bytes of the nodes and names in one answer, which escaping can multiply by six.
const maxPageText = 100 << 10

// cursor identifies an item in a result set: the nodes of a service share its JID.
func cursor(it router.Item) string { return cmp.Or(it.Node, it.JID.String()) }

// answerPage answers with one page of a long item list (XEP-0059). A list that is cut off carries
// a result set even if the request had none (XEP-0045 section 6.3).
func answerPage(c *router.Ctx, iq *stanza.Packet, pager router.Pager) *stanza.Packet {
	query, _ := iq.Payload()
	page := stanza.ReadPage(iq.Element(query)).Trimmed()
	if !page.ForwardOnly() {
		return iq.ErrorReply(stanza.NewError(stanza.FeatureNotImplemented, "only forward paging is supported"))
	}
	limit := page.Size(maxPage, maxPage)
	items := pager(c, page.After, limit+1)
	more := len(items) > limit
	items = items[:min(len(items), limit)]
	for i, size := 0, 0; i < len(items); i++ {
		if size += len(items[i].Node) + len(items[i].Name); size > maxPageText {
			items, more = items[:i], true
		}
	}
	b := stanza.NewBuilder("").Open("query", stanza.NSDiscoItems)
	for _, it := range items {
		b.Leaf("item", "", "jid", it.JID.String(), "node", it.Node, "name", it.Name)
	}
	if page.Requested || more {
		set := stanza.ResultSet{Index: stanza.Absent, Count: stanza.Absent}
		if len(items) > 0 {
			set.First, set.Last = cursor(items[0]), cursor(items[len(items)-1])
		}
		b.ResultSet(set)
	}
	return iq.Result(b.Bytes())
}
