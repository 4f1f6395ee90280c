package stanza

import (
	"strconv"
	"strings"
)

// Absent is the value of a result set's number that was not given, or is not to be written.
const Absent = -1

// Page is a request for a part of a result set (XEP-0059).
type Page struct {
	Requested bool   // the request has a <set/>, so the client expects one in the response
	Max       int    // Absent unless it is a non-negative integer
	Index     int    // Absent without the element; 0 unless it is a non-negative integer
	After     string // empty: from the start
	Before    string // empty: up to the end
	Backward  bool   // the request has <before/>, so the page ends at Before
}

// ReadPage reads the <set/> in parent, which may be nil. It refuses nothing: the caller decides which kinds of paging
// it supports. Whitespace around After and Before is retained, because it can be part of an item's ID.
func ReadPage(parent *Element) Page {
	set := parent.Find(NSRSM, "set")
	before, index := set.Find(NSRSM, "before"), set.Find(NSRSM, "index")
	p := Page{Requested: set != nil, Max: readCount(set.Find(NSRSM, "max")), Index: Absent,
		After: set.Find(NSRSM, "after").Text(), Before: before.Text(), Backward: before != nil}
	if index != nil {
		p.Index = max(readCount(index), 0)
	}
	return p
}

func readCount(el *Element) int {
	n, err := strconv.Atoi(strings.TrimSpace(el.Text()))
	if err != nil || n < 0 {
		return Absent
	}
	return n
}

// Trimmed returns the request without whitespace around After and Before.
func (p Page) Trimmed() Page {
	p.After, p.Before = strings.TrimSpace(p.After), strings.TrimSpace(p.Before)
	return p
}

// Size returns the number of items in the page: the requested number up to limit, or usual if none was requested.
func (p Page) Size(usual, limit int) int {
	if p.Max == Absent {
		return usual
	}
	return min(p.Max, limit)
}

// ForwardOnly reports whether the request needs neither backward paging nor an index.
func (p Page) ForwardOnly() bool { return !p.Backward && p.Index == Absent }

// ResultSet describes a page in a response. Empty IDs and Absent numbers are omitted.
type ResultSet struct {
	First, Last string
	Index       int // of the first item
	Count       int // of all items
}

// ResultSet writes a complete <set/>.
func (b *Builder) ResultSet(s ResultSet) *Builder {
	b.Open("set", NSRSM)
	if s.First != "" {
		if b.Open("first", ""); s.Index != Absent {
			b.Attr("index", strconv.Itoa(s.Index))
		}
		b.Text(s.First).Close()
	}
	if s.Last != "" {
		b.TextElement("last", "", s.Last)
	}
	if s.Count != Absent {
		b.TextElement("count", "", strconv.Itoa(s.Count))
	}
	return b.Close()
}
