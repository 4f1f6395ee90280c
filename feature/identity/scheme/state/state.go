// Package state stores the renames that a change of the IM address scheme still has to make, and the user IDs
// of the accounts that it has renamed.
//
// Callers: the scheme feature proposes and reads; CUCM synchronization and LDAP polling pause while Changing.
// Invariants: the setting and the plan are written by one entry; a planned rename is removed by the entry that
// renames, deletes or skips its user, so that any node can continue the change.
package state

import (
	"time"

	"muster/feature/identity/scheme/state/schemepb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// Since is the cluster version that can change the scheme.
const Since log.ClusterVersion = 5

// Tables of this module.
var (
	ProgressTable = fsm.NewTable[string, *schemepb.Progress]("scheme.progress", fsm.Impersonal).Since(Since)                           // at progressKey
	planned       = fsm.NewTable[string, string]("scheme.planned", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(Since)           // old JID → new JID
	skipped       = fsm.NewTable[string, *schemepb.Rename]("scheme.skipped", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(Since) // by the old JID, which the row leaves out
)

const progressKey = "latest"

// Module returns the module of scheme changes.
func Module() fsm.Module {
	return fsm.Module{
		Name:         "feature/identity/scheme/state",
		Tables:       []fsm.AnyTable{ProgressTable, planned, skipped, UserIDTable},
		Handlers:     map[log.Kind]fsm.Handler{log.SchemeStart: fsm.HandleEntry(start), log.SchemeSkip: fsm.Handle(skip), log.SchemeUserID: fsm.Handle(setUserID)},
		UserDeleted:  deleteUser,
		UserRenamed:  renameUser,
		UserRetained: user.KeepRow(UserIDTable),
		UserRestored: user.RestoreRow(UserIDTable),
	}
}

// Rename is a planned or skipped rename.
type Rename struct{ From, To, Reason string }

// Progress describes the latest change.
type Progress struct {
	Started, Advanced           time.Time // zero: the scheme was never changed
	Remaining, Renamed, Skipped int
}

// StartEntry sets the scheme and plans the renames. Fault: Conflict while another change is in progress.
func StartEntry(scheme string, renames []Rename) *log.Entry {
	body := &schemepb.Start{Scheme: fsm.Text(scheme)}
	for _, r := range renames {
		body.Renames = append(body.Renames, &schemepb.Rename{From: r.From, To: r.To})
	}
	return log.New(log.SchemeStart, body)
}

// SkipEntry gives up a planned rename. The user keeps the old JID.
func SkipEntry(from, reason string) *log.Entry {
	return log.New(log.SchemeSkip, &schemepb.Rename{From: from, Reason: fsm.Text(reason)})
}

// Latest returns the progress of the latest change.
func Latest(r fsm.Reader) Progress {
	row, ok := ProgressTable.Get(r, progressKey)
	if !ok {
		return Progress{}
	}
	return Progress{time.Unix(0, row.Started).UTC(), time.Unix(0, row.Advanced).UTC(), int(row.Remaining), int(row.Renamed), int(row.Skipped)}
}

// Changing reports whether users remain to be renamed.
func Changing(r fsm.Reader) bool { return Latest(r).Remaining > 0 }

// IsPlanned reports whether a user remains to be renamed.
func IsPlanned(r fsm.Reader, name string) bool { return planned.Has(r, name) }

// EachPlanned calls fn for the remaining renames, in order of the old JID, until it returns false.
func EachPlanned(r fsm.Reader, fn func(Rename) bool) {
	for from, to := range planned.All(r) {
		if !fn(Rename{From: from, To: to}) {
			return
		}
	}
}

// Skipped returns up to limit renames that the latest change gave up.
func Skipped(r fsm.Reader, limit int) []Rename {
	return skipped.Range(r).Limit(limit).Map(func(from string, row *schemepb.Rename) Rename {
		return Rename{from, row.To, row.Reason}
	})
}

func start(tx *fsm.Tx, e *log.Entry, body *schemepb.Start) error {
	if Changing(tx) {
		return fault.New(fault.Conflict, "scheme.change", body.Scheme, "a change of the IM address scheme is in progress; see muster scheme status")
	}
	if err := user.Scheme.Force(tx, e, body.Scheme); err != nil {
		return err
	}
	skipped.DeleteAll(tx)
	row := &schemepb.Progress{Started: tx.Time().UnixNano(), Advanced: tx.Time().UnixNano()}
	for _, r := range body.Renames {
		if user.Exists(tx, r.From) && !IsPlanned(tx, r.From) {
			planned.Put(tx, r.From, r.To)
			row.Remaining++
		}
	}
	ProgressTable.Put(tx, progressKey, row)
	return nil
}

// settle removes a user's planned rename, if there is one, and lets count record the outcome.
func settle(tx *fsm.Tx, name string, count func(row *schemepb.Progress, to string)) {
	to, ok := planned.Get(tx, name)
	if !ok {
		return
	}
	row := ProgressTable.Value(tx, progressKey)
	row.Remaining, row.Advanced = row.Remaining-1, tx.Time().UnixNano()
	count(row, to)
	planned.Delete(tx, name)
	ProgressTable.Put(tx, progressKey, row)
}

func skip(tx *fsm.Tx, body *schemepb.Rename) error {
	settle(tx, body.From, func(row *schemepb.Progress, to string) {
		row.Skipped++
		skipped.Put(tx, body.From, &schemepb.Rename{To: to, Reason: body.Reason})
	})
	return nil
}

func renameUser(tx *fsm.Tx, from, to string) error {
	retainUserID(tx, from, to)
	settle(tx, from, func(row *schemepb.Progress, _ string) { row.Renamed++ })
	return nil
}

func deleteUser(tx *fsm.Tx, name string) error {
	if tx.Version() >= SinceUserIDs {
		UserIDTable.Delete(tx, name)
	}
	if tx.Version() >= Since {
		settle(tx, name, func(*schemepb.Progress, string) {})
		skipped.Delete(tx, name)
	}
	return nil
}
