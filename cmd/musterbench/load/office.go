package load

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"muster/cmd/musterbench/stat"
	"muster/internal/fault"
	"muster/internal/process/pause"
)

// Office is a working day of current desktop and phone clients, in standard XMPP. The users log in and join their
// MUC rooms. Each kind of event is then measured alone, and finally their mix. An operation is an event of the last phase.
type Office struct {
	Sessions int           `help:"Number of users to log in, each with three MUC rooms." default:"2000"`
	Rate     float64       `help:"Events per second over all users. The default is the busy hour of 12,500 users." default:"107.64"`
	Duration time.Duration `help:"Time for which each phase starts events." default:"15s"`
	Warmup   time.Duration `help:"Idle time between the logins and the first measurement." default:"10s"`
	Only     string        `help:"Run only this phase after the logins and the rest: chat-line, room-line, status-change or mix." placeholder:"PHASE"`
	Service  string        `help:"Domain of the MUC service. Empty: conference. and the users' domain." placeholder:"DOMAIN"`
	OldPEP   bool          `help:"Omit the publish options that ejabberd 23.01 refuses." name:"old-pep"`
}

// The phases of Office.
const (
	PhaseChatLine     = "chat-line"
	PhaseRoomLine     = "room-line"
	PhaseStatusChange = "status-change"
	PhaseMix          = "mix"
)

// settleTime follows the logins and the events of each phase, so that the work they cause is measured with them.
// It exceeds the longest delay of a user's reaction, which is twice readingTime.
const settleTime = 3 * readingTime

// officePhase starts one kind of event at a share of Office.Rate.
type officePhase struct {
	name  string
	share float64
	event func(*desk)
}

var officePhases = []officePhase{
	{PhaseChatLine, 1, (*desk).chatLine},
	{PhaseRoomLine, 0.25, (*desk).roomLine},
	{PhaseStatusChange, 0.25, (*desk).statusChange},
	{PhaseMix, 1, (*desk).mixedEvent},
}

// office is a running Office.
type office struct {
	Office
	env       *Env
	epoch     time.Time
	fleet     *fleet
	desks     []*desk
	occupants map[string]int // by room JID
	tally     tally
	latency   atomic.Pointer[stat.Histogram] // of the current phase; nil before the first
}

func (o Office) check(e *Env) error {
	known := slices.ContainsFunc(officePhases, func(p officePhase) bool { return p.name == o.Only })
	switch {
	case e.isRelay():
		return fault.New(fault.NotSupported, "load.office", "", "the relay has no rooms")
	case o.Sessions <= chatPartners:
		return fault.New(fault.BadRequest, "load.office", "sessions", fmt.Sprintf("give more than %d sessions", chatPartners))
	case o.Rate <= 0 || o.Duration <= 0:
		return fault.New(fault.BadRequest, "load.office", "", "give a rate and a duration above 0")
	case o.Only != "" && !known:
		return fault.New(fault.BadRequest, "load.office", o.Only, "unknown phase; give chat-line, room-line, status-change or mix")
	}
	return nil
}

// Run logs the users in and measures the phases. Stanzas that are missing, surplus or refused, and lost connections,
// count in Result.Errors.
func (o Office) Run(ctx context.Context, e *Env) (Result, error) {
	result := Result{Scenario: "office", Unit: "events", Sessions: o.Sessions, Office: new(Workday)}
	if err := o.check(e); err != nil {
		return result, err
	}

	users, err := e.users(o.Sessions)
	if err != nil {
		return result, err
	}
	o.Service = cmp.Or(o.Service, "conference."+users[0].Domain)

	run := &office{Office: o, env: e, epoch: time.Now(), occupants: map[string]int{}}
	run.tally.log = e.Log
	founders, others := run.seat(users)
	defer run.fleet.close()
	if err := run.logIn(ctx, founders, others, result.Office); err != nil {
		return result, err
	}

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go run.keepAlive(ctx)
	if err := run.measure(ctx, &result); err != nil {
		return result, err
	}

	result.Errors = run.tally.errors() + run.fleet.ended.Load()
	return result, nil
}

// keepAlive has every client request an acknowledgement once a minute, until ctx ends.
func (o *office) keepAlive(ctx context.Context) {
	for i := 0; pause.For(ctx, time.Minute/time.Duration(len(o.desks))) == nil; i++ {
		o.desks[i%len(o.desks)].send()
	}
}

// measure reads the server's cost at rest, runs the phases, and reads its memory.
func (o *office) measure(ctx context.Context, r *Result) error {
	if err := pause.For(ctx, o.Warmup); err != nil {
		return err
	}

	rest, err := o.cost(func() error { return pause.For(ctx, max(o.Duration, settleTime)) })
	if err != nil {
		return err
	}
	r.Office.RestCores = rest.CPUSeconds / rest.Seconds

	for _, p := range officePhases {
		if o.Only != "" && o.Only != p.name {
			continue
		}
		if err := o.runPhase(ctx, p, r); err != nil {
			return err
		}
	}

	memory, err := o.env.Tree.Memory()
	r.Office.PSSKiB = memory.Proportional >> 10
	return err
}

// cost returns the elapsed time and the server's CPU time of work.
func (o *office) cost(work func() error) (r Result, err error) {
	m, err := begin(o.env.Tree, new(atomic.Uint64))
	if err != nil {
		return r, err
	}
	if err := work(); err != nil {
		return r, err
	}

	err = m.end(&r)
	return r, err
}

// runPhase appends one phase to r.Office, and makes its figures those of r.
func (o *office) runPhase(ctx context.Context, p officePhase, r *Result) error {
	latency := new(stat.Histogram)
	o.latency.Store(latency)
	before := o.tally.snapshot()

	var events uint64
	cost, err := o.cost(func() (err error) {
		events, err = o.play(ctx, p)
		return err
	})
	if err != nil {
		return err
	}

	r.Operations = events
	r.Seconds = cost.Seconds
	r.Rate = float64(events) / o.Duration.Seconds()
	r.CPUSeconds = cost.CPUSeconds
	r.CPUMicros = max(0, cost.CPUSeconds-r.Office.RestCores*cost.Seconds) * 1e6 / float64(events)
	r.Latency = latency.Latency()
	r.Office.Phases = append(r.Office.Phases, WorkdayPhase{
		Name:      p.name,
		Events:    events,
		CPUMicros: r.CPUMicros,
		Cores:     cost.CPUSeconds / cost.Seconds,
		Latency:   r.Latency,
		Received:  o.tally.perEvent(before, events),
	})
	return nil
}

// play starts at least one event, for random users at random times (a Poisson process), and waits for the effects.
func (o *office) play(ctx context.Context, p officePhase) (events uint64, err error) {
	mean := float64(time.Second) / (o.Rate * p.share)
	next := time.Now()
	end := next.Add(o.Duration)
	for events == 0 || time.Now().Before(end) {
		p.event(o.desks[rand.N(len(o.desks))])
		events++

		next = next.Add(time.Duration(rand.ExpFloat64() * mean))
		if err := pause.For(ctx, min(time.Until(next), time.Until(end))); err != nil {
			return events, err
		}
	}

	if err := pause.For(ctx, settleTime); err != nil {
		return events, err
	}
	waitFor(ctx, o.env.Drain, o.tally.settled) // a slow server's backlog belongs to this phase
	return events, ctx.Err()
}
