package alert

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/feature/messaging/push/state"
	"muster/internal/jid"
	"muster/internal/process/metric"
	"muster/router"
)

const (
	// Hold is how long the user has to read a message at another client.
	Hold = 30 * time.Second
	// Window is the age up to which messages are replayed. It covers Hold and a failover or a restart.
	Window = 2 * time.Minute

	maxLanes   = 200_000 // beyond it, notifications are not held: 12,500 users with two registrations and eight conversations
	maxPending = 16      // alerts in one lane; a further one replaces the newest
)

// Gate holds one node's alerts until they are due.
type Gate struct {
	r      *router.Router
	asleep Asleep
	moved  func(user jid.JID)

	ctx     context.Context
	running sync.WaitGroup
	mu      sync.Mutex
	lanes   map[laneKey]*lane

	held, read atomic.Uint64
}

// laneKey names a conversation at one registration.
type laneKey struct {
	user, service      jid.JID
	node, conversation string
}

// lane exists until its newest message is older than Window, so that a replay repeats nothing on the same node.
type lane struct {
	service state.Service
	pending []pending // oldest first
	newest  time.Time
	id      string // of the newest message
	timer   *time.Timer
	busy    bool // check is running
}

type pending struct {
	Alert
	release func(Alert)
	due     time.Time // zero until the user's presence was checked
}

// NewGate returns a gate that stops with the router. It calls moved, which may block, for a user whose home node has
// changed while an alert was held.
func NewGate(reg *router.Registry, asleep Asleep, moved func(user jid.JID)) *Gate {
	ctx, cancel := context.WithCancel(context.Background())
	g := &Gate{r: reg.Router(), asleep: asleep, moved: moved, ctx: ctx, lanes: map[laneKey]*lane{}}
	reg.OnStop(func(context.Context) {
		g.mu.Lock()
		cancel()
		for _, l := range g.lanes {
			l.timer.Stop()
		}
		g.mu.Unlock()
		g.running.Wait()
	})
	return g
}

// Submit calls release when the alert is due at a registration, unless it is read by then or a newer message of its
// conversation takes its place. Neither Submit nor release may block.
func (g *Gate) Submit(a Alert, s state.Service, release func(Alert)) {
	if (a.Urgent || !g.add(pending{Alert: a, release: release}, s)) && !a.Replayed {
		release(a)
	}
}

// add returns false if there is no room for another lane.
func (g *Gate) add(p pending, s state.Service) bool {
	key := laneKey{p.User, s.JID, s.Node, p.Conversation}
	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.lanes[key]
	switch {
	case g.ctx.Err() != nil, p.Replayed && time.Since(p.Time) >= Window: // its lane may have expired
		return true
	case l == nil && len(g.lanes) >= maxLanes:
		return false
	case l == nil:
		l = &lane{}
		l.timer = time.AfterFunc(Window, func() { g.check(key, l) })
		g.lanes[key] = l
	case p.ID != "" && p.ID == l.id, p.Replayed && !p.Time.After(l.newest):
		return true
	}
	l.service, l.newest, l.id = s, p.Time, p.ID
	l.pending = append(l.pending[:min(len(l.pending), maxPending-1)], p)
	l.timer.Reset(0)
	return true
}

// check runs when a lane has a new alert, when its oldest one is due, and when it expires.
func (g *Gate) check(key laneKey, l *lane) {
	g.mu.Lock()
	if l.busy || g.ctx.Err() != nil || g.lanes[key] != l {
		g.mu.Unlock()
		return
	}
	all, service := l.pending, l.service
	l.pending, l.busy = nil, true
	g.running.Add(1)
	g.mu.Unlock()
	defer g.running.Done()

	var left []pending
	home, _ := g.r.HomeOf(key.user)
	moved := len(all) > 0 && home.Node != g.r.Node()
	if len(all) > 0 && !moved {
		g.r.Guard("push alert", func() { left = g.decide(all, service) })
	}

	g.mu.Lock()
	arrived, expiry := len(l.pending) > 0, time.Until(l.newest.Add(Window))
	l.pending, l.busy = append(left, l.pending...), false
	switch {
	case moved, len(l.pending) == 0 && expiry <= 0:
		delete(g.lanes, key)
	case arrived:
		l.timer.Reset(0)
	case len(left) > 0:
		l.timer.Reset(time.Until(left[0].due))
	default:
		l.timer.Reset(expiry)
	}
	g.mu.Unlock()
	if moved {
		g.moved(key.user)
	}
}

// decide releases the newest alert of a lane if any is due, and otherwise returns those that are still held.
func (g *Gate) decide(all []pending, s state.Service) []pending {
	now, newest := time.Now(), all[len(all)-1]
	if newest.due.IsZero() {
		// After a failover, the clients need time to resume and to repeat their markers.
		if !newest.Replayed && !g.presentElsewhere(newest.User, s) {
			newest.release(newest.Alert)
			return nil
		}
		for i := range all {
			if all[i].due.IsZero() {
				all[i].due = now.Add(Hold)
				g.held.Add(1)
			}
		}
	}
	if all[0].due.After(now) {
		return all
	}
	alerts := make([]Alert, len(all))
	for i, p := range all {
		alerts[i] = p.Alert
	}
	var left []pending
	for _, a := range unread(g.ctx, g.r, alerts) {
		p := all[slices.IndexFunc(all, func(p pending) bool { return p.ID == a.ID && p.Time.Equal(a.Time) })]
		left = append(left, pending{a, p.release, p.due})
	}
	g.read.Add(uint64(len(all) - len(left)))
	if len(left) == 0 || left[0].due.After(now) {
		return left
	}
	newest = left[len(left)-1]
	newest.release(newest.Alert)
	return nil
}

// Metrics implements metric.Source. The gate may be nil.
func (g *Gate) Metrics() []metric.Sample {
	if g == nil {
		g = &Gate{}
	}
	return []metric.Sample{
		metric.Counter("muster_push_held_total", "Push notifications delayed by 30 seconds because the user was present at another client, or after a failover.", float64(g.held.Load())),
		metric.Counter("muster_push_held_dropped_total", "Delayed push notifications that were not sent because the message was read or retracted.", float64(g.read.Load())),
	}
}
