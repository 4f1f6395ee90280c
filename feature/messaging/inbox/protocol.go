package inbox

import (
	"fmt"
	"strconv"
	"time"

	"muster/feature/messaging/archive"
	"muster/internal/jid"
	"muster/router/stanza"
)

type request struct {
	unreadOnly, messages bool
	max                  int
	after                *cursor // nil: the first page
}

// cursor is the last conversation of a page, in the order as of one message number.
type cursor struct {
	asOf uint64
	conversation
}

const cursorFormat = "%x %x %x %t %s"

func (c *cursor) String() string {
	return fmt.Sprintf(cursorFormat, c.asOf, c.Number, c.Imported, c.groupchat, c.with)
}

func parseRequest(iq *stanza.Packet) (request, *stanza.Error) {
	payload, _ := iq.Payload()
	el := iq.Element(payload)
	page := stanza.ReadPage(el).Trimmed()
	req := request{unreadOnly: stanza.IsTrue(el.Attr("unread-only")), messages: el.Attr("messages") == "" || stanza.IsTrue(el.Attr("messages")), max: page.Size(maxPage, maxPage)}
	if iq.Type != stanza.TypeGet {
		return req, stanza.NewError(stanza.BadRequest, "an inbox request must be an IQ of type get")
	}
	if !page.ForwardOnly() {
		return req, stanza.NewError(stanza.FeatureNotImplemented, "the conversation list can only be paged forwards")
	}
	if page.After != "" {
		c := &cursor{}
		if _, err := fmt.Sscanf(page.After, cursorFormat, &c.asOf, &c.Number, &c.Imported, &c.groupchat, &c.with); err != nil {
			return req, stanza.NewError(stanza.ItemNotFound, "after must be the value of last from the previous page")
		}
		req.after = c
	}
	return req, nil
}

func (e *entry) render(queryID string, owner jid.JID, withPreview bool) []byte {
	kind := stanza.TypeChat
	if e.room != nil {
		kind, owner = stanza.TypeGroupchat, e.room.JID
	}
	b := stanza.NewBuilder("").Open("entry", nsInbox, "jid", e.jid, "unread", strconv.Itoa(e.unread), "id", e.newestID)
	b.Open("details", nsDetails, "queryid", queryID, "type", kind, "mentions", strconv.Itoa(e.mentions), "read", e.readID)
	if e.more {
		b.Attr("more", "true")
	}
	b.Close()
	for _, in := range e.invitations {
		b.Leaf("invitation", nsDetails, "room", in.room.String(), "from", in.from, "id", in.id, "stamp", in.time.Format(time.RFC3339Nano),
			"reason", in.reason, "password", in.password)
	}
	b.Close()
	if withPreview && e.preview != nil {
		b.Raw(archive.Result(e.preview, queryID, owner))
	}
	return b.Bytes()
}

// fin ends a page. The unread totals are known only if the page is the whole list.
func (p *page) fin(req request) []byte {
	b := stanza.NewBuilder("").Open("fin", nsInbox, "total", strconv.Itoa(p.total))
	if req.after == nil && p.next == nil && req.max > 0 {
		conversations, messages := 0, 0
		for _, e := range p.entries {
			conversations, messages = conversations+min(e.unread, 1), messages+e.unread
		}
		b.Attr("unread", strconv.Itoa(conversations)).Attr("all-unread", strconv.Itoa(messages))
	}
	set := stanza.ResultSet{Count: stanza.Absent}
	if p.next != nil {
		set.Last = p.next.String()
	}
	return b.ResultSet(set).Bytes()
}
