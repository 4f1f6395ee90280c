package files

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/feature/filetransfer/files/state"
	compliance "muster/feature/records/state"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/internal/storage/fileid"
	"muster/router/jobs"
)

// A node is drained before it is removed. The node that received the command runs the drain and leases the draining state
// to all nodes, which then place no replicas there. The lease lives in memory: an abandoned drain leaves nothing to undo,
// and a repeated one continues from the rows.

const (
	drainQuery rpc.Node[drainNotice, rpc.None] = "files.drain"

	drainLease = 10 * time.Minute // also how long the outcome of a drain waits to be collected
	drainRenew = 10 * time.Second // between announcements, which a restarted node has missed
	drainWait  = 5 * time.Second  // for which one call of Drain waits
	askTime    = 2 * time.Second  // for all nodes to answer a query
	maxNamed   = 3                // file IDs that a refusal lists
)

// drain is one attempt to move all replicas off a node.
type drain struct {
	done chan struct{}

	// Under drains.mu.
	total, handled int
	stuck          []string // files without a replica on another running node
	cause          error    // why the last of these was not copied
	err            error    // the drain itself failed
	down           bool     // the node is not running
	ended          time.Time
}

// drains holds the drains that this node runs, and the leases of all.
type drains struct {
	mu      sync.Mutex
	byNode  map[uint32]*drain
	leases  map[uint32]time.Time
	ctx     context.Context // nil while the file service is stopped
	cancel  context.CancelFunc
	running sync.WaitGroup
}

type drainNotice struct {
	Node     uint32 `json:"node"`
	Draining bool   `json:"draining"`
}

func (s *drains) open() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx == nil {
		s.ctx, s.cancel = context.WithCancel(context.Background())
	}
}

func (s *drains) close() {
	s.mu.Lock()
	if s.ctx != nil {
		s.cancel()
		s.ctx = nil
	}
	s.mu.Unlock()
	s.running.Wait()
}

func (s *drains) leased(node uint32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.leases[node])
}

func (s *drains) update(fn func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn()
}

func (f *Feature) answerDrain(notice drainNotice) rpc.None {
	f.drains.update(func() {
		if notice.Draining {
			f.drains.leases[notice.Node] = time.Now().Add(drainLease)
		} else {
			delete(f.drains.leases, notice.Node)
		}
	})
	return rpc.None{}
}

func (f *Feature) announceDrain(ctx context.Context, node uint32, draining bool) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	notice := drainNotice{node, draining}
	f.answerDrain(notice)
	f.r.CallNodes(ctx, drainQuery, notice)
}

// Drain returns nil when a node can be removed without losing a file. It starts a drain, or joins the one that is running.
// With acceptLoss, files that cannot be saved do not prevent the removal.
// Faults: Overloaded (the drain continues in the background; call again), Conflict (files would be lost), Unavailable.
func (f *Feature) Drain(ctx context.Context, node uint32, acceptLoss bool) error {
	if files, _ := state.Usage(f.r.State(), jid.JID{}); files == 0 || !f.layout(0).member(node) {
		return nil
	}
	name := f.nodeName(node)
	d := f.startDrain(node)
	if d == nil {
		return fault.New(fault.Unavailable, "node.remove", name, name+" is not removed: its files cannot be drained from this node, which does not run the file service; run the command on another node")
	}
	jobs.Signal(d.done).Wait(ctx, drainWait)
	var now drain
	f.drains.update(func() {
		if now = *d; !d.ended.IsZero() && f.drains.byNode[node] == d {
			delete(f.drains.byNode, node)
		}
	})
	switch {
	case now.ended.IsZero():
		return fault.New(fault.Overloaded, "node.remove", name, textFilesDraining.Text(name, now.handled, now.total))
	case now.err != nil:
		return &fault.Error{Code: fault.Unavailable, Op: "node.remove", Subject: name, Text: name + " is not removed: draining its files failed: " + words(now.err), Err: now.err}
	case len(now.stuck) > 0 && !acceptLoss:
		f.announceDrain(ctx, node, false)
		return fault.New(fault.Conflict, "node.remove", name, now.refusal(name, f.countEvidence(now.stuck)))
	case len(now.stuck) > 0:
		f.logger().Warn("files_abandoned", "node", name, "files", len(now.stuck))
	}
	return nil
}

// countEvidence returns how many of the files a compliance record or a legal hold covers.
func (f *Feature) countEvidence(ids []string) (n int) {
	guard := f.deletionGuard()
	for _, id := range ids {
		file, _ := state.Get(f.r.State(), id)
		if reason := guard.Keeps(itemOf(file), compliance.Removal); reason == compliance.OnHold || reason == compliance.Attached {
			n++
		}
	}
	return n
}

func (d *drain) refusal(name string, evidence int) string {
	var examples strings.Builder
	for i, id := range d.stuck[:min(len(d.stuck), maxNamed)] {
		if i > 0 {
			examples.WriteString(", ")
		}
		examples.WriteString(fileid.Public(id))
	}
	if len(d.stuck) > maxNamed {
		examples.WriteString(", …")
	}
	if evidence > 0 {
		fmt.Fprintf(&examples, "; %d under a legal hold or linked to a compliance record", evidence)
	}
	why := "no other running node has an intact replica. Start " + name + " or the other holders (muster file show ID)"
	if !d.down {
		why = "no other running node can store a replica. Start one"
		if d.cause != nil {
			why = "copying failed (" + fileid.Redact(words(d.cause)) + "). Fix the cause"
		}
	}
	return fmt.Sprintf("%s is not removed: %s would be lost (%s) because %s and repeat the command, or remove the node with --accept-file-loss",
		name, plural.Count(len(d.stuck), "file", "files"), examples.String(), why)
}

// startDrain returns the drain to wait for; nil if the file service is stopped. A drain that failed in the background is
// returned once. One that succeeded is repeated, for the files that have arrived since.
func (f *Feature) startDrain(node uint32) *drain {
	s := &f.drains
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.byNode[node]; d != nil && (d.ended.IsZero() || len(d.stuck) > 0 && time.Since(d.ended) < drainLease) {
		return d
	}
	if s.ctx == nil {
		return nil
	}
	d, ctx := &drain{done: make(chan struct{})}, s.ctx
	s.byNode[node] = d
	s.running.Go(func() {
		err := error(fault.New(fault.Internal, "file.drain", "", "internal error; see the server log"))
		f.guard(func() { err = f.runDrain(ctx, node, d) })
		if err != nil {
			f.announceDrain(ctx, node, false)
		}
		s.update(func() { d.err, d.ended = err, time.Now() })
		close(d.done)
	})
	return d
}

func (f *Feature) runDrain(ctx context.Context, node uint32, d *drain) error {
	f.announceDrain(ctx, node, true)
	renewing, stop := context.WithCancel(ctx)
	var renewal sync.WaitGroup
	defer renewal.Wait()
	defer stop()
	renewal.Go(func() {
		for pause.For(renewing, drainRenew) == nil {
			f.announceDrain(renewing, node, true)
		}
	})
	down := !f.layout(0).serves(node)
	if !down {
		f.surveyAt(ctx, node) // it may have last replicas that it has not registered yet
	}
	ids := f.selectFiles(ctx, func(file state.File) bool { return slices.Contains(file.Holders, node) })
	f.drains.update(func() { d.total, d.down = len(ids), down })
	p := f.newPass()
	f.inParallel(ctx, ids, func(file state.File) {
		saved, err := p.evacuate(ctx, node, file)
		_, exists := state.Get(f.r.State(), file.ID)
		f.drains.update(func() {
			if d.handled++; !saved && exists {
				d.stuck, d.cause = append(d.stuck, file.ID), cmp.Or(err, d.cause)
			}
		})
	})
	return cmp.Or(p.flush(ctx), ctx.Err())
}

// evacuate takes a node off a file's holders once another running node has the file. If the node is down, it only verifies
// the other replicas, so that the removal does not wait for copies that spread can make afterwards.
func (p *pass) evacuate(ctx context.Context, node uint32, file state.File) (saved bool, err error) {
	l := p.f.layout(0)
	others := func(id uint32) bool { return id != node && l.active(id) }
	var chosen []uint32
	if l.serves(node) {
		chosen, err = p.replicate(ctx, l, file, true)
	} else {
		chosen = filter(file.Holders, func(id uint32) bool { return others(id) && p.ensure(ctx, id, file) == nil })
	}
	if chosen = filter(chosen, others); len(chosen) == 0 {
		return false, err
	}
	p.record(ctx, move{file: file.ID, add: chosen, drop: []uint32{node}})
	return true, nil
}

// DrainStatus lists the drains that were started on this node.
type DrainStatus struct {
	operation.Sentence
	Drains []DrainProgress `json:"drains"`
}

// DrainProgress is the state of one drain.
type DrainProgress struct {
	Node    string `json:"node"`
	Running bool   `json:"running"`
	Files   int    `json:"files"`
	Done    int    `json:"done"`
	Failed  int    `json:"failed"`
}

func (f *Feature) opDrains(context.Context, *operation.None) (*DrainStatus, error) {
	out, l := &DrainStatus{Drains: []DrainProgress{}}, f.layout(0)
	f.drains.update(func() {
		for node, d := range f.drains.byNode {
			if l.member(node) {
				out.Drains = append(out.Drains, DrainProgress{l.nodes[node].Name, d.ended.IsZero(), d.total, d.handled, len(d.stuck)})
			}
		}
	})
	slices.SortFunc(out.Drains, func(a, b DrainProgress) int { return cmp.Compare(a.Node, b.Node) })
	if len(out.Drains) == 0 {
		out.Text = textFilesNoDrain.Text()
	}
	return out, nil
}
