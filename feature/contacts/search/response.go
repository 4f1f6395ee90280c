package search

import (
	"slices"
	"strings"

	"muster/internal/model/person"
	"muster/router/stanza"
)

// pageOf returns a page of the results, and the index of its first. A cursor is a place in their order, so a user who no
// longer matches can still be one.
func pageOf(all []found, p stanza.Page) ([]found, int) {
	begin, end, size := 0, len(all), p.Size(maxPage, maxPage)
	if p.After != "" {
		begin = firstFrom(all, p.After)
		if begin < len(all) && all[begin].cursor() == p.After {
			begin++
		}
	}
	if p.Before != "" {
		end = max(begin, firstFrom(all, p.Before))
	}
	if p.Backward {
		begin = max(begin, end-size)
	}
	return all[begin:min(end, begin+size)], begin
}

// detailsCursor precedes the JID in the cursor of a match by details. No JID begins with it.
const detailsCursor = "/"

func (f found) cursor() string {
	if f.how == byDetails {
		return detailsCursor + f.jid
	}
	return f.jid
}

func firstFrom(all []found, cursor string) int {
	from := found{jid: cursor}
	if address, ok := strings.CutPrefix(cursor, detailsCursor); ok {
		from = found{jid: address, how: byDetails}
	}

	at, _ := slices.BinarySearchFunc(all, from, inOrder)
	return at
}

// resultSet describes a page to a client that has requested paging; nil for others.
func resultSet(p stanza.Page, shown []found, index, count int) []byte {
	if !p.Requested {
		return nil
	}
	set := stanza.ResultSet{Index: index, Count: count}
	if len(shown) > 0 {
		set.First, set.Last = shown[0].cursor(), shown[len(shown)-1].cursor()
	}
	return stanza.NewBuilder("").ResultSet(set).Bytes()
}

// column is something that an answer tells of people.
type column struct {
	name, label string
	field       person.Field
}

var (
	usual = []column{{"first", "Given name", person.First}, {"last", "Family name", person.Last}, {"nick", "Name", person.Name}, {"email", "E-mail address", person.Email}}
	more  = []column{{"title", "Title", person.Title}, {"department", "Department", person.Department}, {"phone", "Phone", person.Phone}} // only forms can have them
)

func render(all []found, asForm bool, set []byte) []byte {
	b := stanza.NewBuilder("").Open("query", stanza.NSSearch)
	if !asForm {
		for _, p := range all {
			b.Open("item", "", "jid", p.jid)
			for _, c := range usual {
				b.TextElement(c.name, "", p.text[c.field])
			}
			b.Close()
		}
		return b.Raw(set).Bytes()
	}
	columns := slices.Clone(usual)
	for _, c := range more {
		if slices.ContainsFunc(all, func(p found) bool { return p.text[c.field] != "" }) {
			columns = append(columns, c)
		}
	}
	b.Open("x", stanza.NSData, "type", "result")
	b.Open("field", "", "type", "hidden", "var", "FORM_TYPE").TextElement("value", "", stanza.NSSearch).Close()
	b.Open("reported", "").Leaf("field", "", "var", "jid", "label", "Address", "type", "jid-single")
	for _, c := range columns {
		b.Leaf("field", "", "var", c.name, "label", c.label, "type", "text-single")
	}
	b.Close()
	for _, p := range all {
		b.Open("item", "").Open("field", "", "var", "jid").TextElement("value", "", p.jid).Close()
		for _, c := range columns {
			b.Open("field", "", "var", c.name).TextElement("value", "", p.text[c.field]).Close()
		}
		b.Close()
	}
	return b.Close().Raw(set).Bytes()
}
