package sip

import (
	"bytes"
	"container/heap"
	"math/rand/v2"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/agenda"
	"muster/edges/sip/wire"
	"muster/internal/process/pause"
)

// outgoing is a notification that waits for its answer. A node sends thousands in a second, too many for a transaction
// of the library's, with its goroutines and timers, for each. It does what RFC 3261 section 17.1.2 asks for: sent again
// over UDP after T1, then after twice as long and so on up to T2; given up after 64*T1; found by its branch.
type outgoing struct {
	agenda.Planned
	id      uint64
	request []byte // to be sent again; nil over a connection
	to      netip.AddrPort
	via     string        // the connection; "": there is none
	wait    time.Duration // before it is sent the next time
	end     time.Time
	recent  bool // it has a place in the window
	done    func(answer)
}

// answer is what came of a notification.
type answer struct {
	status int           // 0: it could not be sent, or its connection broke; 408: nobody answered
	again  time.Duration // when the watcher wants to be asked again; 0: it does not say
}

// maxRecent bounds how many notifications are on their way to watchers that have had no time to answer yet, so that
// a call manager with thousands of subscriptions is not flooded. One that had to be sent again gives its place to others.
const maxRecent = 512

// pending are the notifications of this node that wait for an answer.
type pending struct {
	mu     sync.Mutex
	byID   map[uint64]*outgoing
	queue  agenda.Queue[*outgoing]
	timer  *time.Timer // for the first one; nil: there is none
	recent int
	mark   string // ends all branches of this cluster
	send   func(b []byte, to netip.AddrPort) error
	room   func() // there is a place in the window again
}

// full reports whether the window is.
func (p *pending) full() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.recent >= maxRecent
}

// begin makes a place for a notification, whose branch has the id that it returns.
func (p *pending) begin(done func(answer)) *outgoing {
	now := time.Now()
	o := &outgoing{Next: now.Add(sip.T1), id: rand.Uint64(), wait: sip.T1, end: now.Add(64 * sip.T1), recent: true, done: done}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byID[o.id] = o
	p.recent++
	heap.Push(&p.queue, o)
	if p.timer == nil {
		p.timer = time.AfterFunc(sip.T1, p.work)
	}
	return o
}

// texts are those of notifications that are over, for the next ones: they are most of what a notification takes.
var texts = sync.Pool{New: func() any { return new([]byte) }}

const largeText = 16 << 10 // bytes of one that is not kept: a long list's

// spare keeps a text for another notification.
func spare(text []byte) {
	if cap(text) > 0 && cap(text) <= largeText {
		texts.Put(&text)
	}
}

// sent notes what was sent, and is sent again if no answer comes. Whoever calls has no more use for it.
func (p *pending) sent(o *outgoing, request []byte, to netip.AddrPort) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byID[o.id] != o { // the answer was faster
		spare(request)
		return
	}
	o.request, o.to = request, to
}

// follows notes the connection that a notification is about to be written to.
func (p *pending) follows(o *outgoing, via string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	o.via = via
}

// over returns the notifications that were written to a connection and not answered.
func (p *pending) over(via string) (all []uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, o := range p.byID { // order: none depends on another
		if o.via == via {
			all = append(all, id)
		}
	}
	return all
}

// take removes a notification; nil if it is not there any more. room: others waited for its place.
func (p *pending) take(id uint64) (o *outgoing, room bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o = p.byID[id]; o == nil {
		return nil, false
	}
	delete(p.byID, id)
	heap.Remove(&p.queue, o.Index)
	spare(o.request) // nobody sends it again
	o.request = nil
	return o, p.yield(o)
}

// yield gives a place in the window back; true if it was full. It is called with mu held.
func (p *pending) yield(o *outgoing) bool {
	if !o.recent {
		return false
	}
	o.recent = false
	p.recent--
	return p.recent == maxRecent-1
}

// finish ends a notification.
func (p *pending) finish(id uint64, a answer) {
	o, room := p.take(id)
	if o != nil {
		o.done(a)
	}
	if room {
		p.room()
	}
}

// proceeding notes that a watcher is still at it: it is asked less often (RFC 3261 section 17.1.2.2).
func (p *pending) proceeding(id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o := p.byID[id]; o != nil {
		o.wait = sip.T2
	}
}

// work sends again what was not answered, and gives up what was not for long.
func (p *pending) work() {
	var over []uint64
	room := false
	p.mu.Lock()
	now := time.Now()
	for len(p.queue) > 0 && !p.queue[0].Next.After(now) {
		o := p.queue[0]
		room = p.yield(o) || room
		if !now.Before(o.end) {
			over = append(over, o.id)
			o.Next = now.Add(sip.T2) // until it is removed below
		} else {
			if o.request != nil {
				_ = p.send(o.request, o.to) // if it is lost, there are more
			}
			o.wait = pause.Backoff{First: sip.T1, Max: sip.T2}.Next(o.wait)
			o.Next = now.Add(o.wait)
			if o.Next.After(o.end) {
				o.Next = o.end
			}
		}
		heap.Fix(&p.queue, 0)
	}
	if p.timer = nil; len(p.queue) > 0 {
		p.timer = time.AfterFunc(time.Until(p.queue[0].Next), p.work)
	}
	p.mu.Unlock()
	for _, id := range over {
		p.finish(id, answer{status: sip.StatusRequestTimeout})
	}
	if room {
		p.room()
	}
}

// branchOf writes the branch of a notification.
func (p *pending) branchOf(o *outgoing) string {
	id := strconv.FormatUint(o.id, 16)
	return ownBranch + "0000000000000000"[len(id):] + id + p.mark
}

// ownBranch begins the branches of notifications; the library's go on with a dot.
const ownBranch = sip.RFC3261BranchMagicCookie + "n"

// idOf reads the id from a branch; false if it is of no notification.
func (p *pending) idOf(branch string) (uint64, bool) {
	rest, ok := strings.CutPrefix(branch, ownBranch)
	if !ok || len(rest) < 16 || !strings.HasPrefix(rest[16:], p.mark) {
		return 0, false
	}
	id, err := strconv.ParseUint(rest[:16], 16, 64)
	return id, err == nil
}

// received takes in a packet if it says that a watcher has got a notification, without a look at the rest of it. The
// library reads all others.
func (p *pending) received(b []byte) bool {
	if !bytes.HasPrefix(b, []byte("SIP/2.0 2")) {
		return false
	}
	i := bytes.Index(b, []byte(ownBranch))
	if i < 0 || len(b) < i+len(ownBranch)+16+len(p.mark) {
		return false
	}
	id, ok := p.idOf(string(b[i : i+len(ownBranch)+16+len(p.mark)]))
	if ok {
		p.finish(id, answer{status: sip.StatusOK})
	}
	return ok
}

// answered takes in an answer that the library has read; false if it is not for a notification.
func (p *pending) answered(res *sip.Response) bool {
	via := res.Via()
	if via == nil {
		return false
	}
	branch, _ := via.Params.Get("branch")
	id, ok := p.idOf(branch)
	switch {
	case !ok:
	case res.IsProvisional():
		p.proceeding(id)
	default:
		p.finish(id, answer{status: res.StatusCode, again: wire.RetryAfter(res)})
	}
	return ok
}
