package state

import (
	"muster/feature/identity/directory/state/directorypb"
	"muster/fsm"
)

// Revisions is the table to watch for DecodeRevision. In a log record, its change precedes those of Groups.
var Revisions = head

// DecodeRevision returns the last revision of a log record. A deleted group has no row to hold its own.
func DecodeRevision(c fsm.Change) uint64 {
	var row directorypb.Head
	fsm.Decode(head, c.After, &row)
	return row.Revision
}
