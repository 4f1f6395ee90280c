package gramindex

import (
	"iter"
	"slices"
)

// Selection tells which keys cannot match a query. It reads a segment when it first needs it. A nil Selection excludes nothing.
type Selection struct {
	series   Series
	query    Query
	firsts   []Key
	excluded map[int][]Range // by segment, in order
	recent   Range           // that has excluded the last key
}

// Select returns the selection of a query, or nil if the index cannot help.
func (s Series) Select(q Query) *Selection {
	if s.Files == nil || len(q.conditions) == 0 {
		return nil
	}

	firsts := s.Segments()
	if len(firsts) == 0 {
		return nil
	}
	return &Selection{series: s, query: q, firsts: firsts, excluded: map[int][]Range{}}
}

// Excludes reports whether the row at a key cannot match.
func (s *Selection) Excludes(k Key) bool {
	if s == nil {
		return false
	}
	if s.recent.contains(k) {
		return true
	}

	for _, r := range s.excludedIn(s.segmentOf(k)) {
		if r.contains(k) {
			s.recent = r
			return true
		}
	}
	return false
}

// Candidates yields the parts of a range that are not excluded, in order.
func (s *Selection) Candidates(within Range) iter.Seq[Range] {
	return func(yield func(Range) bool) {
		rest := within
		for gap := range s.excludedAround(within) {
			if !gap.From.less(rest.To) {
				break
			}
			if rest.From.less(gap.From) && !yield(Range{rest.From, gap.From}) {
				return
			}
			if rest.From.less(gap.To) {
				rest.From = gap.To
			}
		}

		if rest.From.less(rest.To) {
			yield(rest)
		}
	}
}

// excludedAround yields the excluded ranges of the segments that a range touches.
func (s *Selection) excludedAround(r Range) iter.Seq[Range] {
	return func(yield func(Range) bool) {
		if s == nil {
			return
		}

		for i := s.segmentOf(r.From); i < len(s.firsts) && s.firsts[i].less(r.To); i++ {
			for _, gap := range s.excludedIn(i) {
				if !yield(gap) {
					return
				}
			}
		}
	}
}

// segmentOf returns the last segment that begins at or below a key, or else the first.
func (s *Selection) segmentOf(k Key) int {
	i, found := slices.BinarySearchFunc(s.firsts, k, Key.Compare)
	if found {
		return i
	}
	return max(i-1, 0)
}

func (s *Selection) excludedIn(segment int) []Range {
	ranges, known := s.excluded[segment]
	if known {
		return ranges
	}

	_ = s.series.use(s.firsts[segment], func(stored *segmentFile) error { // what cannot be read excludes nothing
		if stored.applied > s.series.Applied {
			return nil // it may lack rows that the view still has
		}

		matching, err := stored.matching(s.query)
		if err == nil {
			ranges = stored.rangesWithout(matching)
		}
		return err
	})
	s.excluded[segment] = ranges
	return ranges
}

// rangesWithout returns the ranges of all other blocks, with adjacent ones joined.
func (h *header) rangesWithout(blocks blockSet) (ranges []Range) {
	for i := range h.blocks() {
		last := len(ranges) - 1
		switch {
		case blocks&(1<<i) != 0:
		case last >= 0 && ranges[last].To == h.bounds[i]:
			ranges[last].To = h.bounds[i+1]
		default:
			ranges = append(ranges, Range{h.bounds[i], h.bounds[i+1]})
		}
	}
	return ranges
}
