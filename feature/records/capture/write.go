package capture

import (
	"context"
	"time"

	"muster/log"
	"muster/router"
)

const proposeTime = 20 * time.Second

// Write proposes entries to the message log, outside an actor, and returns the first failure.
func Write(ctx context.Context, r *router.Router, entries ...*log.Entry) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTime)
	defer cancel()
	results, err := r.MessageLog().Propose(ctx, entries...)
	for i := 0; err == nil && i < len(results); i++ {
		err = results[i].Err
	}
	return err
}
