package files

import (
	"context"
	"time"

	message "muster/feature/messaging/message/state"
)

const (
	// retractionReach is how long a retraction is retried, and how far before the newest message the search for them begins.
	retractionReach = 24 * time.Hour
	retractionRetry = 5 * time.Second

	// retractionSlice is how long a job works on new retractions, or on failed ones, before it turns to the others.
	retractionSlice = 30 * time.Second
)

// retractor applies the retractions of one job, and keeps those that fail. Applying one twice does no harm.
type retractor struct {
	f      *Feature
	failed []retractionAttempt
	limit  int // of failed; 0: none
}

type retractionAttempt struct {
	message *message.Message
	began   time.Time
}

// step is the job's Step. take returns the next retractions, and whether others are waiting.
func (r *retractor) step(ctx context.Context, take func() ([]*message.Message, bool)) (more bool, err error) {
	began := time.Now()
	for more = true; more && ctx.Err() == nil && time.Since(began) < retractionSlice; {
		var due []*message.Message
		due, more = take()
		for _, m := range due {
			_ = r.apply(ctx, retractionAttempt{m, time.Now()}) // retry reports a failure that lasts
		}
	}

	err = r.retry(ctx)
	return more || len(r.failed) > 0, err
}

// retry ends at the first failure. That retraction goes to the back, so that each gets its turn.
func (r *retractor) retry(ctx context.Context) error {
	began := time.Now()
	for len(r.failed) > 0 && time.Since(began) < retractionSlice {
		attempt := r.failed[0]
		r.failed = r.failed[1:]
		if err := r.apply(ctx, attempt); err != nil {
			return err
		}
	}
	return nil
}

func (r *retractor) apply(ctx context.Context, attempt retractionAttempt) error {
	m := attempt.message
	err := r.f.applyRetraction(ctx, m)
	switch {
	case err == nil:
	case time.Since(attempt.began) < retractionReach && (r.limit == 0 || len(r.failed) < r.limit):
		r.failed = append(r.failed, attempt)
	default:
		r.f.logger().Warn("files_retraction_abandoned", "user", m.From, "to", m.To, "error", err)
	}
	return err
}
