// Package restore records that a cluster was restored from a backup, and prevents a restored copy from damaging the
// original cluster's external systems.
//
// Callers: the restore command writes the record and an administrator confirms it. Code that deletes or overwrites data
// in an external system, or sends anything to users or partners outside the cluster, checks Pending first.
//
// Invariants: after every restore the cluster is pending (unconfirmed), regardless of the state in the backup. A
// restored cluster starts at the newest cluster version, so this holds for backups of every release. A deferred
// deletion stays recorded until it has been executed.
package restore

import (
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/restore/restorepb"
	"muster/internal/fault"
	"muster/log"
)

// Size limits of the restore state and its log entries.
const (
	MaxDeleted = 256 // maximum number of postponed deletions that one DeletedEntry can mark as done
	maxSources = 64  // maximum number of restores in the history; the first restore is never dropped
)

// Tables of this module.
var (
	Table    = fsm.NewTable[fsm.None, *restorepb.InfoRow]("restore.info", fsm.Impersonal)
	deferred = fsm.NewTable[object, fsm.None]("restore.deferred", fsm.Impersonal) // deletions postponed until an administrator confirms the restore
)

// object names an object in an external system.
type object struct{ System, Key string }

var restoreAhead = fsm.RedateObstacle("restore", "the restore of this cluster is dated in the future")

// Module returns the state machine module that records restores from backups.
func Module() fsm.Module {
	return fsm.Module{Name: "fsm/restore", Tables: []fsm.AnyTable{Table, deferred}, Redate: refuseRedate,
		Handlers: map[log.Kind]fsm.Handler{log.RestoreRecord: fsm.Handle(record), log.RestoreConfirm: confirm, log.RestoreDeleted: fsm.Handle(deleted)}}
}

// Source describes the original cluster whose backup was restored.
type Source struct {
	ClusterID string
	Name      string
	Taken     time.Time
	Nodes     []uint32 // IDs of the cluster's nodes when the backup was taken
}

// Info is the restore history of a cluster.
type Info struct {
	Sources   []Source  // source cluster of each restore, oldest first; empty if the cluster was never restored
	Restored  time.Time // time of the latest restore
	Confirmed bool      // an administrator confirmed the latest restore
}

// Get returns the restore history.
func Get(r fsm.Reader) (info Info) {
	row, ok := Table.Get(r, fsm.None{})
	if !ok {
		return info
	}
	for _, s := range row.Sources {
		info.Sources = append(info.Sources, Source{s.ClusterId, s.Name, time.Unix(s.Taken, 0).UTC(), s.Nodes})
	}
	info.Restored, info.Confirmed = time.Unix(row.Restored, 0).UTC(), row.Confirmed
	return info
}

// Pending reports whether this cluster was restored from a backup and is awaiting confirmation. An administrator must
// confirm that it replaces the original cluster. Until then, the original may still be running, so this cluster must
// not delete or overwrite data in external systems.
func Pending(r fsm.Reader) bool {
	row, ok := Table.Get(r, fsm.None{})
	return ok && !row.Confirmed
}

// OriginID returns the cluster's original ID. Restoring a backup gives the cluster a new ID, but identifiers configured
// in external systems are still derived from the original one. For a cluster that was never restored, OriginID returns
// the current ID.
func OriginID(r fsm.Reader) string {
	if sources := Get(r).Sources; len(sources) > 0 {
		return sources[0].ClusterID
	}
	info, _ := cluster.Get(r)
	return info.ID
}

// Defer records that an object in an external system must be deleted once an administrator confirms the restore. Until
// then, the original cluster may still need the object (see Pending). Log handlers call Defer when they drop the last
// reference to the object. It does nothing unless a restore is awaiting confirmation.
func Defer(tx *fsm.Tx, system, key string) {
	if Pending(tx) {
		deferred.Add(tx, object{system, key})
	}
}

// Deferred lists the objects in an external system whose deletion was postponed until an administrator confirms the
// restore. It returns up to MaxDeleted keys, sorted. To get the next page, pass the previous page's last key as the
// last argument.
func Deferred(r fsm.Reader, system, after string) (keys []string) {
	for o := range deferred.Range(r, system).After(object{system, after}).Limit(MaxDeleted).Keys() {
		keys = append(keys, o.Key)
	}
	return keys
}

// CountDeferred counts the deletions in external systems that were postponed until an administrator confirms the
// restore.
func CountDeferred(r fsm.Reader) int { return deferred.Range(r).Count() }

// RecordEntry returns the log entry that records a restore and marks it as unconfirmed (see Pending).
func RecordEntry(s Source) *log.Entry {
	return log.New(log.RestoreRecord, &restorepb.Source{ClusterId: fsm.Text(s.ClusterID), Name: fsm.Text(s.Name), Taken: s.Taken.Unix(), Nodes: s.Nodes})
}

// ConfirmEntry returns the log entry that confirms that this restored cluster replaces the original. The entry is
// idempotent.
func ConfirmEntry() *log.Entry { return log.New(log.RestoreConfirm, &restorepb.Confirm{}) }

// DeletedEntry returns the log entry that marks up to MaxDeleted postponed deletions in an external system as done.
func DeletedEntry(system string, keys ...string) *log.Entry {
	return log.New(log.RestoreDeleted, &restorepb.Deleted{System: system, Keys: keys})
}

func record(tx *fsm.Tx, body *restorepb.Source) error {
	row := Table.Value(tx, fsm.None{})
	row.Sources = append(row.Sources, body)
	if len(row.Sources) > maxSources {
		row.Sources = slices.Delete(row.Sources, 1, 2)
	}
	row.Restored, row.Confirmed = tx.Time().Unix(), false
	Table.Put(tx, fsm.None{}, row)
	return nil
}

func confirm(tx *fsm.Tx, _ *log.Entry) error {
	row, ok := Table.Get(tx, fsm.None{})
	if !ok {
		return fault.New(fault.NotFound, "restore.confirm", "", "this cluster was not restored from a backup")
	}
	row.Confirmed = true
	Table.Put(tx, fsm.None{}, row)
	return nil
}

func deleted(tx *fsm.Tx, body *restorepb.Deleted) error {
	if len(body.Keys) > MaxDeleted {
		return fault.New(fault.TooLarge, "restore.deleted", body.System, "too many keys in one entry")
	}
	for _, key := range body.Keys {
		deferred.Delete(tx, object{body.System, key})
	}
	return nil
}

// refuseRedate refuses if the restore is dated after now, because external systems order the copies of a cluster by that time.
func refuseRedate(tx *fsm.Tx, now time.Time) (bool, error) {
	if Get(tx).Restored.After(now) {
		return false, tx.CannotRedate(restoreAhead)
	}
	return false, nil
}
