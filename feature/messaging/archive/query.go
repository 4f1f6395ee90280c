package archive

import (
	"slices"
	"strconv"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/internal/jid"
	"muster/router/stanza"
)

// request is what a client asks for.
type request struct {
	message.Query
	id   string // of the query, which comes back in each result
	flip bool   // the page's messages are sent in reverse order

	readable func(*message.Message) bool // by the walls; nil: all messages are
}

// nsText is the search for words in an archive (XEP-0431), and fieldText its field.
const (
	nsText    = "urn:xmpp:fulltext:0"
	fieldText = "{" + nsText + "}fulltext"
)

// fieldOrigin selects a message by the ID that its sender gave it, which is all that a reply in a chat names (XEP-0461).
const fieldOrigin = "{urn:muster:chat}origin-id"

// maxWords is how long a search may be, in bytes.
const maxWords = 1000

// fields are the fields of the query's form (XEP-0313 section 4.1) and their types.
var fields = []struct{ name, kind string }{
	{"with", "jid-single"}, {"start", "text-single"}, {"end", "text-single"}, {"before-id", "text-single"}, {"after-id", "text-single"},
	{"ids", "list-multi"}, {"include-groupchat", "boolean"}, {fieldText, "text-single"},
}

// queryForm renders the form (XEP-0313 section 4.1.6).
func queryForm() []byte {
	b := stanza.NewBuilder("").Open("query", stanza.NSMAM).Open("x", stanza.NSData, "type", "form")
	b.Open("field", "", "type", "hidden", "var", "FORM_TYPE").TextElement("value", "", stanza.NSMAM).Close()
	for _, f := range fields {
		b.Open("field", "", "type", f.kind, "var", f.name)
		if f.kind == "list-multi" { // any value may be given, and none is listed
			b.Open("validate", "http://jabber.org/protocol/xdata-validate", "datatype", "xs:string").Leaf("open", "").Close()
		}
		b.Close()
	}
	return b.Bytes()
}

func badRequest(text string) *stanza.Error { return stanza.NewError(stanza.BadRequest, text) }

// parseQuery reads a <query/> for owner's archive.
func parseQuery(el *stanza.Element, owner jid.JID, pageSize int) (*request, *stanza.Error) {
	if el.Attr("node") != "" {
		return nil, stanza.NewError(stanza.ItemNotFound, "a query of a user's archive must not have a node attribute")
	}
	req := &request{id: el.Attr("queryid"), flip: el.Find(stanza.NSMAM, "flip-page") != nil}
	req.Owner, req.MaxBytes = owner.String(), pageBytes
	if x := el.Find(stanza.NSData, "x"); x != nil {
		if refusal := req.readForm(x, owner); refusal != nil {
			return nil, refusal
		}
	}
	if refusal := req.setPage(stanza.ReadPage(el).Trimmed(), pageSize); refusal != nil {
		return nil, refusal
	}
	return req, nil
}

// readForm reads the filter.
func (req *request) readForm(x *stanza.Element, owner jid.JID) *stanza.Error {
	if x.Attr("type") != "submit" {
		return badRequest("the query form must be of type submit")
	}
	values := map[string][]string{}
	for _, f := range stanza.ReadForm(x).Trim() {
		list := slices.DeleteFunc(f.Values, func(v string) bool { return v == "" })
		if f.Name == "ids" {
			list = append(values[f.Name], list...)
		} else if len(list) > 1 {
			return badRequest("the form's field " + f.Name + " has several values")
		}
		values[f.Name] = list
	}
	if t := values["FORM_TYPE"]; len(t) == 0 || t[0] != stanza.NSMAM {
		return badRequest("the form is not a MAM query")
	}
	delete(values, "FORM_TYPE")
	// order: refusals differ only in which of several mistakes they name
	for name, list := range values {
		if refusal := req.setField(name, list, owner); refusal != nil {
			return refusal
		}
	}
	return nil
}

func (req *request) setField(name string, list []string, owner jid.JID) *stanza.Error {
	value := ""
	if len(list) > 0 {
		value = list[0]
	}
	switch name {
	case "with":
		return req.setWith(value, owner)
	case "start":
		return setTime(&req.Start, value, 0)
	case "end":
		return setTime(&req.End, value, precision-1)
	case "before-id":
		req.BeforeID = value
	case "after-id":
		req.AfterID = value
	case "ids":
		if len(list) == 0 || len(list) > MaxPage {
			return badRequest("specify between 1 and " + strconv.Itoa(MaxPage) + " message IDs")
		}
		req.IDs = list
	case fieldText:
		return req.setText(value)
	case fieldOrigin:
		req.must(func(p *stanza.Packet) bool {
			origin, ok := p.Child(stanza.NSStanzaID, "origin-id")
			return p.ID == value || ok && p.Element(origin).Attr("id") == value
		})
	case "include-groupchat": // rooms keep their own archives: there is nothing to include
		switch value {
		case "", "0", "1", "true", "false":
		default:
			return badRequest("the form's field " + name + " must be true or false")
		}
	default:
		return stanza.NewError(stanza.FeatureNotImplemented, "unknown form field "+name)
	}
	return nil
}

// setWith restricts the query to messages with one address. A bare one stands
// for all of its resources; the own one for what was sent to oneself (XEP-0313 section 4.1.1).
func (req *request) setWith(value string, owner jid.JID) *stanza.Error {
	if value == "" {
		return nil
	}
	with, err := jid.Parse(value)
	if err != nil {
		return stanza.NewError(stanza.JIDMalformed, "the 'with' field of the MAM query is not a valid JID")
	}
	if with.Bare() != owner || with.IsBare() {
		req.With = with.Bare().String()
	}
	if !with.IsBare() {
		req.must(func(p *stanza.Packet) bool { return p.From == with || p.To == with })
	}
	return nil
}

// must adds a condition that a message has to fulfil.
func (req *request) must(fn func(p *stanza.Packet) bool) {
	before := req.Match
	req.Match = func(m *message.Message) bool {
		if before != nil && !before(m) {
			return false
		}
		p, err := stanza.ParsePacket(m.XML)
		return err == nil && fn(p)
	}
}

// setText restricts the query to messages whose text has all of the words, or begins of words, whatever their case and accents.
func (req *request) setText(value string) *stanza.Error {
	words, has := TextMatcher(value)
	switch {
	case len(value) > maxWords:
		return badRequest("too many search words")
	case len(words) == 0:
		return nil
	}
	req.Words = words
	req.must(has)
	return nil
}

// precision is that of the times that clients see: a message belongs to a range
// that ends with the time that it was shown with.
const precision = time.Microsecond

// setTime reads a DateTime of XEP-0082 section 3.2.
func setTime(t *time.Time, value string, more time.Duration) *stanza.Error {
	if value == "" {
		return nil
	}
	parsed, err := time.Parse(time.RFC3339Nano, value)
	if err != nil {
		return badRequest("invalid time " + value + "; use the form 2026-01-31T12:00:00Z")
	}
	*t = parsed.UTC().Truncate(precision).Add(more)
	return nil
}

// setPage selects the page (XEP-0059 sections 2.1 to 2.7).
func (req *request) setPage(page stanza.Page, pageSize int) *stanza.Error {
	if page.Index != stanza.Absent {
		return stanza.NewError(stanza.FeatureNotImplemented, "paging by index is not supported; use message IDs")
	}
	req.Max, req.After, req.Before, req.Last = page.Size(pageSize, MaxPage), page.After, page.Before, page.Backward
	return nil
}
