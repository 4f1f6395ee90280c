package fsm

import (
	"time"

	"google.golang.org/protobuf/proto"

	"muster/internal/fault"
)

// Helpers for Module.Redate.

// CannotRedate returns the error by which a module refuses to set the replicated time back. The cause completes "because".
func (tx *Tx) CannotRedate(cause string) error {
	return fault.New(fault.Conflict, "time.repair", "", "the replicated time cannot be set back safely, because "+cause+
		"; it becomes correct by itself at "+tx.time.Format(time.RFC3339))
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
func UpdateRows[T any, Row rowOf[T]](tx *Tx, t *Table, change func(Row) bool) {
	tx.Scan(t, nil, nil, func(k, v []byte) bool {
		row := Row(new(T))
		if Decode(t, v, row); change(row) {
			tx.Save(t, k, row)
		}
		return true
	})
}

// AnyRow reports whether a row of a table matches.
func AnyRow[T any, Row rowOf[T]](r Reader, t *Table, match func(Row) bool) (found bool) {
	r.Scan(t, nil, nil, func(_, v []byte) bool {
		row := Row(new(T))
		Decode(t, v, row)
		found = match(row)
		return !found
	})
	return found
}
