package backups

import (
	"context"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/restore"
	"muster/internal/admin/backupsapi"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/operation"
	"muster/monitor/health"
)

// guarded reports whether this cluster must leave existing backups alone. Until its first start is committed,
// a restored node may still see the original's state without the restore record.
func (f *Feature) guarded() bool {
	me, _ := cluster.NodeByID(f.r.State(), f.r.Node())
	return me.Incarnation == 0 || restore.Pending(f.r.State())
}

func (f *Feature) confirmRestore(ctx context.Context, _ *operation.None) (*backupsapi.Done, error) {
	if !restore.Pending(f.r.State()) {
		if f.guarded() {
			return nil, fault.New(fault.Unavailable, "backup.confirm-restore", "", "the node is still starting, so nothing was confirmed; retry when muster status shows it as ready")
		}
		return &backupsapi.Done{Text: "No restore is awaiting confirmation."}, nil
	}
	deferred := restore.CountDeferred(f.r.State())
	if err := f.r.Propose(ctx, restore.ConfirmEntry()); err != nil {
		return nil, err
	}
	text := "This cluster now replaces the original. Federation, peering, push notifications, email to users, deletions in S3, SFTP file copies, CUCM write-back, the export to PostgreSQL and scheduled backups resume."
	if deferred > 0 {
		text += " Running " + plural.Count(deferred, "deferred deletion", "deferred deletions") + "."
	}
	return &backupsapi.Done{Text: text}, nil
}

func (f *Feature) restoreAlarms() []health.Alarm {
	info := restore.Get(f.r.State())
	if len(info.Sources) == 0 || info.Confirmed {
		return nil
	}
	from := info.Sources[len(info.Sources)-1]
	return []health.Alarm{alarmUnconfirmed.AlarmSince(info.Restored, reasonUnconfirmed.Text(from.Name, from.Taken.Format(time.RFC3339)))}
}
