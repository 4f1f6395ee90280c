package replication

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const watchInterval = 250 * time.Millisecond // interval at which the watchdog checks a write in progress

// watchdog detects stalled disk writes; it does not count CPU time. Raft's heartbeats need no disk, so a leader with a
// hung disk would lead forever, and a follower would count toward its lease (DESIGN.md, 5).
type watchdog struct {
	timing   Timing
	problems *problemSet
	patience func() int          // Config.DiskPatience
	silence  func(bool)          // called when the first write exceeds Timing.StallSilent and when the last one ends; must not block
	exit     func(reason string) // called when a write exceeds Timing.StallExit
	speed    diskSpeed
	latency  diskLatency
	stalled  atomic.Bool

	mu             sync.Mutex
	warned, silent int    // numbers of writes in progress that have exceeded Timing.StallWarn and StallSilent
	what           string // the target of the latest of them

	reporting sync.Mutex
}

// Stalled reports whether this node has left the log's replication because a write does not end.
func (g *Group) Stalled() bool { return g.watch.stalled.Load() }

// guard starts timing a disk write. Call the returned function when the write has finished.
func (w *watchdog) guard(what string) (done func()) {
	begin, stop := time.Now(), w.start(what, nil)
	return func() {
		stop()
		took := time.Since(begin)
		w.latency.observe(took)
		if took < w.timing.StallSilent {
			w.speed.observe(took)
		} else if !w.stalled.Load() {
			w.speed.observe(SlowWrite) // a pause says little about the next write, but repeated ones are a slow disk
		}
	}
}

// watched is an operation in progress that the watchdog times. watchdog.mu guards it.
type watched struct {
	w       *watchdog
	what    string
	writes  func() uint64 // returns a counter that is odd during a disk write; if nil, the whole operation is timed as one write
	last    uint64        // value of the write counter at the last check
	timer   *time.Timer   // nil once the operation has ended
	elapsed time.Duration
}

// start watches an operation for disk stalls until the returned function is called. Time is counted in timer ticks, so
// that a suspended process does not mistake its suspension for a stall. The optional writes callback returns a counter
// that is odd during each disk write; if it is given, only the writes are timed.
func (w *watchdog) start(what string, writes func() uint64) (stop func()) {
	o := &watched{w: w, what: what, writes: writes}
	w.mu.Lock()
	defer w.mu.Unlock()
	o.timer = time.AfterFunc(watchInterval, o.check)
	return o.stop
}

// tick returns how much disk time one tick counts for. A write waits for a processor after each system call, so during a
// CPU shortage little of its duration is due to the disk.
func (w *watchdog) tick() time.Duration {
	if w.patience == nil {
		return watchInterval
	}
	return watchInterval / time.Duration(w.patience())
}

func (o *watched) check() {
	runtime.Gosched() // a timer's goroutine runs ahead of the others, and would count the time that the writer waits behind them

	w := o.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if o.timer == nil {
		return
	}
	elapsed := o.elapsed + w.tick()
	if o.writes != nil {
		if now := o.writes(); now != o.last || now%2 == 0 {
			o.last, elapsed = now, 0
		}
	}
	if o.setElapsed(elapsed); elapsed >= w.timing.StallExit {
		go w.exit(fmt.Sprintf("a write to %s has taken more than %v; the disk is stalled", o.what, w.timing.StallExit))
		return
	}
	o.timer.Reset(watchInterval)
}

func (o *watched) stop() {
	o.w.mu.Lock()
	defer o.w.mu.Unlock()
	o.timer.Stop()
	o.timer = nil
	o.setElapsed(0)
}

// setElapsed acts on the thresholds that the operation crosses, in either direction.
func (o *watched) setElapsed(elapsed time.Duration) {
	w := o.w
	crossed := func(threshold time.Duration) int {
		switch was, is := o.elapsed >= threshold, elapsed >= threshold; {
		case is && !was:
			return 1
		case was && !is:
			return -1
		}
		return 0
	}
	warned, silent := crossed(w.timing.StallWarn), crossed(w.timing.StallSilent)
	o.elapsed, w.warned, w.silent = elapsed, w.warned+warned, w.silent+silent
	if stalled := w.silent > 0; w.stalled.Swap(stalled) != stalled {
		w.silence(stalled)
	}
	if warned > 0 {
		w.what = o.what
	}
	if warned != 0 {
		go w.report() // it logs, and the log may be on the same disk
	}
}

func (w *watchdog) report() {
	w.reporting.Lock()
	defer w.reporting.Unlock()
	w.mu.Lock()
	warned, what := w.warned > 0, w.what
	w.mu.Unlock()
	if warned {
		w.problems.set("stall", fmt.Sprintf("the disk is stalled: a write to %s has taken more than %v", what, w.timing.StallWarn))
	} else {
		w.problems.clear("stall")
	}
}
