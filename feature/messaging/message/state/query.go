package state

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"time"

	"muster/fsm"
	"muster/internal/fault"
)

// Bounds of one query's work.
const (
	maxCount    = 1000 // messages that are counted; a larger range comes without a count
	maxMatching = 1000 // messages that Match looks at; then the page ends, and says where
	maxSearched = 5000 // likewise with Words: the messages that are not indexed yet, and the search index's false candidates
)

// Query asks for a page of an archive (XEP-0313 section 4, XEP-0059). Its zero
// fields restrict nothing, except Max.
type Query struct {
	Owner      string    // bare address
	With       string    // the other's bare address
	Start, End time.Time // both belong to the range

	AfterID, BeforeID string   // ids between which the messages are
	IDs               []string // the messages wanted

	After, Before string // ids that the page follows, or goes before
	Last          bool   // the page is at the end of what is asked for, not at its beginning
	Max           int    // messages of the page; 0: none, for the count
	MaxBytes      int    // of the page's stanzas, unless the first alone is larger; 0: no limit

	Match func(*Message) bool // if not nil: what a message must fulfil besides
	Words []string            // substrings of the text of every message that Match accepts, for the search index
}

// Page is the answer to a query, in the order of the archive.
type Page struct {
	Messages    []Message
	First, Last string // ids where the page begins and ends: its messages', or how far Match has looked; "" for none
	Complete    bool   // there is no more in the page's direction
	Counted     bool   // the range is small and has no Match
	Count       int    // messages of the range, if Counted
	Index       int    // of the page's first message in the range, if Counted
}

// Read returns a page of an archive. It reads several times: r should be
// consistent (fsm.Consistent). The work depends on the page, not on the size of
// the archive. Faults: NotFound if an id is not in the archive.
func Read(r fsm.Reader, q Query) (Page, error) {
	s := source{r: r, q: &q, mixed: HasPast(r, q.Owner)}
	all, err := s.filtered()
	if err != nil {
		return Page{}, err
	}
	part, err := s.narrowed(all, q.After, q.Before)
	if err != nil {
		return Page{}, err
	}
	var p Page
	s.collect(part, &p)
	if p.Count, p.Counted = s.count(all); p.Counted && len(p.Messages) > 0 {
		p.Index, _ = s.count(s.before(all, &p.Messages[0]))
	}
	return p, nil
}

// Ends returns the first and the last message of an archive; false if it is empty.
func Ends(r fsm.Reader, owner string) (first, last Message, ok bool) {
	s := source{r: r, q: &Query{Owner: owner}, mixed: HasPast(r, owner)}
	s.walk(whole, false, func(m *Message) bool { first, ok = *m, true; return false })
	s.walk(whole, true, func(m *Message) bool { last = *m; return false })
	return first, last, ok
}

// Each calls fn for the messages of an archive with numbers in [lo, hi), in order or in reverse, until fn returns false.
// Imported messages have no number and are left out.
func Each(r fsm.Reader, owner string, lo, hi uint64, reverse bool, fn func(m *Message) bool) {
	s := source{r: r, q: &Query{Owner: owner}}
	s.walk(span{lo: lo, hi: hi}, reverse, fn)
}

// span is a stretch of an archive: of the messages that were acknowledged here the numbers from lo on and below hi, and of those
// from another server the places from old on and before end. Together they are in the order of their times; at the same time
// the latter come first.
type span struct {
	lo, hi   uint64
	old, end place
}

var whole = span{hi: math.MaxUint64, end: endless}

// source is where a query's messages are found.
type source struct {
	r      fsm.Reader
	q      *Query
	mixed  bool      // the archive has messages from another server
	listed []Message // those of IDs, in order; nil without IDs

	retractions bool // messages other than retractions and corrections may be left out
	external    bool // moved messages were read
}

// filtered returns the span that the query's filter leaves, apart from With and Match.
func (s *source) filtered() (span, error) {
	all := whole
	if !s.q.Start.IsZero() {
		all.lo, all.old = FirstSince(s.r, s.q.Start), placeAt(s.q.Start)
	}
	if !s.q.End.IsZero() {
		all.hi, all.end = FirstSince(s.r, s.q.End.Add(1)), placeAt(s.q.End.Add(1))
	}
	for _, id := range s.q.IDs {
		m, err := s.find(id)
		if err != nil {
			return all, err
		}
		s.listed = append(s.listed, m)
	}
	slices.SortFunc(s.listed, func(a, b Message) int { return a.Compare(&b) })
	s.listed = slices.CompactFunc(s.listed, func(a, b Message) bool { return a.Compare(&b) == 0 })
	return s.narrowed(all, s.q.AfterID, s.q.BeforeID)
}

// narrowed returns what is left of a span between two ids.
func (s *source) narrowed(part span, after, before string) (span, error) {
	if after != "" {
		m, err := s.find(after)
		if err != nil {
			return part, err
		}
		part = s.after(part, &m)
	}
	if before != "" {
		m, err := s.find(before)
		if err != nil {
			return part, err
		}
		part = s.before(part, &m)
	}
	return part, nil
}

// after returns what is left of a span behind a message.
func (s *source) after(part span, m *Message) span {
	lo, old := m.Number+1, placeAt(m.Time.Add(1))
	if m.Number == 0 {
		lo, old = s.numberAfterImported(m), place{m.past.At, m.past.N + 1}
	}
	if part.lo = max(part.lo, lo); part.old.less(old) {
		part.old = old
	}
	return part
}

// before returns what is left of a span before a message.
func (s *source) before(part span, m *Message) span {
	hi, end := m.Number, placeAt(m.Time.Add(1))
	if m.Number == 0 {
		hi, end = s.numberAfterImported(m), m.past
	}
	if part.hi = min(part.hi, hi); end.less(part.end) {
		part.end = end
	}
	return part
}

// numberAfterImported is FirstSince for an imported message. That is normally older than all others, which saves the search.
func (s *source) numberAfterImported(m *Message) uint64 {
	lo, final := movedSince(s.r, m.Time)
	if final {
		return lo
	}
	if _, oldest, ok := next(s.r, lo); !ok || !oldest.Before(m.Time) {
		return lo
	}
	return FirstSince(s.r, m.Time)
}

// Compare compares the positions of two messages of an archive.
func (m *Message) Compare(other *Message) int {
	if m.Number != 0 && other.Number != 0 {
		return cmp.Compare(m.Number, other.Number)
	}
	return cmp.Or(m.Time.Compare(other.Time), cmp.Compare(m.Number, other.Number), cmp.Compare(m.past.N, other.past.N))
}

func (s *source) find(id string) (Message, error) {
	m, ok := ByID(s.r, s.q.Owner, id)
	if !ok {
		return m, fault.New(fault.NotFound, "archive.read", s.q.Owner, "there is no message with the id "+id)
	}
	return m, nil
}

// walk calls fn for the messages of a span, in order or back from the end, until fn returns false.
func (s *source) walk(part span, back bool, fn func(m *Message) bool) {
	if s.listed != nil {
		s.walkListed(part, back, fn)
		return
	}
	own := func(fn func(m *Message) bool) { s.walkNumbered(part, back, fn) }
	if !s.mixed {
		own(fn)
		return
	}
	pull, stop := iter.Pull(func(yield func(*Message) bool) {
		s.scanImportedCandidates(part, back, func(at place) bool {
			m := pastMessage(s.q.Owner, at, PastMessages.Value(s.r, pastKey{s.q.Owner, at}))
			return yield(&m)
		})
	})
	defer stop()
	old, more := pull()
	going := true
	own(func(m *Message) bool {
		for ; more && (old.Compare(m) < 0) != back; old, more = pull() {
			if going = fn(old); !going {
				return false
			}
		}
		going = fn(m)
		return going
	})
	for ; more && going; old, more = pull() {
		going = fn(old)
	}
}

// scan calls fn for the numbers of a span.
func (s *source) scan(part span, back bool, fn func(n uint64) bool) {
	if part.lo >= part.hi {
		return
	}
	var index fsm.Range[[]byte, []byte]
	if owner, with := s.q.Owner, s.q.With; with == "" {
		index = storedRange(storedArchives.Range(s.r, owner), archives, archiveKey{owner, part.lo}, archiveKey{owner, part.hi}, back)
	} else {
		index = storedRange(storedWith.Range(s.r, owner, with), withTable, withKey{owner, with, part.lo}, withKey{owner, with, part.hi}, back)
	}

	for key, value := range index.All() {
		skipped := s.retractions && isPlain(value)
		if !skipped && !fn(numberOf(key)) {
			return
		}
	}
}

// storedRange narrows a range of the stored rows of t to the keys in [from, before).
func storedRange[K, V any](g fsm.Range[[]byte, []byte], t *fsm.Table[K, V], from, before K, back bool) fsm.Range[[]byte, []byte] {
	g = g.From(t.EncodeKey(from)).Before(t.EncodeKey(before))
	if back {
		return g.Backward()
	}
	return g
}

// scanPast calls fn for the places of the messages from another server in a span.
func (s *source) scanPast(part span, back bool, fn func(at place) bool) {
	if !part.old.less(part.end) {
		return
	}
	var index fsm.Range[[]byte, []byte]
	if owner, with := s.q.Owner, s.q.With; with == "" {
		index = storedRange(storedPast.Range(s.r, owner), PastMessages, pastKey{owner, part.old}, pastKey{owner, part.end}, back)
	} else {
		index = storedRange(storedPastWith.Range(s.r, owner, with), pastWith, pastWithKey{owner, with, part.old}, pastWithKey{owner, with, part.end}, back)
	}

	for key := range index.Keys() {
		if !fn(placeOf(key)) {
			return
		}
	}
}

func (s *source) walkListed(part span, back bool, fn func(m *Message) bool) {
	list := slices.Clone(s.listed)
	if back {
		slices.Reverse(list)
	}
	for i := range list {
		m := &list[i]
		inside := m.Number >= part.lo && m.Number < part.hi
		if m.Number == 0 {
			inside = !m.past.less(part.old) && m.past.less(part.end)
		}
		if inside && (s.q.With == "" || s.q.With == m.Other(s.q.Owner)) && !fn(m) {
			return
		}
	}
}

// Other returns the bare JID that an owner exchanged a message with.
func (m *Message) Other(owner string) string {
	if m.To == owner {
		return m.From
	}
	return m.To
}

// collect fills the page with the first or the last messages of a span.
func (s *source) collect(part span, p *Page) {
	looked, bytes, last := 0, 0, Message{}
	limit := maxMatching
	if len(s.q.Words) > 0 {
		limit = maxSearched
	}

	p.Complete = true
	s.walk(part, s.q.Last, func(m *Message) bool {
		if looked++; s.q.Match != nil {
			if looked > limit {
				p.Complete = false
				return false
			}
			if last = *m; !s.q.Match(m) {
				return true
			}
		}
		bytes += len(m.XML)
		if len(p.Messages) >= s.q.Max || s.q.MaxBytes > 0 && bytes > s.q.MaxBytes && len(p.Messages) > 0 {
			p.Complete = false
			return false
		}
		p.Messages = append(p.Messages, *m)
		return true
	})
	s.mark(p, last, looked > limit)
}

// mark says where the page begins and ends. One that ended because Match had
// looked far enough goes as far as that, so that the next one goes on there.
func (s *source) mark(p *Page, last Message, far bool) {
	if s.q.Last {
		slices.Reverse(p.Messages)
	}
	if n := len(p.Messages); n > 0 {
		p.First, p.Last = p.Messages[0].ID(s.q.Owner), p.Messages[n-1].ID(s.q.Owner)
	}
	switch id := last.ID(s.q.Owner); {
	case !far || s.q.Max == 0:
	case len(p.Messages) == 0:
		p.First, p.Last = id, id
	case s.q.Last:
		p.First = id
	default:
		p.Last = id
	}
}

// count counts the messages of a span; false if there are too many, or only Match could tell.
func (s *source) count(part span) (n int, ok bool) {
	if s.q.Match != nil {
		return 0, false
	}
	if s.listed != nil {
		s.walkListed(part, false, func(*Message) bool { n++; return true })
		return n, true
	}
	s.scan(part, false, func(uint64) bool { n++; return n <= maxCount })
	if s.mixed && n <= maxCount {
		s.scanPast(part, false, func(place) bool { n++; return n <= maxCount })
	}
	if n > maxCount {
		return n, false
	}
	moved, ok := s.countMoved(part, maxCount+1-n)
	return n + moved, ok && n+moved <= maxCount
}
