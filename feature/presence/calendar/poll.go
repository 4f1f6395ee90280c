package calendar

import (
	"cmp"
	"context"
	"errors"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/feature/presence/calendar/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/freebusy"
	"muster/internal/outside"
	"muster/internal/process/pause"
	"muster/router/jobs"
)

var (
	errMeans   = errors.New("must be words of busy, out-of-office, tentative, working-elsewhere")
	errMailbox = errors.New("must be an address that holds {user}, such as {user}@corp.example.com")
)

// How a server is asked.
const (
	gap       = 200 * time.Millisecond // minimum duration of a request slot, which bounds the request rate
	settle    = 2 * time.Second        // between two looks at accounts and settings, which may change often
	idleWait  = time.Hour              // while nothing is due
	recheck   = time.Second            // between looks at a backoff or suspension, which another node may end
	askNobody = time.Hour              // until a mailbox that the server does not have is asked for again
	gather    = 20                     // one of so many parts of the interval earlier, who is nearly due is read with others
	maxParts  = 40                     // questions to find the mailboxes that the server does not take
	window    = 72 * time.Hour         // that is asked for, from last midnight on: more than any interval, and than is kept
)

// How presence follows.
const (
	publishers  = 16 // changes of presence at a time, some of which go to other nodes
	publishTime = 10 * time.Second
	again       = 5 * time.Second // after one that failed
	tick        = 250 * time.Millisecond
)

// person is somebody whose calendar is read.
type person struct {
	user    jid.JID
	mailbox string
	offset  uint32 // which part of calendar.spread meetings are late, in 2^32nds

	due     time.Time // to be read
	read    time.Time // last; zero: not yet
	checked time.Time // when the server last answered for the mailbox, or polling it began
	reading bool      // a request is in flight
	batch   int       // largest request that may include the mailbox, after one with it failed; 0: any
	spans   []freebusy.Span
	problem error // of the mailbox

	shown freebusy.Span // to contacts; the zero one: no meeting
}

// watch is the work of the node that reads.
type watch struct {
	f     *Feature
	began time.Time
	turn  chan struct{} // the clock has to look again
	news  chan struct{} // somebody is to be read earlier

	mu       sync.Mutex
	people   map[jid.JID]*person
	queue    []*person // due, in order
	throttle throttle
	paused   time.Time     // end of the Retry-After of an isolated request
	epoch    int           // changes with the settings and the password
	interval time.Duration // that the due times follow
	counted  bool
	settings string
	last     time.Time // success
	trouble  error     // of the server; nil: it answers
	since    time.Time // of the trouble
	denied   bool      // the server has refused every mailbox
	asked    map[string]float64
	deaf     error // why the server does not tell of changes; nil: it does, or is not to
}

// follow reads calendars while this node is the one that does.
func (f *Feature) follow(ctx context.Context) {
	if f.server == nil {
		<-ctx.Done()
		return
	}
	w := &watch{f: f, began: time.Now(), turn: make(chan struct{}, 1), news: make(chan struct{}, 1), people: map[jid.JID]*person{}, asked: map[string]float64{}}
	f.setWatch(w)
	defer f.setWatch(nil)
	defer f.server.System().Polling()()
	var clock sync.WaitGroup
	defer clock.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	clock.Go(func() {
		defer cancel() // the router starts both anew
		f.router.Guard("calendar clock", func() { w.keepTime(ctx) })
	})
	if t, ok := f.server.(freebusy.Teller); ok {
		clock.Go(func() {
			defer cancel()
			f.router.Guard("calendar changes", func() { w.hear(ctx, t) })
		})
	}
	w.poll(ctx)
}

// poll keeps requests in flight for the calendars that are due.
func (w *watch) poll(ctx context.Context) {
	f, looked := w.f, time.Now()
	running, done := inFlight{}, make(chan *request)
	defer func() {
		for range running.regular + running.isolated {
			<-done
		}
	}()
	w.count()
	for ctx.Err() == nil {
		q, wait := w.next(time.Now(), running)
		if q != nil {
			running.add(q, 1)
			go func() {
				defer func() { done <- q }()
				f.router.Guard("calendar request", func() { w.run(ctx, q) })
			}()
		}
		w.mu.Lock()
		_, err := w.problem()
		w.mu.Unlock()
		jobs.Report(ctx, err)
		timer := time.NewTimer(wait)
		wake := f.wake
		if left := settle - time.Since(looked); left > 0 {
			wake = nil
			timer.Reset(min(wait, left))
		}
		select {
		case <-wake:
			w.count()
			looked = time.Now()
		case ended := <-done:
			running.add(ended, -1)
		case <-w.news:
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
	}
}

func (f *Feature) setWatch(w *watch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.watch = w
}

// count brings the people up to what accounts and settings say.
func (w *watch) count() {
	f := w.f
	settings := f.server.Settings()
	if settings != "" {
		settings += "\x00" + f.router.Live().String(setMeans) // what is known of people was read with it
	}
	w.mu.Lock()
	idle := w.counted && settings == "" && w.settings == ""
	w.mu.Unlock()
	if idle {
		return
	}
	now := map[jid.JID]string{}
	user.Scan(f.router.State(), "", "", func(u user.User) bool {
		if who, err := jid.Parse(u.Name); err == nil {
			now[who] = ""
			if settings != "" {
				now[who] = f.mailbox(u)
			}
		}
		return true
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counted, w.queue = true, nil
	at, interval := time.Now(), f.router.Live().Duration(setInterval)
	if interval < w.interval {
		for _, p := range w.people { // order: each by itself
			p.due, p.checked = earlier(p.due, p.checked.Add(interval)), at
		}
	}
	w.interval = interval
	if anew := f.secret.Swap(false); anew || w.settings != settings {
		w.settings, w.trouble, w.since, w.denied = settings, nil, time.Time{}, false
		w.epoch, w.throttle, w.paused = w.epoch+1, throttle{}, time.Time{}
		for _, p := range w.people { // order: each by itself
			p.due, p.problem, p.checked, p.batch = time.Time{}, nil, at, 0
		}
	}
	for who, mailbox := range now { // order: each by itself
		p := w.people[who]
		if p == nil {
			shown := f.presence.Meeting(who)
			if mailbox == "" && shown.End.IsZero() {
				continue
			}
			p = &person{user: who, offset: offsetOf(who), mailbox: mailbox, shown: shown, checked: at}
			w.people[who] = p
		}
		if p.mailbox != mailbox {
			p.mailbox, p.due, p.read, p.spans, p.problem = mailbox, time.Time{}, time.Time{}, nil, nil
			p.checked = at
		}
	}
	for who := range w.people { // order: each by itself
		if _, ok := now[who]; !ok {
			delete(w.people, who)
		}
	}
	w.wakeClock()
}

func offsetOf(u jid.JID) uint32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(u.String()))
	return h.Sum32()
}

// request is one batch of calendars. Its mailboxes are copied, because a user's may change while it is in flight.
type request struct {
	users     []*person
	mailboxes []string
	epoch     int
	started   time.Time

	// An isolated request retries mailboxes of a failed one after the server has answered another. It runs outside the
	// throttle's window and its failure causes no backoff, so a mailbox that hangs delays no regular request.
	isolated bool
}

// inFlight counts the running requests.
type inFlight struct{ regular, isolated int }

func (n *inFlight) add(q *request, delta int) {
	if q.isolated {
		n.isolated += delta
	} else {
		n.regular += delta
	}
}

// regularPerIsolated is how many requests of the throttle's window allow one more isolated request, besides the first.
const regularPerIsolated = 8

func (w *watch) isolates(p *person) bool { return p.batch > 0 && w.trouble == nil }

// next returns the request to start now, or how long there is none unless a running one ends.
func (w *watch) next(now time.Time, running inFlight) (*request, time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.settings == "" || running.regular >= w.throttle.window() || running.regular > 0 && w.trouble != nil {
		return nil, idleWait
	}
	wait := max(w.f.server.System().Delay(), w.paused.Sub(now))
	if wait > 0 {
		return nil, min(wait, recheck)
	}
	blocked := func(p *person) bool {
		return w.isolates(p) && running.isolated > w.throttle.window()/regularPerIsolated
	}
	for len(w.queue) > 0 && blocked(w.queue[0]) {
		w.queue = w.queue[1:] // it stays due
	}
	if len(w.queue) == 0 {
		if w.queue, wait = w.dueUsers(now, blocked); len(w.queue) == 0 {
			return nil, wait
		}
	}
	n := batchSize(w.queue, w.f.server.Limits().Batch)
	q := &request{users: w.queue[:n], epoch: w.epoch, started: now, isolated: w.isolates(w.queue[0])}
	w.queue = w.queue[n:]
	for _, p := range q.users {
		p.reading, q.mailboxes = true, append(q.mailboxes, p.mailbox)
	}
	return q, 0
}

// batchSize returns how many users from the head of a queue fit one request, given the server's limit and their own.
// Users with different limits do not share a request.
func batchSize(queue []*person, limit int) int {
	own, n := queue[0].batch, 1
	for n < min(len(queue), limit, cmp.Or(own, limit)) && queue[n].batch == own {
		n++
	}
	return n
}

// dueUsers returns the users whose calendar is due or nearly so, the most overdue first; or the time until one is due.
func (w *watch) dueUsers(now time.Time, skip func(*person) bool) (due []*person, _ time.Duration) {
	interval := w.interval
	earliest := now.Add(interval)
	for _, p := range w.people { // order: sorted below
		switch {
		case p.mailbox == "", p.reading, skip(p):
		case !p.due.After(now.Add(interval / gather)):
			due = append(due, p)
			fallthrough
		default:
			if p.due.Before(earliest) {
				earliest = p.due
			}
		}
	}
	if earliest.After(now) {
		return nil, earliest.Sub(now)
	}
	slices.SortFunc(due, func(a, b *person) int {
		if order := a.due.Compare(b.due); order != 0 {
			return order
		}
		return strings.Compare(a.mailbox, b.mailbox)
	})
	return due, 0
}

// run sends a request and records its result.
func (w *watch) run(ctx context.Context, q *request) {
	if q.isolated {
		ctx = outside.Optional(ctx)
	}
	r := result{err: errors.New("internal error")}
	w.f.router.Guard("calendar read", func() { r = w.ask(ctx, q.mailboxes) })
	if ctx.Err() == nil {
		w.take(q, r)
		_ = pause.For(ctx, gap-time.Since(q.started))
	}
}

// lasting reports whether a mailbox's error is one that is retried only hourly.
func lasting(err error) bool {
	return errors.Is(err, freebusy.ErrNobody) || errors.Is(err, freebusy.ErrRefused)
}

// result is what came of a question.
type result struct {
	answers []freebusy.Answer // one for each of the people, or none
	err     error
}

// ask asks the server for some people.
func (w *watch) ask(ctx context.Context, batch []string) result {
	var mailboxes []string
	at := map[int]int{} // place in the question of each who can be asked for
	for i, mailbox := range batch {
		if state.ValidMailbox(mailbox) {
			at[i] = len(mailboxes)
			mailboxes = append(mailboxes, mailbox)
		}
	}
	out := result{answers: make([]freebusy.Answer, len(batch))}
	var got []freebusy.Answer
	if len(mailboxes) > 0 {
		parts := maxParts
		if got, out.err = w.read(ctx, mailboxes, &parts); out.err != nil {
			return result{err: out.err}
		}
	}
	for i := range batch {
		if place, ok := at[i]; ok {
			out.answers[i] = got[place]
		} else {
			out.answers[i].Err = errors.New("invalid mailbox address")
		}
	}
	return out
}

// read asks one question. If the server does not take it, halves are asked, so that nobody suffers for another one's mailbox.
func (w *watch) read(ctx context.Context, mailboxes []string, parts *int) ([]freebusy.Answer, error) {
	*parts--
	from := time.Now().UTC().Truncate(24 * time.Hour)
	got, err := w.f.server.Read(ctx, mailboxes, from, from.Add(window))
	w.note(err)
	switch {
	case err == nil && len(got) != len(mailboxes):
		return nil, fault.New(fault.Unavailable, "calendar.read", "", "the calendar server returned other mailboxes than requested, so its response was ignored; diagnose with muster test calendar")
	case outside.ClassOf(err) != outside.Refused:
		return got, err
	case len(mailboxes) == 1 || *parts <= 0:
		return slices.Repeat([]freebusy.Answer{{Err: err}}, len(mailboxes)), nil
	}
	half := len(mailboxes) / 2
	one, err := w.read(ctx, mailboxes[:half], parts)
	if err != nil {
		return nil, err
	}
	other, err := w.read(ctx, mailboxes[half:], parts)
	return append(one, other...), err
}

// note counts a question by what came of it.
func (w *watch) note(err error) {
	outcome := "answered"
	switch {
	case outside.RetryAfter(err) > 0:
		outcome = "put_off"
	case outside.ClassOf(err) == outside.Refused:
		outcome = "refused"
	case err != nil:
		outcome = "failed"
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.asked[outcome]++
}

// take notes what came of a question.
func (w *watch) take(q *request, r result) {
	now, live := time.Now(), w.f.router.Live()
	interval, means := live.Duration(setInterval), strings.Fields(live.String(setMeans))
	counts := func(s freebusy.Status) bool { return slices.Contains(means, string(s)) }
	w.mu.Lock()
	defer w.mu.Unlock()
	batch := q.users
	for _, p := range batch {
		p.reading = false
	}
	if q.epoch != w.epoch {
		return
	}
	w.throttle.record(q.started, now, r.err, w.f.server.Limits().Concurrent)
	if q.isolated && outside.ClassOf(r.err) == outside.Temporary {
		w.isolatedFailed(q, r.err, now)
		return
	}
	if r.err != nil {
		w.failed(batch, r.err, now)
		return
	}
	w.trouble, w.last = nil, now
	next := interval
	if batch[0].read.IsZero() { // those who were read together at first are spread over the interval from then on
		next = interval/2 + rand.N(interval/2+1)
	}
	for i, p := range batch {
		if p.mailbox != q.mailboxes[i] {
			continue
		}
		a := r.answers[i]
		p.due, p.problem, p.checked, p.batch = now.Add(next), a.Err, now, 0
		switch {
		case a.Err == nil:
			p.read, p.spans = now, freebusy.Timeline(cutSeries(a.Spans, windowEnd(now)), counts)
			p.shown = w.f.presence.Meeting(p.user) // it may have been lost
		case lasting(a.Err):
			p.read, p.spans = now, nil
			p.due = now.Add(max(interval, askNobody))
		}
	}
	if w.checkDenied(batch, now, interval); w.trouble == nil {
		w.since = time.Time{}
	}
	w.wakeClock()
}

// checkDenied tells a missing permission from single refused mailboxes: the server refuses all that it has. One batch is
// then retried every interval, and its success makes the others due.
func (w *watch) checkDenied(batch []*person, now time.Time, interval time.Duration) {
	if slices.ContainsFunc(batch, func(p *person) bool { return p.problem == nil }) {
		if w.denied {
			for _, p := range w.people { // order: each by itself
				if errors.Is(p.problem, freebusy.ErrRefused) {
					p.due, p.checked = now, now
				}
			}
		}
		w.denied = false
		return
	}
	var refusal error
	for _, p := range w.people { // order: any refusal serves as the example
		if p.mailbox != "" && p.problem == nil {
			return
		}
		if errors.Is(p.problem, freebusy.ErrRefused) {
			refusal = p.problem
		}
	}
	if refusal == nil {
		return
	}
	for _, p := range batch {
		p.due = now.Add(interval)
	}
	w.denied, w.trouble, w.since = true, fault.New(fault.Forbidden, "calendar.read", "", "no calendar can be read, because access to every mailbox was refused: "+refusal.Error()), cmp.Or(w.since, now)
}

// failed notes a failed request. Its users go to the end of the queue, in case one of their mailboxes causes it.
// If the server answers other requests, they are retried in halves, which isolates that mailbox.
func (w *watch) failed(batch []*person, err error, now time.Time) {
	for _, p := range batch {
		if p.due = now; w.trouble == nil && outside.RetryAfter(err) == 0 {
			p.batch = (len(batch) + 1) / 2
		}
	}
	if w.trouble == nil {
		w.since = now
		w.f.router.Logger().Warn("calendars_not_read", "error", err, "again_in", w.f.server.System().Delay().String())
	}
	w.trouble = err
}

// isolatedFailed halves a failed isolated request. A mailbox that fails alone gets the error and is retried each interval.
func (w *watch) isolatedFailed(q *request, err error, now time.Time) {
	if after := outside.RetryAfter(err); after > 0 {
		w.paused = now.Add(max(after, w.paused.Sub(now)))
		w.failed(q.users, err, now)
		return
	}
	for _, p := range q.users {
		p.due, p.batch = now.Add(again), (len(q.users)+1)/2
	}
	if p := q.users[0]; len(q.users) == 1 && p.mailbox == q.mailboxes[0] {
		p.due, p.problem, p.checked = now.Add(w.interval), err, now
	}
}

// problem returns why calendars cannot be read, and since when. A suspension may stem from another node.
func (w *watch) problem() (time.Time, error) {
	if suspended, ok := errors.AsType[*outside.SuspendedError](w.f.server.System().Suspended()); ok && w.trouble == nil {
		return suspended.Since, fault.New(fault.Unauthorized, "calendar.read", "", suspended.Reason)
	}
	return w.since, w.trouble
}

func (w *watch) wakeClock() {
	select {
	case w.turn <- struct{}{}:
	default: // it will look
	}
}
