package console

import (
	"context"
	"fmt"
	"hash/fnv"
	"time"

	"muster/edges/http"
	"muster/internal/fault"
)

// Pages show live state. The server tells them when something has changed, and they fetch their parts anew.
const (
	liveEvery  = 3 * time.Second
	liveAtMost = 30 * time.Second // without a word, since some of what pages show is in no picture
)

// follow tells a page when to look again, until its session ends.
func follow(q *request) error {
	had, err := q.Cookie(cookie)
	if err != nil {
		return err
	}
	return http.Follow(q.w, q.Request, liveEvery, func(ctx context.Context) ([]http.Event, error) {
		if s, ok := q.c.read(had.Value); !ok || q.c.role(s) != q.role {
			return nil, fault.New(fault.Unauthorized, "console.live", q.who.User, q.texts.say("error.session"))
		}
		p := q.c.watch.now(ctx, askTime)
		if p == nil {
			return nil, ctx.Err()
		}
		return []http.Event{{Name: "change", Data: fmt.Sprintf("%x", p.mark(q.c.o.State.Index()))}}, nil
	})
}

// snapshot marks a page of which only the frame is live. A refresh must not run its operation
// again: an audited read changes the state, which would trigger the next refresh.
func snapshot(page func(*request) error) func(*request) error {
	return func(q *request) error {
		q.isSnapshot = true
		if q.live() {
			return showFeatures(q)
		}
		return page(q)
	}
}

// mark differs when something that pages show has changed.
func (p *picture) mark(index uint64) uint64 {
	h := fnv.New64a()
	fmt.Fprint(h, index, p.Status.Sessions, p.Status.Ready, p.At.Truncate(liveAtMost).Unix())
	fmt.Fprint(h, p.Status.Reason, p.Status.Faults)
	for _, n := range p.Nodes {
		fmt.Fprint(h, n.Withdrawn)
	}
	for _, a := range p.Status.Alarms {
		fmt.Fprint(h, a.Name, a.Severity, a.Reason, a.On, a.LastHeard)
	}
	fmt.Fprint(h, p.Status.Silent)
	for _, n := range p.Status.Nodes {
		fmt.Fprint(h, n.Name, n.Up, n.Reachable, n.State, n.Reason)
	}
	for _, f := range p.Figures {
		fmt.Fprint(h, f.Node, f.Connections, f.Ready, f.Reason)
		for _, c := range f.Certificates {
			fmt.Fprint(h, c.Fingerprint, c.Given, c.Problem)
		}
		for _, s := range f.Services {
			fmt.Fprint(h, s.Name, s.State)
		}
	}
	return h.Sum64()
}
