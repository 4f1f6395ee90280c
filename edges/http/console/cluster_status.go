package console

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/operation"
	"muster/internal/process/pause"
	"muster/monitor"
)

// Times of what is watched.
const (
	sampleEvery = 10 * time.Second
	sampleKeep  = chartSpan
	freshFor    = 2 * time.Second        // that what the nodes said is good for a page
	patience    = 700 * time.Millisecond // that a page waits for newer figures, if it has older ones
	askTime     = 4 * time.Second        // for all nodes to answer
)

// picture is how the cluster is, as this node sees it at one moment.
type picture struct {
	At time.Time
	adminapi.Snapshot
	Places map[uint32]place // who serves how many users, by node
}

// problemsOf lists a node's link, disk and replication faults, and any other reason that keeps it from serving.
func (p *picture) problemsOf(n adminapi.Node) (out []string) {
	for _, f := range p.FaultsOf(n.Name) {
		if f.Kind != monitor.FaultNode || n.Up {
			out = append(out, f.Text)
		}
	}
	if why := p.WhyOutOfService(n); why != "" && !slices.Contains(out, why) {
		out = append(out, why)
	}
	return out
}

// sample is what the charts show of one moment.
type sample struct {
	At       time.Time
	Online   int     // sessions that show presence
	Messages float64 // a minute
	Disk     float64 // the slowest node's disk, 99th percentile, in milliseconds
	Lag      uint64  // entries that the last node has to catch up
}

// watch keeps the latest picture and the samples for the charts. They are this node's, and begin with its start.
type watch struct {
	o     Options
	tasks *background

	mu      sync.Mutex
	last    *picture
	asking  chan struct{} // closed when the picture that is being made is there; nil: none is
	samples []sample      // oldest first
}

func newWatch(o Options, tasks *background) *watch { return &watch{o: o, tasks: tasks} }

// run takes samples until ctx ends.
func (w *watch) run(ctx context.Context) {
	for before := (*picture)(nil); ; {
		if now := w.now(ctx, askTime); now != nil && now != before && !now.At.IsZero() {
			w.add(before, now)
			before = now
		}
		select {
		case <-pause.Tick(sampleEvery):
		case <-ctx.Done():
			return
		}
	}
}

func (w *watch) latest() *picture {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.last
}

// now returns a fresh picture, or after some patience the last one. It is nil only if ctx ends before the first.
func (w *watch) now(ctx context.Context, patience time.Duration) *picture {
	w.mu.Lock()
	if w.last != nil && time.Since(w.last.At) < freshFor {
		defer w.mu.Unlock()
		return w.last
	}
	if w.asking == nil {
		w.asking = make(chan struct{})
		if !w.tasks.start(context.Background(), w.ask) { // the node stops
			defer w.mu.Unlock()
			w.asking = nil
			return cmp.Or(w.last, &picture{})
		}
	}
	asking, first := w.asking, w.last == nil
	w.mu.Unlock()
	late := time.After(patience)
	if first {
		late = nil
	}
	select {
	case <-asking:
	case <-late:
	case <-ctx.Done():
	}
	return w.latest()
}

// renew forgets that the picture is fresh: something was changed.
func (w *watch) renew() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.last != nil {
		old := *w.last
		old.At = time.Time{}
		w.last = &old
	}
}

// ask makes a picture.
func (w *watch) ask(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	ctx = operation.As(ctx, operation.Caller{Surface: "web", Role: operation.Reader}) // every role sees the picture
	p := &picture{}
	var all sync.WaitGroup
	all.Go(func() { p.Status, _ = adminapi.OpClusterStatus.Do(ctx, w.o.Executor, operation.None{}) }) // these three read what this node has, and do not fail
	all.Go(func() { p.HA, _ = adminapi.OpHAStatus.Do(ctx, w.o.Executor, operation.None{}) })
	all.Go(func() { p.Nodes, _ = adminapi.OpNodeList.Do(ctx, w.o.Executor, operation.None{}) })
	all.Go(func() { p.Figures = w.o.Figures(ctx) })
	all.Go(func() { p.Places = placesOf(w.o.State, nil) })
	all.Wait()
	p.At = time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last = p
	close(w.asking)
	w.asking = nil
}

// add makes a sample of what happened between two pictures.
func (w *watch) add(before, now *picture) {
	s := sample{At: now.At, Online: now.Status.Sessions}
	for _, n := range slices.Concat(now.Status.Nodes, messageNodes(now)) {
		if n.Reachable {
			s.Disk, s.Lag = max(s.Disk, n.DiskP99MS), max(s.Lag, n.Lag)
		}
	}
	if before != nil {
		s.Messages = float64(messagesSince(before, now)) / now.At.Sub(before.At).Minutes()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.samples = append(w.samples, s)
	if first := w.samples[0].At; now.At.Sub(first) > sampleKeep+time.Hour {
		i, _ := slices.BinarySearchFunc(w.samples, now.At.Add(-sampleKeep), func(s sample, t time.Time) int { return cmp.Compare(s.At.UnixNano(), t.UnixNano()) })
		w.samples = slices.Clone(w.samples[i:])
	}
}

// messageNodes are the nodes as to the message log.
func messageNodes(p *picture) []adminapi.ReplicationNode {
	if len(p.Status.Logs) == 0 {
		return nil
	}
	return p.Status.Logs[0].Nodes
}

// messagesSince counts on the nodes that answered both times. One that started again began to count anew.
func messagesSince(before, now *picture) (sum uint64) {
	for _, f := range now.Figures {
		if old, ok := before.FiguresOf(f.Node); ok && old.Started.Equal(f.Started) && f.Messages >= old.Messages {
			sum += f.Messages - old.Messages
		}
	}
	return sum
}

// since returns the samples of the last time.
func (w *watch) since(d time.Duration) []sample {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.IndexFunc(w.samples, func(s sample) bool { return time.Since(s.At) < d })
	if i < 0 {
		return nil
	}
	return slices.Clone(w.samples[i:])
}
