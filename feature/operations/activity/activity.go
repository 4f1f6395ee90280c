// Package activity shows which users have logged in, and how many are active by day and by user group.
//
// Callers: the console's overview, the users report and the installation checklist. Invariants: it stores nothing in
// the log; each node knows its own clients (package history), and a result names the nodes that did not answer.
package activity

import (
	"context"
	"math"
	"sync"
	"time"

	"muster/auth/history"
	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/jobs"
)

const (
	askPage rpc.Node[string, *page] = "activity.page" // the users after a JID

	askTime      = 5 * time.Second
	pageBytes    = 256 << 10            // of JIDs and their activity in one answer, well below a link's frame
	entryBytes   = 64                   // of an encoded Activity
	cachePerUser = 2 * time.Millisecond // a census is reused for a time in proportion to its cost
	sampleEvery  = time.Hour            // for sessions that outlast the day of their login
)

// Host is what the feature needs of its node.
type Host interface{ LoginHistory() *history.Book }

// Census is the activity of all users.
type Census struct {
	Users   map[string]history.Activity // by bare JID; read-only
	Missing []string                    // names of the nodes that did not answer
}

// Feature counts active users.
type Feature struct {
	r    *router.Router
	host Host // nil without a node

	mu      sync.Mutex
	cached  Census
	expires time.Time
}

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r, f.host = reg.Router(), router.Part[Host](reg.Env())
	if f.host != nil {
		reg.OnCallNode(askPage, f.answerPage)
		reg.Schedule(router.Job{Name: "activity", Where: jobs.EveryNode, Every: sampleEvery, Delayed: true, Step: f.sampleSessions})
	}
	return nil
}

func (f *Feature) sampleSessions(context.Context) (bool, error) {
	for _, s := range f.r.SessionList(math.MaxInt) {
		if who, err := jid.Parse(s.JID); err == nil {
			f.host.LoginHistory().Connected(who.Bare().String(), time.Now())
		}
	}
	return false, nil
}

// page is a part of one node's records.
type page struct {
	Users map[string]history.Activity
	Next  string // the request for the next page; "": this is the last
}

func (f *Feature) answerPage(after string) *page {
	out, size := page{Users: map[string]history.Activity{}}, 0
	err := f.host.LoginHistory().EachActive(after, func(user string, a history.Activity) bool {
		out.Users[user] = a
		size += len(user) + entryBytes
		if size >= pageBytes {
			out.Next = user
		}
		return out.Next == ""
	})
	if err != nil {
		return nil // the node counts as missing
	}

	return &out
}

// Census asks all nodes, unless it has just done so.
func (f *Feature) Census(ctx context.Context) Census {
	f.mu.Lock()
	cached, fresh := f.cached, time.Now().Before(f.expires)
	f.mu.Unlock()
	if fresh {
		return cached
	}

	census := f.askNodes(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cached, f.expires = census, time.Now().Add(cachePerUser*time.Duration(len(census.Users)))
	return census
}

func (f *Feature) askNodes(ctx context.Context) Census {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()

	nodes := cluster.Serving(cluster.Nodes(f.r.State()))
	pages, complete := make([][]page, len(nodes)), make([]bool, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		if n.Up {
			asking.Go(func() { pages[i], complete[i] = f.askNode(ctx, n.ID) })
		}
	}
	asking.Wait()

	census := Census{Users: map[string]history.Activity{}}
	for i, n := range nodes {
		if !complete[i] {
			census.Missing = append(census.Missing, n.Name)
		}
		for _, p := range pages[i] {
			for user, a := range p.Users { // order: merging commutes
				census.Users[user] = census.Users[user].Merge(a)
			}
		}
	}
	return census
}

func (f *Feature) askNode(ctx context.Context, node uint32) (pages []page, complete bool) {
	for after := ""; ; {
		p, err := f.r.CallNode(ctx, node, askPage, after)
		if err != nil || p == nil {
			return pages, false
		}

		pages, after = append(pages, *p), p.Next
		if after == "" {
			return pages, true
		}
	}
}
