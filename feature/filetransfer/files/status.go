package files

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/operation"
	"muster/internal/rpc"
	"muster/internal/storage/fileid"
)

const (
	reportQuery rpc.Node[rpc.None, nodeReport] = "files.report"
	scrubQuery  rpc.Node[rpc.None, rpc.None]   = "files.scrub"
	censusQuery rpc.Node[rpc.None, rpc.None]   = "files.census"

	checkLimit  = 5 * time.Second  // for a node to look for its replicas when an administrator asks
	maxReported = 10_000           // missing files that a node's report names; it counts all
	verifyTime  = 25 * time.Second // for file.verify of one file, within the time limit of a request
)

// idSet is a set of file IDs that is safe for concurrent use.
type idSet struct {
	mu  sync.Mutex
	ids map[string]bool
}

func (s *idSet) reset(ids []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ids = map[string]bool{}
	for _, id := range ids {
		s.ids[id] = true
	}
}

// set reports whether the set has changed.
func (s *idSet) set(id string, in bool) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if changed = s.ids[id] != in; !in {
		delete(s.ids, id)
		return changed
	}
	if s.ids == nil {
		s.ids = map[string]bool{}
	}
	s.ids[id] = true
	return changed
}

func (s *idSet) len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.ids)
}

// first returns the lowest n IDs, so that the lists of two nodes that lack the same files overlap.
func (s *idSet) first(n int) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.ids))[:min(n, len(s.ids))]
}

// nodeReport is what a node knows about its own replicas.
type nodeReport struct {
	Missing      []string      `json:"missing"` // or damaged, and not repaired yet
	MissingCount int           `json:"missing_count"`
	BadObjects   []string      `json:"bad_objects"`
	Damaged      int64         `json:"damaged"` // found since the node started
	Orphans      int64         `json:"orphans"`
	Scrub        scrubProgress `json:"scrub"`
}

func (f *Feature) answerReport(rpc.None) nodeReport {
	scrub, _ := f.scrubber.status()
	return nodeReport{f.missing.first(maxReported), f.missing.len(), slices.Concat(f.absentObjects.first(maxReported), f.damagedObjects.first(maxReported)),
		f.count.damaged.Load(), f.count.orphans.Load(), scrub}
}

// checkDisk looks for this node's replicas until ctx ends.
func (f *Feature) checkDisk(ctx context.Context) error {
	if f.shelf.Load() == nil {
		return errNotServing
	}
	f.eachFile(ctx, "", func(file state.File) {
		if slices.Contains(file.Holders, f.r.Node()) && f.hasHere(file) {
			f.missing.set(file.ID, false)
		}
	})
	return ctx.Err()
}

// freshCensus has the running nodes look for their replicas first.
func (f *Feature) freshCensus(ctx context.Context) *census {
	checking, cancel := context.WithTimeout(ctx, checkLimit)
	defer cancel()
	l := f.layout(0)
	nodes := filter(slices.Sorted(maps.Keys(l.nodes)), l.serves)
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() {
			if node == f.r.Node() {
				errs[i] = f.checkDisk(checking)
			} else {
				errs[i] = f.post(checking, node, checkPath, checkLimit)
			}
		})
	}
	wg.Wait()
	c := f.takeCensus(ctx)
	for i, node := range nodes {
		if _, answered := c.reports[node]; c.replicas[node] > 0 && (errs[i] != nil || !answered) {
			c.unchecked = append(c.unchecked, l.nodes[node].Name)
		}
	}
	return c
}

// recount has the census taken now, wherever that job runs.
func (f *Feature) recount(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	f.r.CallNodes(ctx, censusQuery, rpc.None{})
}

func (f *Feature) answerCensus(rpc.None) rpc.None {
	f.wakeCensus.Send()
	return rpc.None{}
}

func (f *Feature) answerScrub(rpc.None) rpc.None {
	f.scrubber.request()
	f.poke()
	return rpc.None{}
}

// census counts the cluster's files by their protection.
type census struct {
	files       int
	unavailable int // no running node has an intact replica
	degraded    int // available, but on too few running nodes or in one site only
	overdue     int // degraded for another reason than a short outage
	replicas    map[uint32]int
	reports     map[uint32]nodeReport
	problems    []Problem // at most maxListed of each kind
	unchecked   []string  // of a freshCensus: nodes that did not look for all their replicas in time
}

// takeCensus combines the rows with the nodes' reports.
func (f *Feature) takeCensus(ctx context.Context) *census {
	c := &census{replicas: map[uint32]int{}, reports: map[uint32]nodeReport{}}
	lacking, badObjects := map[string][]uint32{}, map[string]bool{}
	asking, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	for node, report := range f.r.CallNodes(asking, reportQuery, rpc.None{}) {
		c.reports[node] = report
		for _, id := range report.Missing {
			lacking[id] = append(lacking[id], node)
		}
		for _, id := range report.BadObjects {
			badObjects[id] = true
		}
	}
	goal, recent := f.layout(forever), f.layout(awayTime)
	f.eachFile(ctx, "", func(file state.File) {
		c.files++
		for _, node := range file.Holders {
			c.replicas[node]++
		}
		intact := filter(file.Holders, func(node uint32) bool { return !slices.Contains(lacking[file.ID], node) })
		available := filter(intact, goal.serves)
		switch {
		case file.Object != "" && !badObjects[file.ID]:
		case len(available) == 0:
			c.note(&c.unavailable, file, "unavailable", goal, available)
		case !goal.sufficient(available):
			c.note(&c.degraded, file, "under-replicated", goal, available)
			if !goal.sufficient(filter(intact, func(node uint32) bool { return recent.serves(node) || recent.reliable[node] })) {
				c.overdue++
			}
		}
	})
	return c
}

func (c *census) note(count *int, file state.File, problem string, l layout, available []uint32) {
	if *count++; *count > maxListed {
		return
	}
	var names []string
	for _, node := range available {
		names = append(names, l.nodes[node].Name)
	}
	c.problems = append(c.problems, Problem{fileid.Public(file.ID), file.Owner, file.Name, problem, strings.Join(names, ", ")})
}

// audit keeps the census current for alarms and metrics, on one node.
func (f *Feature) audit(ctx context.Context) (healthy bool) {
	c := f.takeCensus(ctx)
	if ctx.Err() == nil {
		c.problems, c.reports = nil, nil
		f.census.Store(c)
	}
	return c.unavailable+c.degraded == 0
}

func (f *Feature) nodeName(node uint32) string {
	if n, ok := cluster.NodeByID(f.r.State(), node); ok {
		return n.Name
	}
	return fmt.Sprint("removed node ", node)
}

// Status is the replication state of all files.
type Status struct {
	operation.Sentence
	operation.Verdict
	Files           int          `json:"files"`
	UnderReplicated int          `json:"under_replicated"`
	Unavailable     int          `json:"unavailable"`
	Nodes           []NodeStatus `json:"nodes"`
}

// NodeStatus is the state of one node's replicas.
type NodeStatus struct {
	Node     string `json:"node"`
	Site     string `json:"site"`
	State    string `json:"state"`
	Replicas int    `json:"replicas"`
	Missing  int    `json:"missing"`
	Damaged  int    `json:"damage_found"`
	Orphans  int    `json:"orphans"`
	Scrub    string `json:"scrub"`
}

func (f *Feature) opStatus(ctx context.Context, _ *operation.None) (*Status, error) {
	c, l := f.freshCensus(ctx), f.layout(0)
	out := &Status{Text: textFilesHealthy.Text(), Files: c.files, UnderReplicated: c.degraded, Unavailable: c.unavailable, Nodes: []NodeStatus{}}
	if out.Failed = c.degraded+c.unavailable > 0; out.Failed {
		out.Text = textFilesDegraded.Text()
	} else if len(c.unchecked) > 0 {
		out.Text = textFilesUnchecked.Text(strings.Join(c.unchecked, ", "))
	}
	for _, id := range slices.Sorted(maps.Keys(l.nodes)) {
		n := l.nodes[id]
		report, answered := c.reports[id]
		row := NodeStatus{n.Name, n.Site, "up", c.replicas[id], report.MissingCount, int(report.Damaged), int(report.Orphans), report.Scrub.describe()}
		switch {
		case !n.Up:
			row.State = "down"
		case n.stopped:
			row.State = "stopped"
		case !answered:
			row.State = "no answer"
		case n.draining:
			row.State = "draining"
		}
		out.Nodes = append(out.Nodes, row)
	}
	return out, ctx.Err()
}

func (p scrubProgress) describe() string {
	switch {
	case p.Running:
		return "running, " + plural.Count(p.Checked, "file", "files") + " checked"
	case p.Finished.IsZero():
		return ""
	}
	return "finished " + p.Finished.UTC().Format(time.RFC3339)
}

// Problems lists the files that are not fully protected.
type Problems struct {
	operation.Sentence
	Files []Problem `json:"files"`
}

// Problem is such a file.
type Problem struct {
	ID      string `json:"id"`
	Owner   string `json:"owner"`
	Name    string `json:"name"`
	Problem string `json:"problem"`
	Nodes   string `json:"nodes"` // running, with an intact replica
}

func (f *Feature) opProblems(ctx context.Context, _ *operation.None) (*Problems, error) {
	c := f.freshCensus(ctx)
	out := &Problems{Text: fmt.Sprintf("%d unavailable, %d under-replicated", c.unavailable, c.degraded), Files: append([]Problem{}, c.problems...)}
	if len(c.problems) < c.unavailable+c.degraded {
		out.Text += fmt.Sprintf("; at most %d of each are shown", maxListed)
	}
	if len(c.unchecked) > 0 {
		out.Text += "; there may be more, because not all replicas could be checked on " + strings.Join(c.unchecked, ", ")
	}
	slices.SortStableFunc(out.Files, func(a, b Problem) int { return cmp.Compare(a.Problem, b.Problem) })
	return out, ctx.Err()
}

// VerifyRequest selects what to verify.
type VerifyRequest struct {
	File string `json:"file" label:"File ID or URL" arg:"" optional:"" help:"File ID or download URL. Omit it to verify all files on all nodes in the background."`
}

// Verified is the outcome of a verification.
type Verified struct {
	operation.Sentence
	operation.Verdict
	Replicas []ReplicaResult `json:"replicas"`
}

// ReplicaResult is the outcome at one node, or in the bucket.
type ReplicaResult struct {
	Node   string `json:"node"`
	Result string `json:"result"`
}

func (f *Feature) opVerify(ctx context.Context, in *VerifyRequest) (*Verified, error) {
	ctx, cancel := context.WithTimeout(ctx, verifyTime)
	defer cancel()
	if in.File == "" {
		return f.startScrub(ctx), nil
	}
	file, ok := f.lookup(in.File)
	if !ok {
		return nil, noSuchFile("file.verify", in.File)
	}
	names, errs := []string{"bucket"}, make([]error, max(1, len(file.Holders)))
	if file.Object != "" {
		content := &reader{f: f, ctx: ctx, file: file}
		defer content.Close()
		_, errs[0] = io.Copy(io.Discard, content)
	} else {
		names = nil
		var wg sync.WaitGroup
		for i, node := range file.Holders {
			names = append(names, f.nodeName(node))
			wg.Go(func() { errs[i] = f.ensure(ctx, node, file) })
		}
		wg.Wait()
	}
	if ctx.Err() != nil {
		return nil, fault.New(fault.Timeout, "file.verify", in.File, "the verification timed out; muster file verify without a file checks all files in the background")
	}
	out := &Verified{Text: textFilesVerified.Text()}
	for i, name := range names {
		result := "intact"
		if errs[i] != nil {
			out.Text, out.Failed, result = textFilesUnverified.Text(), true, fileid.Redact(words(errs[i]))
		}
		out.Replicas = append(out.Replicas, ReplicaResult{name, result})
	}
	f.wakeCensus.Send()
	return out, nil
}

func (f *Feature) startScrub(ctx context.Context) *Verified {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	started, l := f.r.CallNodes(ctx, scrubQuery, rpc.None{}), f.layout(0)
	out := &Verified{Text: textFilesScrubStarted.Text()}
	for _, id := range slices.Sorted(maps.Keys(l.nodes)) {
		result := "started"
		if _, ok := started[id]; !ok || !l.serves(id) {
			out.Failed, result = true, words(errNoAnswer)
		}
		out.Replicas = append(out.Replicas, ReplicaResult{l.nodes[id].Name, result})
	}
	return out
}
