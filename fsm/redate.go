package fsm

import (
	"time"

	"google.golang.org/protobuf/proto"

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

type rowOf[T any] interface {
	*T
	proto.Message
}

// UpdateRows calls change for each row of a table, and saves the row if it returns true.
func UpdateRows[T any, Row rowOf[T]](tx *Tx, t AnyTable, change func(Row) bool) {
	tx.Scan(t, nil, nil, func(k, v []byte) bool {
		row := Row(new(T))
		if Decode(t, v, row); change(row) {
			tx.Save(t, k, row)
		}
		return true
	})
}

// AnyRow reports whether a row of a table matches.
func AnyRow[T any, Row rowOf[T]](r Reader, t AnyTable, match func(Row) bool) (found bool) {
	r.Scan(t, nil, nil, func(_, v []byte) bool {
		row := Row(new(T))
		Decode(t, v, row)
		found = match(row)
		return !found
	})
	return found
}
