package scale

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"golang.org/x/time/rate"

	"muster/internal/process/pause"
)

const (
	progressEvery = 5 * time.Second
	clockFormat   = "15:04:05.000"
)

var errTimeout = errors.New("timed out")

func ignoreTimeout(err error) error {
	if errors.Is(err, errTimeout) {
		return nil
	}
	return err
}

// unless returns "" if the condition holds, and otherwise the formatted reason.
func unless(holds bool, format string, args ...any) string {
	if holds {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

func (r *run) logf(format string, args ...any) {
	fmt.Fprintln(r.progress, time.Now().Format(clockFormat), fmt.Sprintf(format, args...))
}

// await polls until pending returns no reason to wait, and shows that reason as progress. Long waits poll less often.
func (r *run) await(ctx context.Context, limit time.Duration, pending func() (string, error)) error {
	return r.awaitProgress(ctx, limit, func() int { return 0 }, pending)
}

// awaitProgress is await for work that grows with the users. left says after each poll how much of it remains. Only a
// new minimum is progress, so that clients that come and go cannot prolong the wait forever.
func (r *run) awaitProgress(ctx context.Context, limit time.Duration, left func() int, pending func() (string, error)) error {
	r.startProfile(ctx)
	start := time.Now()
	least, progressed := math.MaxInt, start
	for shown := start; ; {
		reason, err := pending()
		if n := left(); r.FollowProgress && n < least {
			least, progressed = n, time.Now()
		}

		switch {
		case err != nil || reason == "":
			return err
		case time.Since(progressed) > limit:
			return fmt.Errorf("%w after %s: %s", errTimeout, time.Since(start).Round(time.Second), reason)
		case time.Since(shown) >= progressEvery:
			shown = time.Now()
			r.logf("   %s", reason)
		}
		if err := pause.For(ctx, min(100*time.Millisecond+time.Since(start)/20, time.Second)); err != nil {
			return err
		}
	}
}

func (r *run) awaitHealthy(ctx context.Context) error {
	r.cluster.misplaced = math.MaxInt // until a node answers
	misplaced := func() int { return r.cluster.misplaced }
	return r.awaitProgress(ctx, r.Timeout, misplaced, func() (string, error) {
		return r.cluster.unhealthy(ctx), r.cluster.crashed()
	})
}

func (r *run) awaitOnline(ctx context.Context, want int) error {
	offline := func() int { return want - r.clients.Online }
	messages, recount := 0, rate.Sometimes{Interval: progressEvery} // there can be tens of thousands
	return r.awaitProgress(ctx, r.Timeout, offline, func() (string, error) {
		err := r.poll(request{})
		recount.Do(func() { messages = outstanding(r.chatters.ledger, 0, r.chatters.ledger.Count()) })
		return unless(r.clients.Online == want, "%d of %d clients online, %d failed attempts so far, %d messages outstanding",
			r.clients.Online, want, r.clients.Failed, messages), err
	})
}

// drain waits for the messages from number first up to now. Those that do not arrive appear in the report.
func (r *run) drain(ctx context.Context, first int) error {
	return ignoreTimeout(r.awaitMessages(ctx, r.Drain, first))
}

func (r *run) awaitMessages(ctx context.Context, timeout time.Duration, first int) error {
	end := r.chatters.ledger.Count()
	left := func() int { return outstanding(r.chatters.ledger, first, end) }
	return r.awaitProgress(ctx, timeout, left, func() (string, error) {
		n := left()
		return unless(n == 0, "%d messages outstanding", n), r.cluster.crashed()
	})
}

// observe lets time pass, and ends early if a node has crashed or a client has received an invalid acknowledgement.
func (r *run) observe(ctx context.Context, d time.Duration) error {
	r.startProfile(ctx)
	for end := time.Now().Add(d); time.Now().Before(end); {
		if err := pause.For(ctx, min(time.Until(end), progressEvery)); err != nil {
			return err
		}
		if err := r.poll(request{}); err != nil {
			return err
		}
		if r.clients.Online != r.started {
			r.logf("   %d of %d clients online", r.clients.Online, r.started)
		}
	}
	return nil
}
