package relay

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"muster/feature/presence/composed"
	"muster/internal/jid"
	"muster/router/wire"
)

// SIP subscriptions and the presence APIs need the composed presence of a peer's user, which XMPP presence does not
// carry. The node that serves them watches it on its stream to the peer. This file is the watching side.

const (
	viewWait    = 2 * time.Second // for the first view of a user
	viewIdle    = 2 * time.Minute // after which a view that nobody subscribes to is dropped
	maxViews    = 500_000         // per node, and per stream on the other side: the default of sip.max_subscriptions
	maxViewSize = 64 << 10        // bytes
)

// Composed is the feature that composes presence.
type Composed interface {
	// Watch registers fn to be told of local users whose presence may have changed, and for whom wanted reports true.
	Watch(fn func(user jid.JID), wanted func(user jid.JID) bool)
	// ViewOf returns what a watcher may see of a local user.
	ViewOf(user, watcher jid.JID) composed.View
	// Changed tells the local subscribers of a peer's user to look again.
	Changed(user jid.JID)
	// Watched reports whether a user has subscribers.
	Watched(user jid.JID) bool
}

var _ composed.Peers = (*Feature)(nil)

type views struct {
	mu    sync.Mutex
	all   map[jid.JID]map[jid.JID]*view // by subject and watcher
	count int
}

type view struct {
	peer     string // that was asked
	now      composed.View
	answered chan struct{} // closed with the first answer
	used     time.Time
}

func (p pair) encode() []byte {
	return wire.AppendText(wire.AppendText(nil, p.from.String()), p.to.String())
}

// readPair reads a subject and a watcher, who may be zero.
func readPair(r *wire.Reader) (p pair, ok bool) {
	subject, err := jid.Parse(r.Text())
	watcher, _ := jid.Parse(r.Text())
	return pair{subject.Bare(), watcher.Bare()}, err == nil && !r.Bad
}

// View implements composed.Peers.
func (f *Feature) View(user, watcher jid.JID) composed.View {
	now, _ := f.watch(pair{user, watcher})
	return now
}

// Await implements composed.Peers.
func (f *Feature) Await(ctx context.Context, watcher jid.JID, users []jid.JID) {
	ctx, cancel := context.WithTimeout(ctx, viewWait)
	defer cancel()
	var due []<-chan struct{}
	for _, user := range users {
		if _, answered := f.watch(pair{user, watcher}); answered != nil {
			due = append(due, answered)
		}
	}
	for _, answered := range due {
		select {
		case <-answered:
		case <-ctx.Done():
		}
	}
}

// watch returns a view, and asks for it if it is new. answered is nil if no answer is to be expected.
// Until the peer answers, the user is offline and the watcher is not rejected.
func (f *Feature) watch(p pair) (now composed.View, answered <-chan struct{}) {
	now.Authorized = true
	peer, routed := f.route(p.from)
	if !routed {
		return now, nil
	}
	l, vs := f.linkTo(peer), &f.views
	vs.mu.Lock()
	defer vs.mu.Unlock()
	v := vs.all[p.from][p.to]
	if v == nil {
		if vs.count >= maxViews {
			return now, nil
		}
		if vs.all == nil {
			vs.all = map[jid.JID]map[jid.JID]*view{}
		}
		if vs.all[p.from] == nil {
			vs.all[p.from] = map[jid.JID]*view{}
		}
		v = &view{peer: peer.ID, now: now, answered: make(chan struct{})}
		vs.all[p.from][p.to], vs.count = v, vs.count+1
		l.write(frameWatch, p.encode())
	}
	v.used = time.Now()
	if connected, _ := l.state(); !connected {
		return v.now, nil
	}
	return v.now, v.answered
}

func (f *Feature) takeView(peerID string, body []byte) error {
	r := wire.Reader{B: body}
	p, ok := readPair(&r)
	var now composed.View
	if !ok || len(r.B) > maxViewSize || json.Unmarshal(r.B, &now) != nil {
		return errMalformed
	}
	f.views.mu.Lock()
	defer f.views.mu.Unlock()
	v := f.views.all[p.from][p.to]
	if v == nil || v.peer != peerID {
		return nil
	}
	v.now = now
	select {
	case <-v.answered:
	default:
		close(v.answered)
	}
	f.composed.Changed(p.from)
	return nil
}

// eachView calls fn, with the lock held, for the views of a peer's users. It drops those for which fn returns false.
func (f *Feature) eachView(peerID string, fn func(p pair, v *view) (keep bool)) {
	vs := &f.views
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for subject, watchers := range vs.all {
		for watcher, v := range watchers {
			if v.peer == peerID && !fn(pair{subject, watcher}, v) {
				delete(watchers, watcher)
				vs.count--
			}
		}
		if len(watchers) == 0 {
			delete(vs.all, subject)
		}
	}
}

// watchAgain repeats the requests on a new stream.
func (f *Feature) watchAgain(l *link) {
	f.eachView(l.id, func(p pair, _ *view) bool {
		l.write(frameWatch, p.encode())
		return true
	})
}

// blankViews shows a peer's users as offline.
func (f *Feature) blankViews(peerID string) {
	_, known := f.mesh.PeerByID(peerID)
	f.eachView(peerID, func(p pair, v *view) bool {
		if v.now.Document != nil || !known {
			v.now.Document = nil
			f.composed.Changed(p.from)
		}
		return known
	})
}

func (f *Feature) expireViews(l *link) {
	idle := map[jid.JID]bool{}
	f.eachView(l.id, func(p pair, v *view) bool {
		if time.Since(v.used) > viewIdle {
			idle[p.from] = true
		}
		return true
	})
	for user := range idle {
		idle[user] = !f.composed.Watched(user) // takes the subscribers' locks, under which they call View
	}
	f.eachView(l.id, func(p pair, v *view) bool {
		if !idle[p.from] || time.Since(v.used) <= viewIdle {
			return true
		}
		l.write(frameUnwatch, p.encode())
		return false
	})
}

// rewatch drops the views of a user whose routing has changed. Its subscribers ask the new cluster when they look again.
func (f *Feature) rewatch(user jid.JID) {
	vs := &f.views
	vs.mu.Lock()
	old := vs.all[user]
	for watcher, v := range old {
		if l := f.link(v.peer); l != nil {
			l.write(frameUnwatch, pair{user, watcher}.encode())
		}
	}
	vs.count -= len(old)
	delete(vs.all, user)
	vs.mu.Unlock()
	if len(old) > 0 || f.composed.Watched(user) {
		f.composed.Changed(user)
	}
}
