package load

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"muster/cmd/musterbench/pace"
	"muster/cmd/musterbench/stat"
	"muster/internal/fault"
	"muster/internal/process/pause"
)

// Crowd fills one MUC room with resumable clients, while users outside it measure their message latency.
type Crowd struct {
	Sizes   []int         `help:"Room sizes to fill to, in ascending order." default:"450,1950"`
	Samples int           `help:"Number of single joins to measure at each size." default:"50"`
	Window  int           `help:"Maximum joins in flight while filling. 0: all at once."`
	Limit   time.Duration `help:"Timeout for each phase." default:"2m"`

	Restart func(context.Context) error `kong:"-"` // runs at the last size; nil: none
}

const (
	crowdOutsiders = 4
	crowdIdle      = 3 * time.Second
	crowdQuiet     = 1500 * time.Millisecond // without presence, after which a phase is complete
)

// CrowdPhase is the result of one phase: idle, fill, join or restart. Counts cover all clients.
type CrowdPhase struct {
	Label       string       `json:"label"`
	Phase       string       `json:"phase"`
	Occupants   int          `json:"occupants"`
	Seconds     float64      `json:"seconds"` // until the last presence
	Joins       int64        `json:"joins"`   // requested
	Confirmed   int64        `json:"confirmed"`
	Refused     int64        `json:"refused"`
	Misanswered int          `json:"misanswered"` // joins without exactly one answer
	Resumed     int64        `json:"resumed"`
	Lost        int64        `json:"lost"` // sessions that ended or were removed from the room
	Presences   int64        `json:"presences"`
	Bytes       int64        `json:"bytes"`       // of stanzas
	CPUSeconds  float64      `json:"cpu_seconds"` // of the server; for single joins, without its idle load
	Outsiders   stat.Latency `json:"outsiders"`
}

// String renders the phase as one line.
func (p CrowdPhase) String() string {
	text := fmt.Sprintf("%-9s %-7s %5d: ", p.Label, p.Phase, p.Occupants)
	latency := fmt.Sprintf("outsiders p50 %.1f ms, p99 %.1f ms", p.Outsiders.P50, p.Outsiders.P99)
	answers := fmt.Sprintf("%d joins, %d confirmed, %d refused, %d without exactly one answer, %d lost", p.Joins, p.Confirmed, p.Refused, p.Misanswered, p.Lost)
	switch n := float64(p.Joins); p.Phase {
	case "idle":
		return text + latency
	case "fill":
		return text + fmt.Sprintf("%s; %.1f s, %.1f s CPU, %d presences; %s", latency, p.Seconds, p.CPUSeconds, p.Presences, answers)
	case "join":
		return text + fmt.Sprintf("%.1f ms CPU and %.1f kB per join; %s", p.CPUSeconds*1e3/n, float64(p.Bytes)/1e3/n, answers)
	}
	return text + fmt.Sprintf("%d presences resent; %d resumptions, %d lost", p.Presences, p.Resumed, p.Lost)
}

// crowd is a running Crowd.
type crowd struct {
	Crowd
	env       *Env
	room      string
	clients   []*crowdClient
	asked     int // clients that have sent their join
	outsiders *probes
	idleLoad  float64 // CPU seconds per second
	report    func(CrowdPhase)

	answered                                            chan struct{} // a client's first answer
	confirmed, refused, resumed, lost, presences, bytes atomic.Int64  // in this phase
	offline, lastPresence                               atomic.Int64
}

// Run reports each phase as it ends.
func (c Crowd) Run(ctx context.Context, e *Env, report func(CrowdPhase)) error {
	total := 1
	for _, size := range c.Sizes {
		if size < total || c.Samples < 0 || c.Window < 0 {
			return fault.New(fault.BadRequest, "load.crowd", "", "sizes must be positive and ascend by at least the number of samples; samples and window must not be negative")
		}
		total = size + c.Samples
	}
	users, err := e.users(total + crowdOutsiders)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	run := &crowd{Crowd: c, env: e, report: report, clients: make([]*crowdClient, total), answered: make(chan struct{}, total),
		room: fmt.Sprintf("crowd%x@conference.%s", time.Now().UnixMilli(), users[0].Domain)}
	err = pace.Parallel(ctx, e.Workers, total, func(i int) error {
		run.clients[i] = &crowdClient{run: run, index: i, user: users[i]}
		return run.clients[i].login(ctx)
	})
	if err != nil {
		return err
	}

	run.outsiders, err = e.openProbes(ctx, users[total:], e.Target.Nodes)
	defer run.outsiders.close()
	if err != nil {
		return err
	}
	return run.phases(ctx)
}

func (run *crowd) phases(ctx context.Context) error {
	create, cancel := context.WithTimeout(ctx, run.Limit)
	defer cancel()
	err := cmp.Or(run.join(create, 1, 1), run.quiet(create))
	phase := func(name string, occupants int, work func(context.Context) error) {
		if err == nil {
			err = run.measure(ctx, name, occupants, work)
		}
	}
	phase("idle", 1, func(ctx context.Context) error { return pause.For(ctx, crowdIdle) })
	for _, size := range run.Sizes {
		phase("fill", size, func(ctx context.Context) error { return run.join(ctx, size, cmp.Or(run.Window, size)) })
		if run.Samples > 0 {
			phase("join", size, func(ctx context.Context) error { return run.join(ctx, size+run.Samples, 1) })
		}
	}
	if run.Restart != nil {
		phase("restart", run.asked, run.Restart)
	}
	return err
}

// join fills the room to a size and waits for the answers.
func (run *crowd) join(ctx context.Context, size, window int) error {
	for pending := 0; run.asked < size || pending > 0; {
		if run.asked < size && pending < window {
			run.clients[run.asked].join()
			run.asked++
			pending++
			continue
		}
		select {
		case <-run.answered:
			pending--
		case <-ctx.Done():
			return fault.New(fault.Timeout, "load.crowd", run.room, fmt.Sprintf("%d joins are unanswered; raise --limit", pending))
		}
	}
	return nil
}

func (run *crowd) quiet(ctx context.Context) error {
	for since := time.Now().UnixNano(); run.offline.Load() > 0 || time.Since(time.Unix(0, max(since, run.lastPresence.Load()))) < crowdQuiet; {
		if pause.For(ctx, pollEvery) != nil {
			return fault.New(fault.Timeout, "load.crowd", run.room, fmt.Sprintf("presence still arrives or clients are offline (%d); raise --limit", run.offline.Load()))
		}
	}
	return nil
}

// measure runs a phase and reports it, even if it times out. Latency covers the time until the last answer.
func (run *crowd) measure(ctx context.Context, name string, occupants int, work func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, run.Limit)
	defer cancel()
	p, first := CrowdPhase{Phase: name, Occupants: occupants}, run.asked
	m, err := begin(run.env.Tree, new(atomic.Uint64))
	if err != nil {
		return err
	}
	run.outsiders.turn()
	err = work(ctx)
	p.Outsiders = run.outsiders.turn()
	err = cmp.Or(err, run.quiet(ctx))
	var cost Result
	if name != "restart" { // the process has changed
		err = cmp.Or(err, m.end(&cost))
	}
	switch p.CPUSeconds = cost.CPUSeconds; name {
	case "idle":
		run.idleLoad = cost.CPUSeconds / cost.Seconds
	case "join":
		p.CPUSeconds = max(0, cost.CPUSeconds-run.idleLoad*cost.Seconds)
	}
	p.Seconds, p.Joins = max(0, time.Unix(0, run.lastPresence.Load()).Sub(m.begun).Seconds()), int64(run.asked-first)
	p.Confirmed, p.Refused, p.Resumed, p.Lost = run.confirmed.Swap(0), run.refused.Swap(0), run.resumed.Swap(0), run.lost.Swap(0)
	p.Presences, p.Bytes = run.presences.Swap(0), run.bytes.Swap(0)
	for _, c := range run.clients[first:run.asked] {
		if c.answers.Load() != 1 {
			p.Misanswered++
		}
	}
	run.report(p)
	return err
}
