package backupstore

import (
	"context"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/format/timetext"
	"muster/internal/storage/backupfile"
)

// Choose returns the full backup from which a moment is restored. The zero time is the latest moment.
func Choose(ctx context.Context, store Store, until time.Time) (string, error) {
	all, catalog, err := Inventory(ctx, store)
	if err != nil {
		return "", err
	}
	if i := slices.IndexFunc(all, func(b backupfile.File) bool { return Postdated(b, time.Now()) }); i >= 0 && until.IsZero() {
		return "", fault.New(fault.BadRequest, "backup", store.String(), all[i].Name+" is dated in the future, so the latest backup is unknown; check this host's clock, pass --until TIME, or append a file name")
	}
	latest, err := LatestBackup(ctx, store, all)
	if err != nil || len(catalog.Bases) == 0 {
		return latest, err
	}
	if !until.IsZero() {
		tooLate := map[string]bool{} // nodes that share a directory may each have linked the same name
		var first int64
		for _, b := range slices.Backward(catalog.Bases) {
			if tooLate[b.Backup] {
				continue
			}
			if b.From <= until.Unix() {
				return b.Backup, nil
			}
			tooLate[b.Backup], first = true, b.From
		}
		return "", fault.New(fault.NotFound, "backup", store.String(), "the first restorable moment in "+store.String()+" is "+timetext.Format(time.Unix(first, 0))+"; choose that time or a later one")
	}
	// The latest backup may be one that no log continues, such as one from muster backup DIRECTORY.
	base := catalog.Bases[len(catalog.Bases)-1]
	head, err := base.Timeline.ReadHead(ctx, store)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return "", err
	}
	if head.Point.Time().After(backupfile.TimeOf(latest)) {
		return base.Backup, nil
	}
	return latest, nil
}
