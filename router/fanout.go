package router

import (
	"runtime"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/session"
	"muster/router/stanza"
)

// RouteMany routes one stanza to many recipients. It sends the stanza once per node instead of once per recipient, so
// that a large MUC room does not saturate the node links.
func (a *Actor) RouteMany(p *stanza.Packet, to []jid.JID) {
	r := a.r
	byNode := map[uint32]*frame.Fanout{}
	var woken []*Actor
	var bulk bulkFanout
	defer func() {
		r.startFanout(woken, p.Kind == stanza.KindPresence)
		r.queueBulk(bulk)
	}()
	for _, j := range to {
		if !r.IsLocal(j) {
			a.Route(addressed(p, j))
			continue
		}
		user := j.Bare()
		if at := r.actors.get(user); len(to) > bulkRecipients && bulk.post(at, p, j) {
			r.count.routed[p.Kind&3].Add(1)
			continue
		} else if at != nil {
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
		t := byNode[home.Node]
		if t == nil {
			t = &frame.Fanout{Packet: p}
			byNode[home.Node] = t
		}
		t.Epoch, t.To = max(t.Epoch, home.Epoch), append(t.To, j)
		if len(t.To) == frame.MaxRecipients {
			r.sendFanout(home.Node, t)
			delete(byNode, home.Node)
		}
	}
	for node, t := range byNode {
		r.sendFanout(node, t)
	}
}

func addressed(p *stanza.Packet, to jid.JID) *stanza.Packet {
	q := p.Clone()
	q.To = to
	return q
}

func (r *Router) sendFanout(node uint32, f *frame.Fanout) {
	urgent := f.Packet.Kind == stanza.KindPresence // a client's node fills gaps in room messages, but not in presence
	if err := r.sendFrame(node, frame.KindFanout, f.Encode(), urgent); err != nil {
		for _, j := range f.To {
			r.congested(addressed(f.Packet, j), err)
		}
	}
}

// BufferedSink is a Sink that lets the router decide when to write to the client.
type BufferedSink interface {
	// Buffer queues a stanza for the client. Unlike Sink.Deliver, it does not wake the goroutine that writes to the
	// connection. The caller must call Write soon.
	Buffer(p *stanza.Packet) error
	// Write sends the buffered stanzas to the client, unless another goroutine is already doing so. Before it blocks on
	// a slow client, it calls Fanout.Wait so that other clients are not delayed.
	Write(v *Fanout)
}

// Fanout is a worker that delivers one stanza to many clients of this node. On a single goroutine, it runs one
// recipient's actor, writes the output to that user's clients, and moves on to the next recipient. Waking an actor
// goroutine and a writer goroutine for each client would cost more than the delivery itself.
type Fanout struct {
	r      *Router
	mu     sync.Mutex
	actors []*Actor       // actors still to run
	due    []BufferedSink // client connections whose buffered stanzas still have to be written
	late   bool           // true if writes to clients may be delayed by presenceFlushDelay

	refill func(*Router, *Fanout) bool // runs the next task of the queue that this worker serves, if any; guarded by the mu mutex
	turn   turn                        // of its low-priority tasks
}

// actorsPerGoroutine sets the parallelism of delivering one stanza to many users: one goroutine per this many actors.
const actorsPerGoroutine = 8

// startFanout runs the actors of a stanza's recipients, spread over a few goroutines. If the late argument is true,
// writes to their clients may be delayed briefly.
func (r *Router) startFanout(woken []*Actor, late bool) {
	n := min(runtime.GOMAXPROCS(0), (len(woken)+actorsPerGoroutine-1)/actorsPerGoroutine)
	for i := range n {
		r.start(&Fanout{r: r, late: late, actors: woken[i*len(woken)/n : (i+1)*len(woken)/n]})
	}
}

func (v *Fanout) run() {
	for {
		out, a := v.next()
		switch {
		case out != nil:
			out.Write(v)
		case a != nil:
			a.runHere(v)
		case !v.runQueued():
			return
		}
	}
}

// runQueued runs the next background or bulk task, and returns false if this worker has none.
func (v *Fanout) runQueued() bool {
	v.mu.Lock()
	refill := v.refill
	v.mu.Unlock()
	return refill != nil && refill(v.r, v)
}

// next removes and returns the next piece of work: a client connection to flush, or else an actor to run. Both results
// are nil when no work is left.
func (v *Fanout) next() (out BufferedSink, a *Actor) {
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

// batch returns the buffer for this actor's output to clients, or nil if output is not buffered. Output is buffered
// while a Fanout (a worker that runs many actors in turn) is running the actor.
func (a *Actor) batch() session.Batch {
	if a.fanout == nil {
		return nil
	}
	return a.fanout
}

// Deliver implements session.Batch.
func (v *Fanout) Deliver(sink Sink, p *stanza.Packet) error {
	out, ok := sink.(BufferedSink)
	if !ok {
		return sink.Deliver(p)
	}
	err := out.Buffer(p)
	v.add(out)
	return err
}

// add schedules the write of a client connection's buffered stanzas.
func (v *Fanout) add(out BufferedSink) {
	if v.late {
		v.r.delayed.add(v.r, out)
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if n := len(v.due); n == 0 || v.due[n-1] != out {
		v.due = append(v.due, out)
	}
}

// Wait moves this worker's remaining deliveries to another goroutine; it does not block. Call it before blocking on a
// slow client, so that other clients are not delayed.
func (v *Fanout) Wait() {
	v.mu.Lock()
	rest := &Fanout{r: v.r, late: v.late, actors: v.actors, due: v.due, refill: v.refill}
	v.actors, v.due, v.refill = nil, nil, nil
	v.mu.Unlock()
	if len(rest.actors) > 0 || len(rest.due) > 0 || rest.refill != nil {
		v.r.start(rest)
	}
}

// presenceFlushDelay is how long occupant presence is buffered. When many users join a MUC room at once, each client
// receives several updates per write.
const presenceFlushDelay = 20 * time.Millisecond

// delayedFlushes holds the client connections whose buffered stanzas are written after presenceFlushDelay.
type delayedFlushes struct {
	mu  sync.Mutex
	due []BufferedSink
}

func (l *delayedFlushes) add(r *Router, out BufferedSink) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.due = append(l.due, out); len(l.due) == 1 {
		time.AfterFunc(presenceFlushDelay, func() {
			l.mu.Lock()
			due := l.due
			l.due = nil
			l.mu.Unlock()
			(&Fanout{r: r, due: due}).run()
		})
	}
}

// RouteAll routes many stanzas to one client, in order, and writes them to the connection together. They count as a
// single item in the size-limited queues of actors and node links. The client therefore gets all of them or none.
func (a *Actor) RouteAll(to jid.JID, ps []*stanza.Packet) {
	r := a.r
	if r.IsLocal(to) {
		if at := r.actors.get(to.Bare()); at != nil && at.post(event{call: func(at *Actor) { at.receiveAll(to, ps) }}) == posted {
			return
		}
		home, where := r.locate(to.Bare())
		switch {
		case where == elsewhere:
			r.sendBatch(home, to, ps)
			return
		case where == here && r.postAll(to, ps, 0):
			return
		}
	}
	for _, p := range ps {
		a.Route(addressed(p, to))
	}
}

// LinkFull reports whether the link to a user's home node is so full that bulk senders should pause.
func (r *Router) LinkFull(user jid.JID) bool {
	home, where := r.locate(user.Bare())
	return where == elsewhere && r.links.Full(home.Node)
}

// receiveAll handles the stanzas of a RouteAll in the recipient's actor.
func (a *Actor) receiveAll(to jid.JID, ps []*stanza.Packet) {
	a.handled -= len(ps) // these stanzas were never added to the mailbox count, so cancel their subtraction in Actor.drain; only postponed ones then count against MaxMailbox
	if a.fanout == nil {
		v := &Fanout{r: a.r}
		a.fanout = v
		defer func() {
			a.fanout = nil
			a.r.start(v)
		}()
	}
	for _, p := range ps {
		a.r.count.routed[p.Kind&3].Add(1)
		a.handle(&event{kind: eventRouted, p: addressed(p, to)})
	}
}

// maxBatchFrameBytes is the approximate size limit for the stanzas in one frame.Batch.
const maxBatchFrameBytes = 16 << 10

// sendBatch sends stanzas that are addressed to one client to that user's home node, in as few frames as possible.
func (r *Router) sendBatch(home cluster.Home, to jid.JID, ps []*stanza.Packet) {
	for len(ps) > 0 {
		n, size := 1, ps[0].Size()
		for ; n < len(ps) && size+ps[n].Size() <= maxBatchFrameBytes; n++ {
			size += ps[n].Size()
		}
		if err := r.sendFrame(home.Node, frame.KindBatch, frame.Batch{Epoch: home.Epoch, To: to, Packets: ps[:n]}.Encode(), true); err != nil {
			for _, p := range ps[:n] {
				r.congested(addressed(p, to), err)
			}
		}
		ps = ps[n:]
	}
}

// handleBatchFrame routes the stanzas that sendBatch sent from another node.
func (r *Router) handleBatchFrame(f frame.Batch) {
	if _, where := r.locate(f.To.Bare()); (where == here || f.Epoch > r.applied.Load()) && r.postAll(f.To, f.Packets, f.Epoch) {
		return
	}
	for _, p := range f.Packets { // the user's home has moved
		r.receiveRouted(addressed(p, f.To), 0, f.Epoch, 0)
	}
}

// postAll queues stanzas that are addressed to one client in that user's actor on this node. It reports whether the
// actor accepted them.
func (r *Router) postAll(to jid.JID, ps []*stanza.Packet, epoch uint64) bool {
	return r.actors.need(r, to.Bare(), epoch).post(event{epoch: epoch, call: func(at *Actor) { at.receiveAll(to, ps) }}) == posted
}
