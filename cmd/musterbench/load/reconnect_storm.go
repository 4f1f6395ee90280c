package load

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/pace"
	"muster/cmd/musterbench/proc"
	"muster/cmd/musterbench/stat"
	"muster/cmd/musterbench/target"
	"muster/internal/fault"
	"muster/internal/process/pause"
)

// Bounds and times of a herd.
const (
	maxHerd  = 100_000
	probeFor = 3 * time.Second // before the break, for comparison
)

// Break is how a herd loses its connections.
type Break string

// The ways.
const (
	Kill Break = "kill" // the node's process is killed (kill -9)
	Drop Break = "drop" // the clients' connections are closed without a word; the node lives
	Wait Break = "wait" // somebody else sees to it
)

// Herd opens sessions on one node, breaks their connections all at once, and lets all clients come back at the other nodes.
type Herd struct {
	Sessions int           `help:"Sessions, each of another account." default:"500"`
	At       string        `help:"Node that has them (default: the first of the cluster file)." placeholder:"NODE"`
	Break    Break         `help:"How they lose their connections: kill -9 of the node's process, clients that drop theirs, or wait for somebody else to do something." enum:"kill,drop,wait" default:"drop"`
	Anew     bool          `help:"Log in anew, by the flow given, with contacts and presence; without it the clients resume their streams (flow classic or token)."`
	Probes   int           `help:"Sessions at the other nodes that write to themselves ten times a second: what the herd does to others." default:"10"`
	Patience time.Duration `help:"Time for all to be back; a client that is not is stuck." default:"60s"`
}

// Return says how a herd came back.
type Return struct {
	Resumed uint64       `json:"resumed"`
	Anew    uint64       `json:"anew"`           // logged in anew, as asked for or because the session was gone
	Gone    uint64       `json:"gone"`           // sessions that the server said are gone
	Stuck   uint64       `json:"stuck"`          // clients that were not back in time
	Retries uint64       `json:"retries"`        // attempts that failed
	First   float64      `json:"first_back_s"`   // after the break
	Median  float64      `json:"median_back_s"`  //
	Last    float64      `json:"last_back_s"`    //
	Best    int          `json:"best_second"`    // clients that came back within one second, the best one
	Before  stat.Latency `json:"probe_before"`   // of the probes' messages
	During  stat.Latency `json:"probe_during"`   // until the last client was back
	Lost    uint64       `json:"probes_waiting"` // messages of probes that did not come back
}

// herd is a running Herd.
type herd struct {
	Herd
	env     *Env
	at      target.Node
	others  []target.Node
	users   []target.User // of the members, and then of the probes
	members []*member

	broken atomic.Pointer[time.Time] // when the connections broke
	back   atomic.Uint64             // members
	why    atomic.Pointer[error]     // why the first attempt failed
}

// Run opens the sessions, breaks their connections and measures the return. One operation is a client that is back.
func (h Herd) Run(ctx context.Context, e *Env) (Result, error) {
	r := Result{Scenario: "herd", Unit: "clients back", Sessions: h.Sessions, Herd: new(Return)}
	run, err := h.prepare(e)
	if err != nil {
		return r, err
	}

	defer run.logOut()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := pace.Parallel(ctx, e.Workers, h.Sessions, func(i int) error { return run.addMember(ctx, i) }); err != nil {
		return r, err
	}
	probes, err := e.openProbes(ctx, run.users[h.Sessions:], run.others)
	defer probes.close()
	if err != nil {
		return r, err
	}

	e.Log.Info("sessions_open", "sessions", h.Sessions, "node", run.at.Name)
	if err := pause.For(ctx, probeFor); err != nil {
		return r, err
	}
	r.Herd.Before = probes.turn()
	if err := run.measure(ctx, &r); err != nil {
		return r, err
	}

	r.Herd.During, r.Herd.Lost = probes.turn(), probes.sent.Load()-probes.got.Load()
	run.report(&r)
	if why := run.why.Load(); why != nil {
		e.Log.Warn("attempts_failed", "failed", r.Herd.Retries, "first", *why)
	}
	return r, ctx.Err()
}

// prepare checks the request and picks the nodes.
func (h Herd) prepare(e *Env) (*herd, error) {
	run := &herd{Herd: h, env: e}
	for _, n := range e.Target.Nodes {
		if run.at.Name == "" && (h.At == "" || n.Name == h.At) {
			run.at = n
		} else {
			run.others = append(run.others, n)
		}
	}
	users, err := e.users(h.Sessions + h.Probes)
	switch {
	case err != nil:
		return nil, err
	case h.Sessions < 1 || h.Sessions > maxHerd:
		return nil, fault.New(fault.BadRequest, "load.herd", "sessions", fmt.Sprintf("the number of sessions must be 1 to %d", maxHerd))
	case run.at.Name == "" || len(run.others) == 0:
		return nil, fault.New(fault.BadRequest, "load.herd", h.At, "a herd needs a node to lose and another one to go to: give a cluster file")
	case h.Break == Kill && run.at.PID <= 0:
		return nil, fault.New(fault.BadRequest, "load.herd", run.at.Name, "the process id of the node is not known: give a cluster file")
	case e.Options.Flow == client.Inline && !h.Anew:
		return nil, fault.New(fault.BadRequest, "load.herd", "flow", "a herd resumes with the flow classic or token")
	case e.isRelay():
		return nil, fault.New(fault.BadRequest, "load.herd", "transport", "a relay knows no sessions")
	}
	run.users, run.members = users, make([]*member, h.Sessions)
	return run, nil
}

// survivors returns the processes that go on: the CPU time of one that is killed cannot be read.
func (run *herd) survivors() *proc.Tree {
	if run.Break != Kill || run.env.Tree.Empty() {
		return run.env.Tree
	}
	var pids []int
	for _, n := range run.others {
		if n.PID > 0 {
			pids = append(pids, n.PID)
		}
	}
	return proc.New("/proc", pids...)
}

// measure breaks the connections, and reads the servers until all members are back or the time is over.
func (run *herd) measure(ctx context.Context, r *Result) error {
	m, err := begin(run.survivors(), &run.back)
	if err != nil {
		return err
	}
	if err := run.breakAll(ctx); err != nil {
		return err
	}

	allBack := func() bool { return run.back.Load() == uint64(run.Sessions) }
	waitFor(ctx, run.Patience-time.Since(*run.broken.Load()), allBack)
	return m.end(r)
}

// breakAll ends the connections. The clock starts here.
func (run *herd) breakAll(ctx context.Context) error {
	switch run.Break {
	case Kill:
		run.broken.Store(new(time.Now()))
		return fault.Wrap(syscall.Kill(run.at.PID, syscall.SIGKILL), fault.Unavailable, "load.herd", run.at.Name)
	case Drop:
		run.broken.Store(new(time.Now()))
		for _, m := range run.members {
			m.drop()
		}
	default:
		run.env.Log.Info("break_the_connections", "node", run.at.Name, "within", run.Patience)
		if !waitFor(ctx, run.Patience, func() bool { return run.broken.Load() != nil }) {
			return fault.New(fault.Timeout, "load.herd", run.at.Name, "the connections did not break")
		}
	}
	return nil
}

// report fills in the result. The rate is that of the time between the break and the last client.
func (run *herd) report(r *Result) {
	h := r.Herd
	var times []time.Duration
	for _, m := range run.members {
		if back := m.account(h); !back.IsZero() {
			times = append(times, back.Sub(*run.broken.Load()))
		}
	}

	slices.Sort(times)
	if n := len(times); n > 0 {
		h.First, h.Median, h.Last = times[0].Seconds(), times[n/2].Seconds(), times[n-1].Seconds()
		r.Seconds, r.Rate = h.Last, float64(n)/h.Last
	}
	h.Best = bestSecond(times)
	r.Errors = h.Gone + h.Stuck
}

// bestSecond returns the most times within one second; times are sorted.
func bestSecond(times []time.Duration) int {
	best, first := 0, 0
	for i, t := range times {
		for t-times[first] >= time.Second {
			first++
		}
		best = max(best, i-first+1)
	}
	return best
}

func (run *herd) logOut() {
	var all sync.WaitGroup
	for _, m := range run.members {
		if m != nil {
			all.Go(m.Stop)
		}
	}
	all.Wait()
}

// String renders the return for a person.
func (t Return) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "  back         %d resumed, %d anew; %d sessions gone, %d clients stuck, %d attempts failed\n", t.Resumed, t.Anew, t.Gone, t.Stuck, t.Retries)
	fmt.Fprintf(&b, "  after        first %.2f  median %.2f  last %.2f s; %d in the best second\n", t.First, t.Median, t.Last, t.Best)
	if t.Before.Max > 0 {
		fmt.Fprintf(&b, "  other's messages, ms: before p50 %.1f p99 %.1f max %.1f; meanwhile p50 %.1f p99 %.1f max %.1f; %d under way at the end\n",
			t.Before.P50, t.Before.P99, t.Before.Max, t.During.P50, t.During.P99, t.During.Max, t.Lost)
	}
	return b.String()
}
