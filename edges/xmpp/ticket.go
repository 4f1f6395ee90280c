package xmpp

import (
	"math"
	"sync"
	"time"
)

// ticket is one connection's way through admission control. Anybody may call end; the other methods belong to the
// goroutine that handles the connection's input.
type ticket struct {
	a         *admission
	st        *stream       // nil while the HTTP server has the connection
	hello     *helloRecord  // nil once it is complete
	reserved  bool          // not taken for a login, so it needs no slot
	begun     bool          // it has passed the queue
	arrived   time.Time     // when the input that joins the queue reached this host
	paused    time.Time     // since when there is no work for it
	idle      time.Duration // the sum of earlier pauses
	bindBegan time.Time
	cancel    chan struct{} // closed by end

	mu    sync.Mutex
	ended bool
	slot  *turnstile  // where it holds a slot; nil: it holds none
	turn  *turnstile  // likewise
	lapse *time.Timer // takes the slot away
}

func (a *admission) newTicket() *ticket { return &ticket{a: a, cancel: make(chan struct{})} }

// ticketBeforeTLS returns a ticket that joins the queue when its ClientHello has arrived.
func (a *admission) ticketBeforeTLS() *ticket {
	t := a.newTicket()
	t.hello = new(helloRecord)
	return t
}

// received waits until the server may work on what the client has sent. False: the connection is refused.
func (t *ticket) received(w *wire, input []byte) bool {
	if t.begun {
		t.endPause()
		return t.takeTurn()
	}

	hello := t.hello
	if hello != nil && !hello.add(input) {
		return true // TLS does nothing with part of a record
	}
	t.hello = nil

	if t.st == nil {
		return t.admitHTTPS(w, *hello)
	}
	return t.admitStream(w)
}

// admitStream passes the queue. The stream's timeouts count from then on.
func (t *ticket) admitStream(w *wire) bool {
	st, live := t.st, t.a.srv.o.Live
	st.postpone(time.Now().Add(live.Duration(setLoginWait) + live.Duration(setHeaderTimeout)))
	if !t.admit(w) {
		return false
	}

	st.began = time.Now()
	st.postpone(st.began.Add(live.Duration(setHeaderTimeout)))
	return true
}

// admit passes the queue, unless the client gives up meanwhile.
func (t *ticket) admit(w *wire) bool {
	t.arrived = time.Now().Add(-w.inputAge()) // an overloaded node accepts connections late
	if t.gaveUp(w) || !t.keepSlot() || t.gaveUp(w) {
		return false
	}
	if time.Since(t.arrived) > hangUpAfter {
		t.a.noteRefusal()
	}

	t.begun = t.takeTurn() && !t.gaveUp(w)
	return t.begun
}

func (t *ticket) gaveUp(w *wire) bool {
	if time.Since(t.arrived) <= hangUpAfter || !w.hungUp() {
		return false
	}
	t.a.srv.countRefusal(refusedGone)
	t.end()
	return true
}

func (t *ticket) endPause() {
	if !t.paused.IsZero() {
		t.idle += time.Since(t.paused)
		t.paused = time.Time{}
	}
}

// keepSlot waits for a slot if the ticket has none.
func (t *ticket) keepSlot() bool {
	return t.reserved || t.take(&t.a.slots, &t.slot, t.queueLimit())
}

func (t *ticket) takeTurn() bool {
	if t.reserved {
		return t.take(&t.a.reserve, &t.turn, t.queueLimit())
	}
	return t.take(&t.a.turns, &t.turn, math.MaxInt) // the slots bound this queue
}

func (t *ticket) queueLimit() int { return int(t.a.srv.o.Live.Int(setLoginQueue)) }

// take enters a turnstile and notes it in held, unless the ticket is inside already.
func (t *ticket) take(from *turnstile, held **turnstile, queueLimit int) bool {
	t.mu.Lock()
	t.stopLapse()
	inside, ended := *held != nil, t.ended
	t.mu.Unlock()
	if inside || ended {
		return inside
	}

	timeout := t.a.srv.o.Live.Duration(setLoginWait)
	if from == &t.a.slots && !t.arrived.IsZero() {
		timeout -= time.Since(t.arrived)
	}
	why := from.enter(t.begun, waitLimits{queueLimit, timeout, t.cancel})
	if why != "" {
		t.a.srv.countRefusal(why)
		t.end()
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	*held = from
	if t.ended {
		giveBack(held)
	}
	return !t.ended
}

func giveBack(held **turnstile) {
	if *held != nil {
		(*held).leave()
		*held = nil
	}
}

// pause gives up the turn, and the slot once the connection has used up its grace.
func (t *ticket) pause() {
	if t == nil || !t.begun || !t.paused.IsZero() {
		return
	}
	t.paused = time.Now()
	t.standBy(t.a.grace() - t.idle)
}

// beginBind holds a slot, but no turn, while the cluster binds or resumes the session.
func (t *ticket) beginBind() bool {
	t.endPause()

	t.mu.Lock()
	giveBack(&t.turn) // the holders of the slots need it to finish
	t.mu.Unlock()
	if !t.keepSlot() {
		return false
	}

	t.bindBegan = time.Now()
	t.standBy(t.a.lease())
	return true
}

// standBy gives up the turn now, and the slot after the given time.
func (t *ticket) standBy(limit time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopLapse()
	giveBack(&t.turn)
	if t.slot == nil {
		return
	}

	var lapse *time.Timer
	lapse = time.AfterFunc(limit, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.lapse == lapse {
			giveBack(&t.slot)
		}
	})
	t.lapse = lapse
}

// stopLapse is called with mu held.
func (t *ticket) stopLapse() {
	if t.lapse != nil {
		t.lapse.Stop()
		t.lapse = nil
	}
}

// end gives up what the ticket holds or waits for.
func (t *ticket) end() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended {
		return
	}

	t.ended = true
	close(t.cancel)
	t.stopLapse()
	giveBack(&t.turn)
	giveBack(&t.slot)
}
