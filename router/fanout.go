package router

import (
	"runtime"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/log"
	"muster/router/frame"
	"muster/router/session"
	"muster/router/stanza"
)

// RouteMany is Route of one stanza to many users' clients. It is written once for
// each node and not for each of them: a large room would fill the links otherwise.
func (a *Actor) RouteMany(p *stanza.Packet, to []jid.JID) {
	r := a.r
	far := map[uint32]*frame.Many{}
	var woken []*Actor
	defer func() { r.startTogether(woken, p.Kind == stanza.KindPresence) }()
	for _, j := range to {
		if !r.IsLocal(j) {
			a.Route(addressed(p, j))
			continue
		}
		user := j.Bare()
		if at := r.actors.get(user); at != nil {
			done, start := at.enqueue(event{kind: eventRouted, p: addressed(p, j)})
			if start {
				woken = append(woken, at)
			}
			if done == posted {
				r.count.routed[p.Kind&3].Add(1)
				continue
			}
		}
		home, where := r.locate(user)
		if where != elsewhere {
			a.Route(addressed(p, j))
			continue
		}
		r.count.routed[p.Kind&3].Add(1)
		t := far[home.Node]
		if t == nil {
			t = &frame.Many{Packet: p}
			far[home.Node] = t
		}
		t.Epoch, t.To = max(t.Epoch, home.Epoch), append(t.To, j)
		if len(t.To) == frame.MaxRecipients {
			r.handMany(home.Node, t)
			delete(far, home.Node)
		}
	}
	for node, t := range far {
		r.handMany(node, t)
	}
}

func addressed(p *stanza.Packet, to jid.JID) *stanza.Packet {
	q := p.Clone()
	q.To = to
	return q
}

func (r *Router) handMany(node uint32, f *frame.Many) {
	if err := r.hand(node, frame.KindMany, f.Encode(), false); err != nil {
		for _, j := range f.To {
			r.congested(addressed(f.Packet, j), err)
		}
	}
}

// Gatherer is a Sink that can leave it to the router when the client is written to.
type Gatherer interface {
	// Gather is Deliver, but wakes nobody to write: the caller calls Write soon.
	Gather(p *stanza.Packet) error
	// Write writes what waits now, unless somebody does. If the client does not take it, it calls v.Wait before it waits.
	Write(v *Volley)
}

// Volley is the way of one stanza to many clients of this node. A goroutine runs their actors in turn, and writes to
// each client when its actor is done: to wake a goroutine for each of them, and one to write, costs more than what they do.
type Volley struct {
	r      *Router
	mu     sync.Mutex
	actors []*Actor   // that are still to run
	due    []Gatherer // that are still to be written to
	late   bool       // they may be written to a little later

	background bool      // it is a worker of the background queue; under mu
	yielded    time.Time // when that worker last let other goroutines run
}

// worthAnother is how many actors are worth one more goroutine.
const worthAnother = 8

// startTogether has many actors run that were woken by the same stanza. late: their clients may wait a little for it.
func (r *Router) startTogether(woken []*Actor, late bool) {
	n := min(runtime.GOMAXPROCS(0), (len(woken)+worthAnother-1)/worthAnother)
	for i := range n {
		r.start(&Volley{r: r, late: late, actors: woken[i*len(woken)/n : (i+1)*len(woken)/n]})
	}
}

func (v *Volley) run() {
	for {
		out, a := v.next()
		switch {
		case out != nil:
			out.Write(v)
		case a != nil:
			a.runHere(v)
		case !v.isBackground() || !v.r.runBackground(v):
			return
		}
	}
}

func (v *Volley) isBackground() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.background
}

// next takes what is to be done next; nothing is left if it returns nothing.
func (v *Volley) next() (out Gatherer, a *Actor) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.due) > 0 {
		out, v.due[0] = v.due[0], nil
		if v.due = v.due[1:]; len(v.due) == 0 {
			v.due = nil
		}
		return out, nil
	}
	if len(v.actors) > 0 {
		a, v.actors = v.actors[0], v.actors[1:]
	}
	return nil, a
}

// batch returns the volley that runs the actor, or nil.
func (a *Actor) batch() session.Batch {
	if a.volley == nil {
		return nil
	}
	return a.volley
}

// Deliver implements session.Batch.
func (v *Volley) Deliver(sink Sink, p *stanza.Packet) error {
	out, ok := sink.(Gatherer)
	if !ok {
		return sink.Deliver(p)
	}
	err := out.Gather(p)
	v.add(out)
	return err
}

// add notes a client that is to be written to.
func (v *Volley) add(out Gatherer) {
	if v.late {
		v.r.later.add(v.r, out)
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if n := len(v.due); n == 0 || v.due[n-1] != out {
		v.due = append(v.due, out)
	}
}

// Wait says that the volley's goroutine has to wait for a client: another one goes on with the rest.
func (v *Volley) Wait() {
	v.mu.Lock()
	rest := &Volley{r: v.r, late: v.late, actors: v.actors, due: v.due, background: v.background}
	v.actors, v.due, v.background = nil, nil, false
	v.mu.Unlock()
	if len(rest.actors) > 0 || len(rest.due) > 0 || rest.background {
		v.r.start(rest)
	}
}

// company is how long news of who is in a room wait for more: when many enter at once, each is told of several at a time.
const company = 20 * time.Millisecond

// latecomers are clients that are written to a little later.
type latecomers struct {
	mu  sync.Mutex
	due []Gatherer
}

func (l *latecomers) add(r *Router, out Gatherer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.due = append(l.due, out); len(l.due) == 1 {
		time.AfterFunc(company, func() {
			l.mu.Lock()
			due := l.due
			l.due = nil
			l.mu.Unlock()
			(&Volley{r: r, due: due}).run()
		})
	}
}

// RouteAll is Route of many stanzas to one client, in order. They are written together, and count as one
// where a bound is on what waits for a user or a link: the client gets all of them or none.
func (a *Actor) RouteAll(to jid.JID, ps []*stanza.Packet) {
	r := a.r
	if r.IsLocal(to) {
		if at := r.actors.get(to.Bare()); at != nil && at.post(event{call: func(at *Actor) { at.receiveAll(to, ps) }}) == posted {
			return
		}
		home, where := r.locate(to.Bare())
		switch {
		case where == elsewhere && r.takesPieces(home.Node):
			r.handAll(home, to, ps)
			return
		case where == here && r.postAll(to, ps, 0):
			return
		}
	}
	for _, p := range ps {
		a.Route(addressed(p, to))
	}
}

// LinkFull reports whether so much waits on the way to a user's home that whoever has much to say to the user should wait.
func (r *Router) LinkFull(user jid.JID) bool {
	home, where := r.locate(user.Bare())
	return where == elsewhere && r.links.Full(home.Node)
}

// receiveAll takes what RouteAll brings.
func (a *Actor) receiveAll(to jid.JID, ps []*stanza.Packet) {
	a.handled -= len(ps) // they take no room from what else waits, as long as they need not wait themselves
	if a.volley == nil {
		v := &Volley{r: a.r}
		a.volley = v
		defer func() {
			a.volley = nil
			a.r.start(v)
		}()
	}
	for _, p := range ps {
		a.r.count.routed[p.Kind&3].Add(1)
		a.handle(&event{kind: eventRouted, p: addressed(p, to)})
	}
}

// sinceAll is the cluster version that a node must know to take many stanzas for one client in a frame: one of an earlier release drops it.
const sinceAll = log.ClusterVersion(3)

func (r *Router) takesPieces(node uint32) bool {
	n, ok := r.homes.Node(node)
	return ok && n.NewestVersion >= sinceAll
}

// maxPiece is about how many bytes of stanzas one frame brings to a client.
const maxPiece = 16 << 10

// handAll gives a client's stanzas to its user's home, in few frames.
func (r *Router) handAll(home cluster.Home, to jid.JID, ps []*stanza.Packet) {
	for len(ps) > 0 {
		n, size := 1, ps[0].Size()
		for ; n < len(ps) && size+ps[n].Size() <= maxPiece; n++ {
			size += ps[n].Size()
		}
		if err := r.hand(home.Node, frame.KindAll, frame.All{Epoch: home.Epoch, To: to, Packets: ps[:n]}.Encode(), true); err != nil {
			for _, p := range ps[:n] {
				r.congested(addressed(p, to), err)
			}
		}
		ps = ps[n:]
	}
}

// takeAll hands on what handAll sent.
func (r *Router) takeAll(f frame.All) {
	if _, where := r.locate(f.To.Bare()); (where == here || f.Epoch > r.applied.Load()) && r.postAll(f.To, f.Packets, f.Epoch) {
		return
	}
	for _, p := range f.Packets { // its home is elsewhere by now
		r.takeStanza(addressed(p, f.To), 0, f.Epoch, 0)
	}
}

// postAll gives a client's stanzas to its user's actor on this node; false if that takes nothing any more.
func (r *Router) postAll(to jid.JID, ps []*stanza.Packet, epoch uint64) bool {
	return r.actors.need(r, to.Bare(), epoch).post(event{epoch: epoch, call: func(at *Actor) { at.receiveAll(to, ps) }}) == posted
}
