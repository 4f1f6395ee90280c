package activity

import (
	"context"
	"strings"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/internal/model/usage"
	"muster/internal/phrase"
	"muster/internal/rpc"
	"muster/internal/silence"
	"muster/log"
)

// Below log.LastLogins, nothing is replicated, so a reader asks the nodes for their login histories.
const (
	askPage rpc.Node[string, *page] = "activity.page" // the users after a JID

	askTime      = 5 * time.Second
	pageBytes    = 256 << 10            // of JIDs and their activity in one answer, well below a link's frame
	entryBytes   = 64                   // of an encoded Activity
	cachePerUser = 2 * time.Millisecond // a census is reused for a time in proportion to its cost
)

var textMissing = phrase.New("activity.missing", "The logins at %s are missing, because there was no answer; check the nodes with muster status.")

// page is a part of one node's records.
type page struct {
	Users map[string]usage.Activity
	Next  string // the request for the next page; "": this is the last
}

// census is the nodes' answers. It does not change once it is stored.
type census struct {
	users   map[string]usage.Activity
	missing []string // names of the nodes that did not answer
	expires time.Time
}

func (f *Feature) answerPage(after string) *page {
	out, size := page{Users: map[string]usage.Activity{}}, 0
	err := f.host.LoginHistory().EachActive(after, func(user string, a usage.Activity) bool {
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

// Gather makes Of and ActiveUsers include the logins that are not replicated. It returns a warning that names the
// nodes whose logins are missing, or "".
func (f *Feature) Gather(ctx context.Context) string {
	if cluster.AtLeast(f.r.State(), log.LastLogins) {
		f.census.Store(nil)
		return ""
	}

	c := f.census.Load()
	if c == nil || !time.Now().Before(c.expires) {
		c = f.takeCensus(ctx)
		f.census.Store(c)
	}
	if len(c.missing) == 0 {
		return ""
	}
	silence.Note(ctx, c.missing...)
	return textMissing.Text(strings.Join(c.missing, ", "))
}

// gathered returns the users of the last census, unless their activity is replicated.
func (f *Feature) gathered() map[string]usage.Activity {
	if c := f.census.Load(); c != nil && !cluster.AtLeast(f.r.State(), log.LastLogins) {
		return c.users
	}
	return nil
}

func (f *Feature) takeCensus(ctx context.Context) *census {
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

	c := &census{users: map[string]usage.Activity{}}
	for i, n := range nodes {
		if !complete[i] {
			c.missing = append(c.missing, n.Name)
		}
		for _, p := range pages[i] {
			for user, a := range p.Users { // order: merging commutes
				c.users[user] = c.users[user].Merge(a)
			}
		}
	}
	c.expires = time.Now().Add(cachePerUser * time.Duration(len(c.users)))
	return c
}

func (f *Feature) askNode(ctx context.Context, node uint32) (pages []page, complete bool) {
	for after := ""; ; {
		p, err := f.r.CallNode(ctx, node, askPage, after)
		if err != nil || p == nil {
			return pages, false
		}

		pages = append(pages, *p)
		after = p.Next
		if after == "" {
			return pages, true
		}
	}
}
