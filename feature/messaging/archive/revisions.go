package archive

import (
	"cmp"
	"context"
	"sync"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	"muster/fsm"
	"muster/router"
)

// revisions is an actor's index of retractions and corrections.
type revisions struct {
	mu    sync.Mutex // held by a query while it runs outside the actor
	index revision.Index
}

type revisionsKey struct{}

func revisionsOf(c *router.Ctx) *revisions {
	return router.Value(c.Actor, revisionsKey{}, func() *revisions { return &revisions{} })
}

// read returns a page with retractions and corrections applied. A search finds only the current version of a message.
func (x *revisions) read(ctx context.Context, r fsm.Reader, req *request, room bool) (message.Page, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	view, q := x.index.Archive(ctx, r, req.Owner, room).Within(req.readable), req.Query
	search := len(q.Words) > 0
	if search {
		q.Match = func(m *message.Message) bool { return req.Match(m) && view.Apply(new(*m)) == revision.Current }
	}
	page, err := message.Read(r, q)
	for err == nil && !search && !applyWithinLimit(view, page.Messages) {
		q.Max = len(page.Messages) / 2
		page, err = message.Read(r, q)
	}
	return page, cmp.Or(err, view.Err())
}

// applyWithinLimit returns false if corrections make a page of several messages too large.
func applyWithinLimit(view *revision.View, page []message.Message) bool {
	size := 0
	for i := range page {
		view.Apply(&page[i])
		if size += len(page[i].XML); size > pageBytes && len(page) > 1 {
			return false
		}
	}
	return true
}

// Existing calls done with the IDs whose messages are in the archive of c's room and not retracted.
func (f *Feature) Existing(c *router.Ctx, ids []string, done func(c *router.Ctx, existing []string, err error)) {
	var existing []string
	x, room := revisionsOf(c), c.User().String()
	f.view(c, func(ctx context.Context, r fsm.Reader) error {
		x.mu.Lock()
		defer x.mu.Unlock()
		view := x.index.Archive(ctx, r, room, true)
		for _, id := range ids {
			if m, ok := message.ByID(r, room, id); ok && view.Apply(&m) != revision.Retracted {
				existing = append(existing, id)
			}
		}
		return view.Err()
	}, func(c *router.Ctx, err error) { done(c, existing, err) })
}
