package compliance

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"muster/feature/records/state"
	"muster/fsm"
)

// scanBudget is the number of records on the node that one step of a search examines.
const scanBudget = 20_000

// source is the whole record: the node's part, and that of the external store if there is one.
type source struct {
	messages fsm.Reader
	external state.Store // nil: none

	// occupied returns the rooms that a bare JID is in now, and whether all nodes answered; nil: there are no rooms.
	occupied func(ctx context.Context, user string) (rooms []string, complete bool)

	storedGaps    func() storedGaps // cached; nil: they are read each time
	continuations *continuations    // required by find
}

func (f *Feature) source() source {
	return source{f.r.Messages(), f.external(), f.occupied, *f.storedGaps.Load(), &f.continuations}
}

// partial reports whether records have moved to an external store that this source does not read.
func (s source) partial() bool {
	return s.external == nil && state.ExportCursor(s.messages).Dropped > 0
}

// span returns the times of the oldest and the newest record; zero if there is none, or the external store does not answer quickly.
func (s source) span(ctx context.Context) (oldest, newest time.Time) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for i, end := range []*time.Time{&oldest, &newest} {
		page, err := s.page(ctx, selection{Reverse: i == 1, Max: 1}, func() bool { return false })
		if err != nil || len(page.Records) == 0 {
			return time.Time{}, time.Time{}
		}
		*end = page.Records[0].Time
	}
	return oldest, newest
}

// read returns the next page of a query, which may be short.
func (s source) read(ctx context.Context, q state.Query) (state.Page, error) {
	if err := ctx.Err(); err != nil {
		return state.Page{}, err
	}
	if s.external == nil {
		return s.local(q)
	}
	local, err := s.unexported(q) // first: meanwhile records move to the store, not back
	if err != nil {
		return state.Page{}, err
	}
	remote, err := s.external.Search(ctx, q)
	if err != nil {
		return state.Page{}, err
	}
	return merge(&q, local, remote), nil
}

// local returns a page of the node's records, from a view so that the search index is used.
func (s source) local(q state.Query) (state.Page, error) {
	view, release, err := fsm.Consistent(s.messages)
	if err != nil {
		return state.Page{}, err
	}
	defer release()

	return state.Search(view, q, scanBudget), nil
}

// unexported returns a page that has at least the records at or above the export cursor.
func (s source) unexported(q state.Query) (page state.Page, err error) {
	view, release, err := fsm.Consistent(s.messages)
	if err != nil {
		return page, err
	}
	defer release()
	examined, size := 0, 0
	state.Each(view, state.ExportCursor(view).Next, func(r *state.Record) bool {
		if examined++; q.Matches(r) {
			page.Records, size = append(page.Records, *r), size+len(r.XML)
		}
		return examined < scanBudget && size < state.MaxPageBytes
	})
	if examined >= scanBudget || size >= state.MaxPageBytes { // the exporter is far behind
		return state.Search(view, q, scanBudget), nil
	}
	return page, nil
}

// merge joins pages up to the place that all have reached.
func merge(q *state.Query, pages ...state.Page) (out state.Page) {
	for _, p := range pages {
		if !p.Next.IsZero() && (out.Next.IsZero() || q.Order(p.Next, out.Next) < 0) {
			out.Next = p.Next
		}
		out.Records, out.Gaps = append(out.Records, p.Records...), joinGaps(out.Gaps, p.Gaps)
	}
	slices.SortStableFunc(out.Records, func(a, b state.Record) int { return q.Order(a.Position(), b.Position()) })
	type message struct { // a restored cluster gives out numbers again, so they need the time
		micros     int64
		number     uint64
		reader, of string // instead of the number: a hold copies an acknowledgement again once its record has left the nodes
	}
	seen := map[message]bool{}
	out.Records = slices.DeleteFunc(out.Records, func(r state.Record) bool {
		id := message{micros: r.Time.UnixMicro(), number: cmp.Or(r.Archive, r.Number)}
		if r.Type == state.Acknowledgement {
			_, request, _ := strings.Cut(string(r.XML), "<acknowledged ")
			id = message{micros: id.micros, reader: r.Sender(), of: request}
		}
		repeated := seen[id]
		seen[id] = true
		return repeated || !out.Next.IsZero() && q.Order(r.Position(), out.Next) > 0
	})
	if len(out.Records) > q.Max {
		out.Records, out.Next = out.Records[:q.Max], out.Records[q.Max-1].Position()
	}
	return out
}

// joinGaps adds gaps to those of earlier reads. Reindexing shortens its gap with every read, so it is widened and not repeated.
func joinGaps(all, more []state.Gap) []state.Gap {
	for _, g := range more {
		if at := slices.IndexFunc(all, func(h state.Gap) bool { return h.Kind == g.Kind && h.Start.Equal(g.Start) }); at < 0 {
			all = append(all, g)
		} else if !all[at].End.IsZero() && (g.End.IsZero() || g.End.After(all[at].End)) {
			all[at].End = g.End
		}
	}
	return all
}

// page returns q.Max records, or fewer at the end of the result or when enough reports true.
func (s source) page(ctx context.Context, q selection, enough func() bool) (out state.Page, err error) {
	for size := 0; ; {
		part, err := s.step(ctx, q)
		if err != nil {
			return out, err
		}
		for i := range part.Records {
			size += len(part.Records[i].XML)
		}
		out.Records, out.Next, out.Gaps = append(out.Records, part.Records...), part.Next, joinGaps(out.Gaps, part.Gaps)
		q.moveTo(part.Next)
		if q.Max -= len(part.Records); q.Max <= 0 || part.Next.IsZero() || size > state.MaxPageBytes || enough() {
			return out, nil
		}
	}
}
