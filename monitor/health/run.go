package health

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/process/panics"
)

const (
	timeout = 10 * time.Second // time limit shared by all checks, which run concurrently
	grace   = time.Second      // extra time after the deadline in which a check can still report its own timeout
)

// Checker is implemented by features and protocol adapters (edges) that provide health checks.
type Checker interface {
	// Checks returns the checks that apply to the current configuration. It does not block.
	Checks() []Check
}

// Check is a single health check. It must have no side effects.
type Check struct {
	Name string
	Role operation.Role // role required to run the check; empty if any role may run it
	Run  func(ctx context.Context) ([]Result, error)

	Hardening bool // the hardening check runs it too
}

var (
	ruleRole = Declare(Condition{Name: "not-permitted", Group: Integrations, Severity: Skipped, Title: "Check %s requires the role %s"})
	ruleDone = Declare(Condition{Name: "incomplete", Group: Services, Severity: Unknown, Title: "Check %s did not finish",
		Effect: "A fault may be undetected.", Remedy: "Resolve the cause and check again."})
)

// Run runs the checks permitted by the role of the caller in ctx, and returns their results in order.
func Run(ctx context.Context, logger *slog.Logger, checks []Check) []Result {
	ctx, cancel := context.WithTimeout(outside.AsRoutine(ctx), timeout)
	defer cancel()
	results := make([][]Result, len(checks))
	var running sync.WaitGroup
	for i, c := range checks {
		if c.Role != "" && !operation.CallerOf(ctx).May(c.Role) {
			results[i] = []Result{ruleRole.Result(false, c.Name, c.Role)}
			continue
		}
		running.Go(func() {
			done := make(chan []Result, 1)
			go func() { done <- c.run(ctx, logger) }()
			select {
			case results[i] = <-done:
			case <-time.After(timeout + grace):
				results[i] = []Result{c.incomplete(context.DeadlineExceeded)}
			}
		})
	}
	running.Wait()
	return slices.Concat(results...)
}

func (c Check) run(ctx context.Context, logger *slog.Logger) (results []Result) {
	err := panics.Call(logger, "check_panicked", func() (err error) {
		results, err = c.Run(ctx)
		return err
	}, "check", c.Name)
	if err == nil && !slices.ContainsFunc(results, func(r Result) bool { return r.Status.Bad() }) {
		err = ctx.Err() // the check may have passed only because it stopped early
	}
	if err != nil {
		results = append(results, c.incomplete(err))
	}
	return results
}

func (c Check) incomplete(err error) Result {
	return ruleDone.Result(false, c.Name).Because(fault.Explain(err))
}
