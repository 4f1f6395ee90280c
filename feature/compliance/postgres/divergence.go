package postgres

import (
	"slices"
	"time"

	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/restore"
)

// divergence is the point from which the database has a history that the cluster does not know.
type divergence struct {
	number   uint64
	rollback bool      // else the cluster was restored
	taken    time.Time // the point is not before this time; the Unix epoch after a rollback
	passed   time.Time // the point is before this time
}

func divergenceOf(control, messages fsm.Reader, p *progress) divergence {
	number, sources := max(compliance.ExportCursor(messages).Next, removedBelow(messages)), restore.Get(control).Sources
	if p.owner.id == identityOf(control).id || len(sources) == 0 {
		return divergence{number, true, beginning, p.latest.Add(clockSlack)}
	}
	i := slices.IndexFunc(sources, func(s restore.Source) bool { return s.ClusterID == p.owner.id })
	if i < 0 { // another restored copy has written since
		i = len(sources) - 1
	}
	return divergence{number, false, sources[i].Taken, sources[i].Taken.Add(time.Second)}
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
