package presence

import (
	"maps"
	"slices"
	"sync"
	"time"

	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/blocking/state"
	"muster/feature/contacts/following"
	rosterstate "muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router/presencestore"
)

// defaultCacheBytes bounds the cached circles until the node sets a size.
const defaultCacheBytes = 16 << 20

// source is where audiences are read from.
type source = fsm.Reader

// circle is who watches one subject.
type circle struct {
	watchers watcherSet  // bare; without those blocked as a whole
	rules    reach.Rules // the subject's, for single resources of both sides
}

// bytes estimates the memory of a cached circle.
func (c *circle) bytes() int {
	const overhead, perBlocked = 200, 80
	entries := len(c.rules.Blocked)
	if c.rules.Privacy != nil {
		for _, l := range c.rules.Privacy.Lists {
			entries += 2 * len(l.Items)
		}
	}
	return overhead + c.watchers.own.bytes() + perBlocked*entries
}

// audience knows the watchers of the subjects whose presence changed lately.
//
// hold is taken for reading while a row's change is posted to watchers, and for
// writing while a circle is forgotten. So a change of a subscription is posted
// either after a row's change that was told to the old circle, or before one
// that is told to the new circle: a watcher who lost a subject never hears of
// it after the parting unavailable.
type audience struct {
	hold   sync.RWMutex
	source func() source

	mu      sync.Mutex
	cached  map[jid.JID]*circle
	shared  map[string]*colleagues // of the cached circles
	total   int                    // bytes
	limit   int                    // bytes
	parted  map[jid.JID][]parting
	cleaned time.Time
}

// parting is an unavailable that was told to a circle a moment ago.
type parting struct {
	resource string
	at       time.Time
	told     *circle
}

// memory is for how long partings are remembered: longer than the change feed and an actor lag behind the log.
const memory = 5 * time.Second

func newAudience(from func() source) *audience {
	return &audience{source: from, limit: defaultCacheBytes, cached: map[jid.JID]*circle{}, shared: map[string]*colleagues{}, parted: map[jid.JID][]parting{}}
}

// part notes that a circle is told of a resource's end.
func (a *audience) part(subject jid.JID, resource string, told *circle) {
	now := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Sub(a.cleaned) > memory {
		a.cleaned = now
		maps.DeleteFunc(a.parted, func(_ jid.JID, list []parting) bool { return now.Sub(list[len(list)-1].at) > memory })
	}
	a.parted[subject] = append(a.parted[subject], parting{resource, now, told})
}

// returned forgets the earlier ends of a resource that is available again.
func (a *audience) returned(subject jid.JID, resource string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if left := slices.DeleteFunc(a.parted[subject], func(p parting) bool { return p.resource == resource }); len(left) > 0 {
		a.parted[subject] = left
	} else {
		delete(a.parted, subject)
	}
}

// unheard returns which of the resources that ended a moment ago the watcher
// was not told of: it had lost the subject in the state already, but not yet in the change feed.
func (a *audience) unheard(subject, watcher jid.JID, gone []presencestore.Gone) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	var out []string
	for _, g := range gone {
		heard := slices.ContainsFunc(a.parted[subject], func(p parting) bool {
			return p.resource == g.Resource && p.told.watchers.contains(watcher)
		})
		if !heard && time.Since(g.At) < memory {
			out = append(out, g.Resource)
		}
	}
	return out
}

// tell calls fn with the subject's circle, which stays valid meanwhile.
func (a *audience) tell(subject jid.JID, fn func(*circle)) {
	a.hold.RLock()
	defer a.hold.RUnlock()
	fn(a.of(subject))
}

// lookup returns the subject's circle if it is cached.
func (a *audience) lookup(subject jid.JID) *circle {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.cached[subject]
}

func (a *audience) of(subject jid.JID) *circle {
	c := a.lookup(subject)
	if c != nil {
		return c
	}
	c = a.load(subject)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.cached[subject] == nil {
		a.makeRoom(c.bytes())
		a.retain(subject, c)
	}
	return c
}

// warm caches the circle of an online subject while the cache has space. A change of presence does that too, but after
// a snapshot has emptied the cache, idle users would cost a roster read for each watcher that attaches.
func (a *audience) warm(subject jid.JID) {
	a.mu.Lock()
	wanted := a.cached[subject] == nil && a.total < a.limit*3/4
	a.mu.Unlock()

	if wanted && a.hold.TryRLock() { // the caller may hold it already
		defer a.hold.RUnlock()
		a.of(subject)
	}
}

// makeRoom drops arbitrary circles until n more bytes fit.
func (a *audience) makeRoom(n int) {
	for subject, c := range a.cached {
		if a.total+n <= a.limit {
			return
		}
		a.release(subject, c)
	}
}

// forget drops the subject's circle, after those who are being told have been told.
func (a *audience) forget(subject jid.JID) { a.forgetAnd(subject, func() {}) }

// forgetAnd is forget, and calls then before the new circle receives any change.
func (a *audience) forgetAnd(subject jid.JID, then func()) {
	a.hold.Lock()
	defer a.hold.Unlock()
	defer then()
	a.mu.Lock()
	defer a.mu.Unlock()
	if c := a.cached[subject]; c != nil {
		a.release(subject, c)
	}
}

// forgetAll is forget for every subject.
func (a *audience) forgetAll() {
	a.hold.Lock()
	defer a.hold.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	clear(a.cached)
	clear(a.shared)
	a.total = 0
}

// SetCacheBytes limits the memory of the cached watcher sets.
func (f *Feature) SetCacheBytes(bytes int64) {
	a := f.audience
	a.mu.Lock()
	defer a.mu.Unlock()
	a.limit = int(bytes)
	a.makeRoom(0)
}

// privacy returns the subject's rules, and whether the subject has presence at all.
func privacy(r fsm.Reader, subject jid.JID) (rules reach.Rules, enabled bool) {
	if u, ok := user.Summarize(r, subject.String()); !ok || !u.Presence {
		return reach.Rules{Owner: subject}, false
	}
	return reach.Load(r, subject), true
}

// authorized reports whether a contact in the subject's roster may see the subject's presence.
func authorized(item *rosterstate.Item, blocked []jid.JID) bool {
	return item.Sub.HasFrom() && !state.Blocked(blocked, item.Contact)
}

func (a *audience) load(subject jid.JID) *circle {
	r := a.source()
	rules, enabled := privacy(r, subject)
	if !enabled {
		return &circle{rules: rules}
	}
	c, roster := &circle{rules: rules}, rosterstate.OwnItems
	if g := a.colleaguesOf(r, subject); g != nil {
		if self, member := g.index(subject); member && len(rules.Blocked) == 0 {
			c.watchers.colleagues, c.watchers.self = g, self
		} else {
			roster = rosterstate.Items
		}
	}
	items := roster(r, subject)
	watchers := make([]jid.JID, 0, len(items))
	for i := range items {
		if authorized(&items[i], rules.Blocked) && !c.watchers.contains(items[i].Contact) {
			watchers = append(watchers, items[i].Contact)
		}
	}
	c.watchers.own = newJIDSet(subject.Domain, c.addFollowers(r, watchers))
	return c
}

// shows reports whether the watcher may see the subject's presence, and returns the subject's rules. A login or
// takeover calls it for every contact, so a miss reads only one roster item: a full cache must not reload whole rosters.
func (a *audience) shows(subject, watcher jid.JID) (_ *reach.Rules, ok bool) {
	if c := a.lookup(subject); c != nil {
		return &c.rules, c.watchers.contains(watcher)
	}
	r := a.source()
	rules, enabled := privacy(r, subject)
	item, _ := rosterstate.Get(r, subject, watcher)
	watches := item.Sub.HasFrom() || following.Watches(r, watcher, subject)
	return &rules, enabled && watches && !state.Blocked(rules.Blocked, watcher)
}
