package load

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/pace"
	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
	"muster/internal/fault"
)

// Presence is fan-out: users with mutual contacts, all online, who change their
// presence; an operation is one presence delivered to one contact.
type Presence struct {
	Users    int           `help:"Users online." default:"500" name:"online"`
	Ring     int           `help:"Accounts in the ring of contacts; 0 is the users online."`
	Contacts int           `help:"Mutual contacts of each user." default:"20"`
	Active   int           `help:"Closed loop: changes under way; 0 is one for each user." default:"50"`
	Changes  int           `help:"Changes of each user, the first of them not measured; 0 is as many as the time allows. Muster passes on 10 presence changes in 10 seconds." default:"${changes}"`
	Rate     float64       `help:"Open loop: changes per second over all users."`
	Warmup   time.Duration `help:"Time before measuring starts." default:"2s"`
	Duration time.Duration `help:"Time measured; with --changes the longest." default:"10s"`

	Publish bool `kong:"-"` // the changes are items that each user publishes (XEP-0163), and not presence
}

// watched is one user whose presence changes.
type watched struct {
	conn    *client.Conn
	mu      sync.Mutex
	stanza  []byte
	at      int
	changes uint64
	missing atomic.Int64 // deliveries that are still to come
	active  atomic.Int64 // changes under way
}

// fanout is a running Presence.
type fanout struct {
	Presence
	traffic
	users    []*watched
	contacts [][]int
	started  atomic.Bool
	turn     atomic.Int64 // changes begun in a closed loop
	limit    atomic.Int64 // of turn
	first    chan bool    // the outcome of a user's first item
}

func (p Presence) check() error {
	if p.Users <= p.Contacts || p.Contacts < 2 || p.Contacts%2 != 0 || p.Ring < p.Users {
		return fault.New(fault.BadRequest, "load.presence", "", "contacts must be an even number from 2, and users more than contacts and not more than accounts")
	}
	return nil
}

// Run changes presence and measures what arrives.
func (p Presence) Run(ctx context.Context, e *Env) (Result, error) {
	if p.Ring == 0 {
		p.Ring = p.Users
	}
	r := Result{Scenario: "presence", Unit: "presences delivered", Sessions: p.Users}
	if p.Publish {
		r.Scenario, r.Unit = "pep", "events delivered"
	}
	if err := p.check(); err != nil {
		return r, err
	}
	run := &fanout{Presence: p, epoch: time.Now(), first: make(chan bool, 1)}
	for i := range p.Users {
		ring := target.Contacts(i, p.Ring, p.Contacts)
		online := slices.DeleteFunc(ring, func(j int) bool { return j >= p.Users })
		run.contacts = append(run.contacts, online)
	}
	f, err := e.assemble(ctx, p.Users, func(i int) []string { return run.names(e.Target.Users, i) }, run.receive)
	if err != nil {
		return r, err
	}
	defer f.close()
	if p.Publish {
		if err := run.wishEvents(ctx, e, f); err != nil {
			return r, err
		}
	}
	for _, conn := range f.conns {
		stanza, at := p.announcement()
		run.users = append(run.users, &watched{conn: conn, stanza: stanza, at: at})
	}
	run.started.Store(true)
	done := run.drive(ctx)
	err = run.measureChanges(ctx, e, &r)
	run.stopping.Store(true)
	done.Wait()
	if err != nil {
		return r, err
	}
	run.finish(ctx, e, f, &r, run.missing)
	if run.delivered.Load() == 0 {
		return r, fault.New(fault.NotFound, "load.presence", "", "no "+r.Unit+": have the users each other as contacts? (musterbench prepare)")
	}
	return r, nil
}

// names returns the addresses of user i's contacts.
func (run *fanout) names(users []target.User, i int) []string {
	var names []string
	for _, j := range run.contacts[i] {
		names = append(names, users[j].JID())
	}
	return names
}

// measureChanges measures for the duration or, with a number of changes, the rounds after the first.
func (run *fanout) measureChanges(ctx context.Context, e *Env, r *Result) error {
	if run.Changes == 0 || run.Rate > 0 {
		return run.measureFor(ctx, e, r, run.Warmup, run.Duration)
	}

	waitFor(ctx, run.Duration, run.finished)
	return run.measure(e, r, func() error {
		run.limit.Store(int64(run.Changes) * int64(len(run.users)))
		run.turn.Store(int64(len(run.users)))
		run.loop()
		waitFor(ctx, run.Duration, run.finished)
		return ctx.Err()
	})
}

// finished reports whether as many changes as may be have been made and delivered.
func (run *fanout) finished() bool {
	return run.turn.Load() >= run.limit.Load() && run.missing() == 0
}

// announcement returns what tells the contacts of a change, and the offset of its mark.
func (p Presence) announcement() ([]byte, int) {
	head, tail := `<presence><show>away</show><status>`, `</status></presence>`
	if p.Publish {
		head = `<iq type='set' id='publish'><pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='` + nsTune + `'><item id='current'><tune xmlns='` + nsTune + `'><title>`
		tail = `</title></tune></item></publish></pubsub></iq>`
	}
	stanza := append([]byte(head), make([]byte, markSize)...)
	return append(stanza, tail...), len(head)
}

// drive starts the changes; the returned group ends after stopping is set.
func (run *fanout) drive(ctx context.Context) *sync.WaitGroup {
	wg := new(sync.WaitGroup)
	if run.Rate > 0 {
		wg.Go(func() { run.schedule(ctx) })
		return wg
	}
	run.limit.Store(math.MaxInt64)
	if run.Changes > 0 {
		run.limit.Store(int64(len(run.users)))
	}
	run.loop()
	return wg
}

// loop sets the changes of a closed loop going.
func (run *fanout) loop() {
	active := run.Active
	if active <= 0 || active > len(run.users) {
		active = len(run.users)
	}
	for range active {
		run.next()
	}
}

// next begins the next change of a closed loop, if there may be one.
func (run *fanout) next() {
	if turn := run.turn.Add(1) - 1; turn < run.limit.Load() {
		run.change(int(turn%int64(len(run.users))), time.Since(run.epoch))
	}
}

// schedule changes presence at the moments that the rate sets.
func (run *fanout) schedule(ctx context.Context) {
	for i, due := range pace.At(ctx, run.Rate) {
		if run.stopping.Load() {
			return
		}
		run.change(i%len(run.users), due.Sub(run.epoch))
	}
}

// change sends user i's next presence.
func (run *fanout) change(i int, at time.Duration) {
	w := run.users[i]
	w.mu.Lock()
	defer w.mu.Unlock()
	w.active.Add(1)
	w.missing.Add(int64(len(run.contacts[i])))
	mark{sent: at, sequence: w.changes, sender: i}.put(w.stanza[w.at : w.at+markSize])
	if w.conn.Send(w.stanza) != nil {
		run.errors.Add(1)
		return
	}
	w.changes++
}

// receive counts one frame of user i; the last contact's copy makes room for another change.
func (run *fanout) receive(i int, _ *client.Conn, frame []byte) {
	if run.Publish && wire.Named(frame, "iq") {
		done := string(wire.Attr(frame, "type")) == "result"
		if !run.started.Load() {
			run.first <- done
		} else if !done {
			run.errors.Add(1)
		}
	}
	if !run.started.Load() || !wire.Named(frame, "presence") && !run.Publish || run.Publish && !wire.Named(frame, "message") {
		return
	}
	m, ok := findMark(frame)
	if !ok || m.sender == i {
		return // a server may echo a user's own presence
	}
	if m.sender >= len(run.users) || !slices.Contains(run.contacts[i], m.sender) {
		run.errors.Add(1)
		return
	}
	run.deliver(m)
	sender := run.users[m.sender]
	if sender.missing.Add(-1) != 0 || run.Rate > 0 {
		return
	}
	for range sender.active.Swap(0) {
		if !run.stopping.Load() {
			run.next()
		}
	}
}

// missing returns how many deliveries have not come (a duplicate counts as much as a loss).
func (run *fanout) missing() uint64 {
	var sum uint64
	for _, w := range run.users {
		n := w.missing.Load()
		sum += uint64(max(n, -n))
	}
	return sum
}
