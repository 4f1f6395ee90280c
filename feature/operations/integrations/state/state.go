// Package state records which outside systems have rejected their credentials, so that no node uses them again.
//
// Callers: the integrations feature proposes and reads. Invariants: a system has at most one
// record, the latest; a record holds a keyed hash of the credentials, never the credentials.
package state

import (
	"time"

	"google.golang.org/protobuf/proto"

	"muster/feature/operations/integrations/state/integrationspb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/outside"
	"muster/log"
)

// maxRecord bounds a record, in bytes: a reason of outside.MaxReason, a host name and some short fields.
const maxRecord = 2048

var suspensions = fsm.NewTable[string, *integrationspb.Suspension]("integrations.suspensions", fsm.Impersonal).Since(5) // by system

// Module returns the module of suspensions.
func Module() fsm.Module {
	return fsm.Module{
		Name:     "feature/operations/integrations/state",
		Tables:   []fsm.AnyTable{suspensions},
		Handlers: map[log.Kind]fsm.Handler{log.IntegrationPause: fsm.Handle(suspend)},
	}
}

// SuspendEntry stores a system's record, unless a later one exists.
func SuspendEntry(system string, s outside.Suspension) *log.Entry {
	return log.New(log.IntegrationPause, &integrationspb.Suspension{
		System: fsm.Text(system), Fingerprint: s.Fingerprint, At: s.At.UnixMilli(), Node: fsm.Text(s.Node), Reason: fsm.Text(s.Reason)})
}

// Get returns a system's record; the zero value if there is none.
func Get(r fsm.Reader, system string) outside.Suspension {
	row, ok := suspensions.Get(r, system)
	if !ok {
		return outside.Suspension{}
	}
	return outside.Suspension{Fingerprint: row.Fingerprint, At: time.UnixMilli(row.At), Node: row.Node, Reason: row.Reason}
}

func suspend(tx *fsm.Tx, body *integrationspb.Suspension) error {
	if body.System == "" || proto.Size(body) > maxRecord {
		return fault.New(fault.BadRequest, "integration.suspend", "", "the record names no system or is too long")
	}
	if time.UnixMilli(body.At).After(Get(tx, body.System).At) {
		suspensions.Put(tx, body.System, &integrationspb.Suspension{Fingerprint: body.Fingerprint, At: body.At, Node: body.Node, Reason: body.Reason})
	}
	return nil
}
