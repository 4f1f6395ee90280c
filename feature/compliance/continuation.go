package compliance

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"time"

	"muster/feature/records/state"
)

// A user's stays follow from all joins, leaves and retrievals of history: a join of any age may lack its leave, and a
// retrieval may cover any earlier time. So the first page of a search reads those, and hands the stays on to the next.

// Bounds of the continuations on a node. A page whose continuation is gone, or on another node, reads the stays again.
const (
	maxContinuations = 64
	continuationLife = time.Hour
)

// continuations are the selections of the next pages of recent searches, oldest first.
type continuations struct {
	mu  sync.Mutex
	all []continuation
}

type continuation struct {
	selection
	external bool // the stays include those in the external store
	stored   time.Time
}

// continues reports whether q asks for the continuation's page, of any size.
func (c *continuation) continues(q state.Query, external bool) bool {
	same := c.external == external && c.After.Compare(q.After) == 0
	q.After, q.Max = c.After, c.Max
	return same && reflect.DeepEqual(q, c.Query)
}

func (cs *continuations) get(q state.Query, external bool) (selection, bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.all = slices.DeleteFunc(cs.all, func(c continuation) bool { return time.Since(c.stored) > continuationLife })
	for _, c := range slices.Backward(cs.all) {
		if c.continues(q, external) {
			c.Query = q
			return c.selection, true
		}
	}
	return selection{}, false
}

func (cs *continuations) put(sel selection, external bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.all = append(slices.Delete(cs.all, 0, max(len(cs.all)+1-maxContinuations, 0)), continuation{sel, external, time.Now()})
}

// find returns a page as source.page does. With rooms, participants also match the room messages that they received,
// and unknown is the gap if a node did not list its rooms.
func (s source) find(ctx context.Context, q state.Query, rooms bool, enough func() bool) (page state.Page, unknown state.Gap, err error) {
	if !rooms || len(q.Participant) == 0 {
		page, err = s.page(ctx, selection{Query: q}, enough)
		return page, unknown, err
	}
	sel, continued := s.continuations.get(q, s.external != nil)
	if !continued {
		if sel, err = s.withRooms(ctx, q); err != nil {
			return page, unknown, err
		}
	}
	if page, err = s.page(ctx, sel, enough); err == nil && !page.Next.IsZero() {
		sel.moveTo(page.Next)
		s.continuations.put(sel, s.external != nil)
	}
	return page, sel.unknown, err
}
