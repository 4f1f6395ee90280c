package state

import (
	"math"
	"slices"

	"muster/fsm"
	"muster/internal/gramindex"
)

// Bounds of a page.
const (
	MaxPageBytes = 4 << 20 // of stanzas, beyond which a page ends early
	indexBatch   = 512     // positions that are read from an index at once

	skipsPerRecord = 32      // positions that the search index excludes in the time that one record takes
	maxCandidates  = 200_000 // records that a search reads in order of number, in about a second
)

// Search returns a page of the records on this node. It examines about budget records at most. If r is a fsm.View, it
// skips the records that the search index excludes, and may exceed the budget to complete the page.
func Search(r fsm.Reader, q Query, budget int) Page {
	q.Participant, q.WithNames = withRooms(r, q.Participant), withRooms(r, q.WithNames)
	s := search{r: r, q: q, selection: SearchIndex(r).Select(q.indexQuery())}
	subjects, prefixes := q.Subjects()
	for _, subject := range subjects {
		s.ranges = append(s.ranges, Stay{Room: subject})
	}
	for _, prefix := range prefixes {
		s.ahead = append(s.ahead, positionsUnder(r, prefix, &q)...)
	}
	slices.SortFunc(s.ahead, q.Order)
	s.ahead = slices.Compact(s.ahead)
	if s.ranges == nil {
		s.ranges = q.Stays
	}

	everyRecord := len(s.ranges) == 0
	if everyRecord {
		s.ranges = []Stay{{}}
	}

	// A short walk answers a query with many matches or a narrow time range. Any other has few candidates, if it has matches.
	finished := everyRecord && s.selection != nil && (s.walk(budget, 1) || s.readCandidates())
	if !finished && !s.walk(budget, skipsPerRecord) {
		s.page.Next = s.q.After
	}
	return s.page
}

// search fills one page. q.After is how far it has come.
type search struct {
	r         fsm.Reader
	q         Query
	selection *gramindex.Selection
	ranges    []Stay     // of the table index; Room is any subject
	ahead     []Position // of a duty's conversations, in order

	page Page
	size int // of the page's stanzas
}

// walk goes on in order of position, and reports whether it has finished the page within a budget of records. A number
// of excluded positions counts as one record.
func (s *search) walk(budget, skipsPerRecord int) (finished bool) {
	for examined, skipped := 0, 0; ; {
		for len(s.ahead) > 0 && !s.q.reaches(s.ahead[0]) {
			s.ahead = s.ahead[1:]
		}

		batch := slices.Clone(s.ahead[:min(len(s.ahead), indexBatch)])
		for _, part := range s.ranges {
			batch = append(batch, positions(s.r, part.Room, s.q.within(part))...)
		}
		slices.SortFunc(batch, s.q.Order)
		batch = slices.Compact(batch)

		for _, at := range batch[:min(len(batch), indexBatch)] {
			if s.selection.Excludes(gramindex.Key{Low: at.Number}) {
				skipped++
				s.q.After = at
				continue
			}

			examined++
			if !s.examine(at) {
				return true
			}
		}

		if len(batch) < indexBatch {
			return true
		}
		if examined+skipped/skipsPerRecord >= budget {
			return false
		}
	}
}

// examine adds a record to the page if it matches. It returns false if the page has no room for it.
func (s *search) examine(at Position) bool {
	if rec, ok := Get(s.r, at.Number); ok && s.q.Matches(&rec) {
		if len(s.page.Records) >= s.q.Max || s.size > MaxPageBytes {
			s.page.Next = s.q.After
			return false
		}

		s.page.Records = append(s.page.Records, rec)
		s.size += len(rec.XML)
	}

	s.q.After = at
	return true
}

// readCandidates finishes the page from all records that the search index does not exclude, unless those are too many.
func (s *search) readCandidates() (finished bool) {
	ranges, few := s.candidates()
	if !few {
		return false
	}

	var matches []Position
	for _, part := range ranges {
		Each(s.r, part.From.Low, func(rec *Record) bool {
			inside := rec.Number < part.To.Low
			if inside && s.q.Matches(rec) {
				matches = append(matches, rec.Position())
			}
			return inside
		})
	}

	slices.SortFunc(matches, s.q.Order)
	for _, at := range matches {
		if !s.examine(at) {
			break
		}
	}
	return true
}

// candidates returns the ranges of numbers that the search index does not exclude, if they have at most maxCandidates records.
func (s *search) candidates() (ranges []gramindex.Range, few bool) {
	count := 0
	for part := range s.selection.Candidates(gramindex.Range{To: gramindex.Key{Low: math.MaxUint64}}) {
		before := count
		count += Records.Range(s.r).From(part.From.Low).Before(part.To.Low).Limit(maxCandidates + 1 - count).Count()

		if count > maxCandidates {
			return nil, false
		}
		if count > before {
			ranges = append(ranges, part)
		}
	}
	return ranges, true
}
