package fsm

import (
	"time"

	"muster/internal/fault"
)

// Helpers for Module.Redate.

// RedateObstacle declares a reason why the replicated time cannot be set back. The cause completes "because".
func RedateObstacle(key, cause string) *fault.Declared {
	return fault.Declare("time.repair."+key, fault.Conflict, "the replicated time cannot be set back safely, because "+cause+"; it becomes correct by itself at %s")
}

// CannotRedate returns the error by which a module refuses to set the replicated time back. args are those of the obstacle's cause.
func (tx *Tx) CannotRedate(obstacle *fault.Declared, args ...string) error {
	return obstacle.New("", append(args, tx.time.Format(time.RFC3339))...)
}

// Lower sets the timestamps that exceed limit to it, and reports whether there were any.
func Lower(limit int64, timestamps ...*int64) (changed bool) {
	for _, t := range timestamps {
		if *t > limit {
			*t, changed = limit, true
		}
	}
	return changed
}
