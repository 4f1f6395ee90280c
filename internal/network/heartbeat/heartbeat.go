// Package heartbeat is the cluster's failure detector. Every node polls every
// other one, measures its links and shares the result, so that each node knows
// the connectivity of the whole cluster.
//
// Callers: cmd/internal/node runs one Detector, and package monitor decides on its reports.
//
// Invariants: a link's ages advance only while this process runs, so a node
// that was paused does not blame its peers. A report is dated by the request
// that fetched it, so a delayed one never looks recent. If either end of a link
// asks for patience, the link ages more slowly. Nothing here is replicated or
// needed for safety.
package heartbeat

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"syscall"
	"time"

	"muster/internal/fault"
	"muster/internal/process/pause"
)

// Timing of the detector.
const (
	Interval      = pause.Grid              // between heartbeats to one peer
	SilentAfter   = time.Second             // without any data, a peer is suspected to be down
	BrokenAfter   = 2 * time.Second         // without any data, a link is broken
	AnswerTimeout = 3 * time.Second         // without an answered heartbeat, a link is broken even if data arrives
	MaxAge        = 1500 * time.Millisecond // of a report; older ones are dropped

	startGrace = 2 * time.Second // added to the timeouts until a peer first answers: nodes that start together are not equally fast
	relayAfter = 2 * Interval    // without an answer, a peer's report is requested from the other peers
	retryDelay = 10 * time.Millisecond
)

// Link is one node's measurement of its link to a peer.
type Link struct {
	Silent     time.Duration `json:"s,omitempty"` // since any data arrived from the peer
	Unanswered time.Duration `json:"u,omitempty"` // since it answered a heartbeat, or since its data resumed after a silence
	Refused    bool          `json:"r,omitempty"` // it answered before, and now its port refuses connections
	Answers    bool          `json:"a,omitempty"` // it answered within SilentAfter
	Patience   int           `json:"-"`           // the factor by which its timeouts are extended; at least 1
	Reached    bool          `json:"-"`           // it has answered since this process started
}

// Lost reports whether the peer seems to be down. Only other nodes can tell that from a broken link.
func (l Link) Lost() bool { return l.Refused || l.Silent >= SilentAfter }

// Broken reports whether the link has failed for too long to wait for it.
func (l Link) Broken() bool { return l.Silent >= BrokenAfter || l.Unanswered >= AnswerTimeout }

// Report is what a node says about its links and itself.
type Report[S any] struct {
	Node     uint32          `json:"node"`
	Age      time.Duration   `json:"age,omitempty"`
	Clock    int64           `json:"clock,omitempty"`    // the node's wall clock, in Unix milliseconds; earlier releases send none
	Patience int             `json:"patience,omitempty"` // Config.Patience
	Links    map[uint32]Link `json:"links"`
	State    S               `json:"state"`
}

// Reading is a peer's wall clock at an instant of this node's monotonic clock.
type Reading struct {
	Node     uint32
	Wall, At time.Time
}

// Ahead returns how far the peer's clock is ahead of this node's, which shows now. A step of this node's clock counts at once.
func (r Reading) Ahead(now time.Time) time.Duration { return r.Wall.Add(now.Sub(r.At)).Sub(now) }

// request is the body of a heartbeat. The answer is a list of reports.
type request struct {
	Relay  []uint32 `json:"relay,omitempty"`  // nodes whose reports the sender cannot fetch itself
	Urgent bool     `json:"urgent,omitempty"` // the sender's own report has changed
}

// Config is what a Detector needs.
type Config[S any] struct {
	Self  uint32
	Peers func() []uint32 // the members; Self is ignored
	// Call sends a heartbeat to a peer's Serve. A fault.NotSupported counts as an answer: the peer runs an earlier release.
	Call     func(ctx context.Context, peer uint32, request []byte) ([]byte, error)
	Received func(peer uint32) uint64 // a counter that rises whenever any data arrives from the peer
	State    func() S                 // this node's state, for its report
	Patience func() int               // the factor by which this node wants the timeouts of its links extended; 0: not at all. May be nil.
}

// Detector measures this node's links and collects the reports of the others.
type Detector[S any] struct {
	cfg Config[S]

	mu      sync.Mutex
	peers   map[uint32]*peer
	reports map[uint32]dated[S]
	changed chan struct{}
}

type dated[S any] struct {
	Report[S]
	at time.Time
}

// peer is the state of one link; Detector.mu guards it.
type peer struct {
	silent, unanswered time.Duration // negative during startGrace
	sinceAnswer        time.Duration
	answered, refused  bool // answered: at any time
	received           uint64
	urgent             bool // for the next request

	wake chan struct{}
	stop context.CancelFunc
}

func (p *peer) link(patience int) Link {
	return Link{Silent: max(p.silent, 0), Unanswered: max(p.unanswered, 0), Refused: p.refused, Reached: p.answered, Patience: patience,
		Answers: p.answered && !p.refused && p.sinceAnswer < SilentAfter}
}

// New returns a Detector that knows no peer before Run.
func New[S any](cfg Config[S]) *Detector[S] {
	if cfg.Patience == nil {
		cfg.Patience = func() int { return 0 }
	}
	return &Detector[S]{cfg: cfg, peers: map[uint32]*peer{}, reports: map[uint32]dated[S]{}, changed: make(chan struct{})}
}

// Run sends heartbeats until ctx ends.
func (d *Detector[S]) Run(ctx context.Context) {
	var pollers sync.WaitGroup
	defer pollers.Wait()
	for last := time.Now(); ctx.Err() == nil; _ = pause.UntilTick(ctx, Interval) {
		members := d.cfg.Peers()
		elapsed := min(time.Since(last), Interval)
		last = time.Now()
		d.mu.Lock()
		for id, p := range d.peers {
			if !slices.Contains(members, id) {
				p.stop()
				delete(d.peers, id)
				delete(d.reports, id)
				continue
			}
			age := elapsed / time.Duration(d.patienceWith(id))
			p.silent, p.unanswered, p.sinceAnswer = p.silent+age, p.unanswered+age, p.sinceAnswer+age
			d.countData(id, p)
			p.poke()
		}
		for _, id := range members {
			if id != d.cfg.Self && d.peers[id] == nil {
				own, stop := context.WithCancel(ctx)
				p := &peer{silent: -startGrace, unanswered: -startGrace, wake: make(chan struct{}, 1), stop: stop}
				d.peers[id] = p
				pollers.Go(func() { d.poll(own, id, p) })
			}
		}
		d.notify()
		d.mu.Unlock()
	}
}

// patienceWith returns Link.Patience. A peer's last report counts however old it is. The caller holds mu.
func (d *Detector[S]) patienceWith(id uint32) int {
	return max(1, d.cfg.Patience(), d.reports[id].Patience)
}

// countData ends a peer's silence if data has arrived. The caller holds mu.
func (d *Detector[S]) countData(id uint32, p *peer) {
	received := d.cfg.Received(id)
	if received == p.received {
		return
	}
	if p.refused || p.silent >= BrokenAfter { // the link is back, and a heartbeat in flight may still time out
		p.unanswered = 0
	}
	p.received, p.silent, p.refused = received, min(p.silent, 0), false
}

func (p *peer) poke() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// poll keeps at most one heartbeat in flight to a peer.
func (d *Detector[S]) poll(ctx context.Context, id uint32, p *peer) {
	for failures := 0; ctx.Err() == nil; {
		if d.beat(ctx, id, p) == nil {
			failures = 0
		} else {
			failures++
			_ = pause.For(ctx, min(time.Duration(failures)*retryDelay, Interval/2)) // a failed heartbeat can cause a Probe
		}
		if failures == 1 {
			continue // a dying process accepts connections for a moment, and resets them
		}
		select {
		case <-p.wake:
		case <-ctx.Done():
		}
	}
}

// beat sends one heartbeat and records its outcome.
func (d *Detector[S]) beat(ctx context.Context, id uint32, p *peer) error {
	d.mu.Lock()
	timeout := AnswerTimeout * time.Duration(d.patienceWith(id))
	d.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	body, _ := json.Marshal(d.request(p)) // numbers only
	sent := time.Now()
	answer, err := d.cfg.Call(ctx, id, body)
	var reports []Report[S]
	if fault.Is(err, fault.NotSupported) {
		err = nil
	} else if err == nil {
		err = json.Unmarshal(answer, &reports)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.countData(id, p)
	switch {
	case err == nil:
		p.silent, p.unanswered, p.sinceAnswer, p.answered, p.refused = 0, 0, 0, true, false
		d.store(reports, sent)
	case errors.Is(err, syscall.ECONNREFUSED) && p.answered && !p.refused:
		p.refused = true
		d.announce()
	}
	return err
}

func (d *Detector[S]) request(to *peer) request {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := request{Urgent: to.urgent}
	to.urgent = false
	for id, p := range d.peers {
		if p != to && (!p.answered || p.sinceAnswer >= relayAfter) {
			r.Relay = append(r.Relay, id)
		}
	}
	return r
}

// store keeps the newest report of each peer. The caller holds mu.
func (d *Detector[S]) store(reports []Report[S], requested time.Time) {
	news := false
	for _, r := range reports {
		old, at := d.reports[r.Node], requested.Add(-max(r.Age, 0))
		if d.peers[r.Node] == nil || at.Before(old.at) {
			continue
		}
		d.reports[r.Node] = dated[S]{r, at}
		for id, l := range r.Links {
			news = news || l.Lost() && !old.Links[id].Lost()
		}
	}
	if news {
		d.notify()
	}
}

// Serve answers a peer's heartbeat.
func (d *Detector[S]) Serve(_ context.Context, from uint32, body []byte) ([]byte, error) {
	var r request
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, fault.Wrap(err, fault.BadRequest, "heartbeat.serve", "")
	}
	if r.Urgent {
		d.Probe(from)
	}
	var answer []Report[S]
	for id, report := range d.Reports() {
		if id == d.cfg.Self || slices.Contains(r.Relay, id) {
			answer = append(answer, report)
		}
	}
	return json.Marshal(answer)
}

// Reports returns this node's report and the recent ones of its peers, by node. The caller must not change their links.
func (d *Detector[S]) Reports() map[uint32]Report[S] {
	own := Report[S]{Node: d.cfg.Self, Clock: time.Now().UnixMilli(), Patience: d.cfg.Patience(), Links: d.Links()}
	own.State = d.cfg.State() // after the links: a report of a lost leader has the log's final position
	all := map[uint32]Report[S]{own.Node: own}
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, r := range d.reports {
		if r.Age = time.Since(r.at); r.Age < MaxAge*time.Duration(d.patienceWith(id)) {
			all[id] = r.Report
		}
	}
	return all
}

// Clocks returns the latest reading of each peer's clock, however old, sorted by node.
func (d *Detector[S]) Clocks() (all []Reading) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, r := range d.reports {
		if r.Clock != 0 {
			all = append(all, Reading{id, time.UnixMilli(r.Clock), r.at})
		}
	}
	slices.SortFunc(all, func(a, b Reading) int { return cmp.Compare(a.Node, b.Node) })
	return all
}

// Links returns this node's links, by peer.
func (d *Detector[S]) Links() map[uint32]Link {
	d.mu.Lock()
	defer d.mu.Unlock()
	links := make(map[uint32]Link, len(d.peers))
	for id, p := range d.peers {
		d.countData(id, p)
		links[id] = p.link(d.patienceWith(id))
	}
	return links
}

// Probe sends a peer a heartbeat now, for example because a connection to it was reset.
func (d *Detector[S]) Probe(id uint32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p := d.peers[id]; p != nil {
		p.poke()
	}
}

// Announce has the peers fetch this node's report now, and closes Changed.
func (d *Detector[S]) Announce() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.announce()
}

func (d *Detector[S]) announce() {
	for _, p := range d.peers {
		p.urgent = true
		p.poke()
	}
	d.notify()
}

// Changed returns a channel that is closed when a node loses a peer, on Announce, and at the latest after Interval.
func (d *Detector[S]) Changed() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.changed
}

func (d *Detector[S]) notify() {
	close(d.changed)
	d.changed = make(chan struct{})
}
