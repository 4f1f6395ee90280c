package site

import (
	"context"
	"fmt"
	"slices"
	"time"

	"muster/cmd/musterbench/proc"
	"muster/internal/process/pause"
)

const (
	idlePercent = 3                // of a core; an idle node takes about 1
	settleLimit = 15 * time.Minute // for the background work of one change

	// A read in this range is repeated, because a periodic job or the parsing of a template may have added to it.
	repeatFrom, repeatTo = 10 * time.Millisecond, 3 * time.Second
)

// cpu returns the server's CPU time during work.
func (n *node) cpu(work func() error) (time.Duration, error) {
	before, err := proc.Clock(n.PID)
	if err != nil {
		return 0, err
	}

	failure := work()
	after, err := proc.Clock(n.PID)
	if err != nil {
		return 0, err
	}
	return after - before, failure
}

// settle waits until the server is idle, and returns the CPU time that it took until then.
func (n *node) settle(ctx context.Context) (total time.Duration, err error) {
	quiet := n.options.Quiet
	for start := time.Now(); time.Since(start) < settleLimit; {
		used, err := n.cpu(func() error { return pause.For(ctx, quiet) })
		if err != nil || used <= quiet*idlePercent/100 {
			return total, err
		}
		total += used
	}
	return total, fmt.Errorf("the server is still busy after %v", settleLimit)
}

// cpuOfChange includes the background work that follows.
func (n *node) cpuOfChange(ctx context.Context, change func() error) (time.Duration, error) {
	used, err := n.cpu(change)
	if err != nil {
		return used, err
	}

	later, err := n.settle(ctx)
	return used + later, err
}

// cpuOfRead returns the median of three runs, unless the first one is cheap or very expensive.
func (n *node) cpuOfRead(read func() error) (time.Duration, error) {
	var runs []time.Duration
	for range 3 {
		used, err := n.cpu(read)
		if err != nil {
			return used, err
		}

		runs = append(runs, used)
		if runs[0] < repeatFrom || runs[0] > repeatTo {
			break
		}
	}

	slices.Sort(runs)
	return runs[len(runs)/2], nil
}

// record measures a row if it is selected.
func (n *node) record(ctx context.Context, row string, measure func() (time.Duration, error)) {
	if ctx.Err() != nil || !n.options.selects(row) {
		return
	}

	used, err := measure()
	n.column.cells[row] = cell{used, err}
	if used > time.Second {
		n.logf("%s: %.1f s", row, used.Seconds())
	}
}

// step logs the CPU time of work that has no row.
func (n *node) step(ctx context.Context, name string, work func() error) error {
	used, err := n.cpuOfChange(ctx, work)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}

	n.logf("%s: %.1f s", name, used.Seconds())
	return nil
}
