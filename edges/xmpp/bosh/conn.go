package bosh

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"muster/internal/security/fips"
)

// Limits of a session. Clients are told of those that concern them.
const (
	MaxHold    = 1                // requests that are held at once: one is enough for a client that keeps its connections
	MaxWait    = 50 * time.Second // that a request is held: below the 60 s after which nginx and most load balancers time out
	Inactivity = time.Minute      // without a request, after which the client counts as lost
	MaxPause   = 2 * time.Minute  // for which a client may announce that it will not ask, as while a page is loaded
	Polling    = 2 * time.Second  // between two requests that carry nothing, of a client that polls
	maxOut     = 64 << 10         // bytes that wait for a request before writing does
	sidBytes   = 18               // random bytes of a session's id
	jitter     = Polling / 2      // by which requests may come closer together than they were sent
	window     = 2                // requests of a client at once, one to carry what it says and one that is held
	parting    = 10 * time.Second // for a client to ask once more, and hear why its session has ended
)

// The conditions that end a session (XEP-0124 section 17.2).
const (
	BadRequest    = "bad-request"
	HostUnknown   = "host-unknown"
	Improper      = "improper-addressing"
	NotFound      = "item-not-found"
	Policy        = "policy-violation"
	Shutdown      = "system-shutdown"
	StreamError   = "remote-stream-error"
	ConnectFailed = "remote-connection-failed"
)

// Request is what a client sent.
type Request struct {
	Head
	Body  []byte // all of it, the element around the payload included
	First bool   // it began the session

	answer chan Answer // nil: whoever waited has gone
	came   time.Time
}

// Answer is what a request is answered.
type Answer struct {
	Status int // of HTTP
	Body   []byte
}

// answered is an answer that the client may ask for again.
type answered struct {
	rid  uint64
	key  string
	body []byte
	end  uint64 // of what was written: how much the client has with this answer

	barren bool // it carried nothing
}

// Conn is a session. As a net.Conn it writes; what is read comes from Next.
type Conn struct {
	SID     string
	Remote  net.Addr // where the first request came from
	from    string
	hold    int
	wait    time.Duration
	polling bool
	acks    bool   // the client says which answers it has
	legacy  bool   // the client knows errors as HTTP has them
	ver     string // of BOSH that both know
	wake    func() // there is a request to be read
	lost    func() // the client has gone, or has heard that its session has ended

	mu        sync.Mutex
	room      sync.Cond
	next      uint64              // the number of the next request
	early     map[uint64]*Request // that came before their turn
	in        []*Request          // to be read
	busy      bool                // requests are being read
	held      []*Request          // to be answered, in order
	answers   []answered          // the last ones
	out       []byte              // to be sent
	written   uint64              // bytes so far
	has       uint64              // of them: those that the client has
	key       string              // that the next request's key gives when it is hashed; "": none is needed
	begun     bool                // the first request was accepted
	last      time.Time           // when the last request came
	idle      bool                // that carried nothing
	leaving   bool                // the client has ended the session
	failing   bool                // a stream error was written; it waits for the terminating response
	ended     bool                // the next answer is the last
	condition string              // that it tells
	closed    bool
	quiet     time.Duration // that the client may stay away
	timer     *time.Timer   // runs while no request waits
}

// New makes a session of a client's first request, which Serve takes then. from is the domain that answers. The
// functions are called without waiting for them, and may come at any time.
func New(h Head, from string, wake, lost func()) *Conn {
	id := make([]byte, sidBytes)
	rand.Read(id)
	c := &Conn{
		SID: base64.RawURLEncoding.EncodeToString(id), from: from, wake: wake, lost: lost,
		hold: min(h.Hold, MaxHold), wait: min(h.Wait, MaxWait), acks: h.Ack != 0, legacy: h.Version == "", ver: lower(h.Version),
		next: h.RID, early: map[uint64]*Request{}, quiet: Inactivity,
	}
	if c.hold == 0 || c.wait == 0 {
		c.polling, c.hold, c.wait = true, 0, 0
	}
	c.room.L = &c.mu
	c.timer = time.AfterFunc(c.quiet, c.lapse)
	return c
}

// Serve takes a request and returns the answer when it is due. False: the client does not wait for it any more.
func (c *Conn) Serve(ctx context.Context, h Head, body []byte) (Answer, bool) {
	q := &Request{Head: h, Body: body, answer: make(chan Answer, 1), came: time.Now()}
	answer := q.answer
	if a, ok := c.take(q); ok {
		return a, true
	}
	wait := c.wait
	if c.polling {
		wait = parting
	}
	patience := time.NewTimer(wait)
	defer patience.Stop()
	for {
		select {
		case a := <-answer:
			return a, true
		case <-patience.C:
			c.expire(h.RID)
			patience.Reset(parting)
		case <-ctx.Done():
			c.leave(h.RID, answer)
			return Answer{}, false
		}
	}
}

// take puts a request into its place. True: it is answered already.
func (c *Conn) take(q *Request) (Answer, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
		return c.refusal(NotFound), true
	case c.ended:
		return c.farewell(q), true
	case q.RID < c.next:
		return c.again(q)
	case q.RID >= c.next+window && (!q.mayExceed() || q.RID > c.next+window):
		return c.refuse(NotFound), true
	case c.early[q.RID] != nil:
		c.early[q.RID].reply(ok(sendAgain))
	}
	c.timer.Stop()
	c.quiet = Inactivity
	c.early[q.RID] = q
	if c.tooMany(q) {
		return c.refuse(Policy), true
	}
	for c.early[c.next] != nil {
		if !c.accept(c.early[c.next]) {
			return c.refuse(NotFound), true
		}
	}
	c.settle()
	return Answer{}, false
}

// mayExceed reports whether the request may be one more than the client may otherwise make (XEP-0124 section 11).
func (q *Request) mayExceed() bool { return q.Pause > 0 || q.Terminate }

// tooMany reports whether the client makes more requests at once, or more often, than it may (XEP-0124 sections 11 and 12).
func (c *Conn) tooMany(q *Request) bool {
	waiting, overtaken := len(c.early), false
	for rid := range c.early { // order: one is enough
		overtaken = overtaken || rid > q.RID // it was sent alone, and what followed it over another connection was faster
	}
	for _, r := range c.held {
		if r.answer != nil {
			waiting++
		}
	}
	idle := q.Empty && !q.Restart && !q.mayExceed()
	hasty, twice := idle && q.came.Sub(c.last) < jitter, idle && c.idle
	c.last, c.idle = q.came, idle
	switch {
	case q.mayExceed():
		return false
	case c.polling:
		return hasty && twice && len(c.answers) > 0 && c.answers[len(c.answers)-1].barren
	}
	return waiting > window || waiting == window && hasty && !overtaken
}

// accept lets the request whose turn it is be read. False: its key is wrong.
func (c *Conn) accept(q *Request) bool {
	if c.key != "" {
		sum := fips.BOSHKeys.SHA1([]byte(q.Key))
		if !strings.EqualFold(hex.EncodeToString(sum[:]), c.key) {
			return false
		}
		c.key = q.Key
	}
	if q.NewKey != "" {
		c.key = q.NewKey
	}
	delete(c.early, q.RID)
	q.First, c.begun = !c.begun, true
	c.next++
	c.leaving = c.leaving || q.Terminate
	c.confirm(q)
	c.in, c.held = append(c.in, q), append(c.held, q)
	if q.Pause > 0 {
		c.quiet = min(q.Pause, MaxPause)
		for len(c.held) > 0 {
			c.answer(nil)
		}
	}
	if !c.busy {
		c.busy = true
		c.wake()
	}
	return true
}

// confirm notes what the client has. If it does not say so, its request does: it may have no more than window at once, and
// asks for more, saying nothing, only when nothing of its own is held.
func (c *Conn) confirm(q *Request) {
	upTo := q.RID - window
	switch {
	case c.acks && q.Ack != 0:
		upTo = min(q.Ack, q.RID-1)
	case c.acks, q.Empty && !q.mayExceed():
		upTo = q.RID - 1
	}
	kept := 0
	for _, a := range c.answers {
		if a.rid <= upTo {
			c.has = max(c.has, a.end)
			kept++
		}
	}
	c.answers = append(c.answers[:0], c.answers[kept:]...)
}

// again answers a request that came before: by what it was answered, or when it is answered.
func (c *Conn) again(q *Request) (Answer, bool) {
	for _, r := range c.held {
		if r.RID == q.RID && r.Key == q.Key {
			r.reply(ok(sendAgain))
			r.answer = q.answer
			c.timer.Stop()
			c.settle()
			return Answer{}, false
		}
	}
	for _, a := range c.answers {
		if a.rid == q.RID && a.key == q.Key {
			if len(c.held) == 0 {
				c.timer.Reset(c.quiet)
			}
			return ok(a.body), true
		}
	}
	return c.refuse(NotFound), true
}

// reply gives whoever waits for the request an answer; nobody waits afterwards.
func (q *Request) reply(a Answer) {
	if q.answer != nil {
		q.answer <- a
		q.answer = nil
	}
}

// settle answers what can be answered. mu is held.
func (c *Conn) settle() {
	for len(c.held) > 0 && !c.failing {
		oldest, more := c.held[0], len(c.held) > 1
		switch {
		case len(c.out) > 0 && oldest.answer != nil:
			c.answer(c.out)
			c.out = nil
			c.room.Broadcast()
		case len(c.out) > 0 && more, !c.busy && !c.leaving && len(c.held) > c.hold:
			c.answer(nil)
		default:
			c.watch()
			return
		}
	}
	c.watch()
}

// watch lets the time run in which the client must ask again, if nobody waits.
func (c *Conn) watch() {
	for _, q := range c.held {
		if q.answer != nil {
			return
		}
	}
	if len(c.early) == 0 && !c.closed {
		c.timer.Reset(c.quiet)
	}
}

// answer gives the oldest request its answer, and keeps that.
func (c *Conn) answer(payload []byte) {
	q := c.held[0]
	c.held[0] = nil
	c.held = c.held[1:]
	b := c.body(q, payload, "")
	end := c.written - uint64(len(c.out))
	if payload != nil {
		end = c.written
	}
	c.answers = append(c.answers, answered{rid: q.RID, key: q.Key, body: b, end: end, barren: payload == nil})
	if len(c.answers) > window {
		c.answers = append(c.answers[:0], c.answers[1:]...)
	}
	q.reply(ok(b))
}

// finish gives the oldest request the last answer, and the others empty ones (XEP-0124 section 13).
func (c *Conn) finish() {
	last := c.body(c.held[0], c.out, " type='terminate'")
	c.held[0].reply(ok(last))
	for _, q := range c.held[1:] {
		q.reply(ok([]byte(`<body xmlns='` + Namespace + `'/>`)))
	}
	c.held, c.out = nil, nil
	c.room.Broadcast()
	go c.lost()
}

// farewell answers a client that asks after its session has ended, and has not heard of that.
func (c *Conn) farewell(q *Request) Answer {
	b := c.body(q, c.out, " type='terminate'")
	c.out = nil
	c.room.Broadcast()
	go c.lost()
	return ok(b)
}

// refuse ends the session of a client that breaks a rule.
func (c *Conn) refuse(condition string) Answer {
	c.ended, c.condition = true, condition
	c.dismiss()
	go c.lost()
	return c.refusal(condition)
}

// dismiss tells whoever waits that the session is over. mu is held.
func (c *Conn) dismiss() {
	a := c.refusal(c.condition)
	for _, q := range c.held {
		q.reply(a)
	}
	for _, q := range c.early { // order: all are told the same
		q.reply(a)
	}
	c.held, c.early, c.out = nil, nil, nil
	c.room.Broadcast()
}

// refusal is what a request is told whose session ends by that condition.
func (c *Conn) refusal(condition string) Answer {
	a := Terminate(condition)
	if status, known := statuses[condition]; known && c.legacy {
		a.Status = status
	}
	return a
}

// statuses are what clients know that are older than the conditions (XEP-0124 section 17.1).
var statuses = map[string]int{BadRequest: http.StatusBadRequest, Policy: http.StatusForbidden, NotFound: http.StatusNotFound}

// expire answers a request that has waited for as long as the client wants, and those before it.
func (c *Conn) expire(rid uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if q := c.early[rid]; q != nil { // one before it is missing: the client sends both again
		delete(c.early, rid)
		q.reply(ok(sendAgain))
	}
	for len(c.held) > 0 && c.held[0].RID <= rid {
		c.answer(nil)
	}
	c.watch()
}

// leave notes that nobody waits for the answer any more.
func (c *Conn) leave(rid uint64, answer chan Answer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, q := range c.held {
		if q.RID == rid && q.answer == answer {
			q.answer = nil
		}
	}
	if q := c.early[rid]; q != nil && q.answer == answer {
		delete(c.early, rid)
	}
	c.watch()
}

// lapse is called when the client has not asked for too long.
func (c *Conn) lapse() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, q := range c.held {
		if q.answer != nil {
			return
		}
	}
	if len(c.early) == 0 {
		go c.lost()
	}
}

// Next returns the request whose turn it is to be read; nil if there is none, and then wake is called when one comes.
func (c *Conn) Next() *Request {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.in) == 0 {
		c.busy = false
		c.settle()
		return nil
	}
	q := c.in[0]
	c.in[0] = nil
	c.in = c.in[1:]
	return q
}

// Idle reports whether nothing waits to be read since Next said so.
func (c *Conn) Idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.busy
}

// Has returns how many of the bytes written the client has.
func (c *Conn) Has() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.has
}

// Written returns how many bytes were written.
func (c *Conn) Written() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.written
}

// Blame says why the session ends, in the words of BOSH; the first reason counts.
func (c *Conn) Blame(condition string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.condition == "" {
		c.condition = condition
	}
}

// Held returns how many requests wait for their answers.
func (c *Conn) Held() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.held)
}

// Early returns how many requests came before their turn and wait for it.
func (c *Conn) Early() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.early)
}

// Lapse ends the client's time at once, if none of its requests waits.
func (c *Conn) Lapse() { c.lapse() }
