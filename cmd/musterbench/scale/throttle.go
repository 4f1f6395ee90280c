package scale

import (
	"context"
	"sync"
	"syscall"
	"time"

	"muster/internal/process/pause"
)

const (
	throttlePeriod = 100 * time.Millisecond

	stallTime    = 45 * time.Second // each web chat sends a keepalive and misses its answer
	stallRunning = 2 * time.Millisecond
	stallStopped = 300 * time.Millisecond
)

// throttle stops and continues the nodes in turn, until the returned function is called.
func (r *run) throttle(running, stopped time.Duration) (end func()) {
	processes := r.cluster.Processes()
	send := func(signal syscall.Signal) {
		for _, p := range processes {
			_ = p.Signal(signal) // fails only after the exit
		}
	}

	ctx, cancel := context.WithCancel(context.Background())
	var loop sync.WaitGroup
	loop.Go(func() {
		for stopped > 0 && pause.For(ctx, running) == nil {
			send(syscall.SIGSTOP)
			time.Sleep(stopped)
			send(syscall.SIGCONT)
		}
	})
	return func() {
		cancel()
		loop.Wait()
	}
}

// limited returns a step that runs under --cpu-limit.
func (r *run) limited(step func(context.Context) error) func(context.Context) error {
	if r.CPULimit == 0 {
		return step
	}
	return func(ctx context.Context) error {
		running := throttlePeriod * time.Duration(r.CPULimit) / 100
		defer r.throttle(running, throttlePeriod-running)()
		return step(ctx)
	}
}

// stall takes nearly all CPU time from the nodes for a while.
func (r *run) stall(ctx context.Context) error {
	defer r.throttle(stallRunning, stallStopped)()
	return pause.For(ctx, stallTime)
}

// awaitRecovery waits until all clients are online, the messages sent so far have arrived, and the cluster is healthy.
func (r *run) awaitRecovery(ctx context.Context) error {
	if err := r.awaitOnline(ctx, r.Users); err != nil {
		return err
	}
	if err := r.awaitMessages(ctx, r.Timeout, r.last.messages); err != nil {
		return err
	}
	return r.awaitHealthy(ctx)
}
