package backups

import (
	"context"
	"time"

	"muster/feature/operations/backups/state"
	"muster/monitor"
)

// findLost compares the catalog with the stored backups. A new full backup makes the backups current again, so nothing
// else would report that earlier ones have vanished.
func (f *Feature) findLost(ctx context.Context, repo repository) (err error) {
	var lost []string
	if period, _ := state.Retention(f.r.State(), f.r.Node()); f.runsSchedule() {
		if lost, err = f.owner().Lost(ctx, repo, time.Now().Add(-period)); err != nil {
			return err
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(lost) == 0 {
		f.lost = nil
		return nil
	}
	if f.lost == nil {
		f.lost = &monitor.Alarm{Name: alarmLost, Severity: monitor.Warning, Since: time.Now()}
	}
	f.lost.Reason = reasonLost.Text(repo.String(), len(lost), lost[0])
	return nil
}

func (f *Feature) lostAlarms() []monitor.Alarm {
	scheduled := f.scheduled()
	f.mu.Lock()
	defer f.mu.Unlock()
	if !scheduled || f.lost == nil {
		return nil
	}
	return []monitor.Alarm{*f.lost}
}
