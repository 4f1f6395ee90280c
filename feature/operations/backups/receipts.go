package backups

import (
	"time"

	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/monitor/health"
)

// repairNotice is how long a repair is reported. Storage that has lost one file may lose others.
const repairNotice = 24 * time.Hour

// noteReceipts takes the alarms of this cluster's stored backups from the catalog.
func (f *Feature) noteReceipts(files []backupfile.File, catalog backupstore.Catalog) {
	var alarms []health.Alarm
	raise := func(c health.Condition, b backupfile.File, reason string) {
		alarms = append(alarms, c.AlarmSince(b.Taken, reason))
	}

	latest := f.latestOwn(files)
	if r, _ := catalog.Receipt(latest); r.Lock == backupstore.LockShort {
		raise(alarmUnlocked, latest, reasonUnlocked.Text(latest.Name, f.location()))
	}
	for _, b := range files {
		if r, _ := catalog.Receipt(b); r.Replaced > 0 && b.Owner == latest.Owner {
			raise(alarmRepaired, b, reasonRepaired.Text(b.Name, r.Replaced, f.location()))
			break
		}
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.receipts = alarms
}

// receiptAlarms returns those of noteReceipts. Only a node that inspects the repository learns that a later backup is
// locked, so on the others that alarm ends like the notice of a repair.
func (f *Feature) receiptAlarms() (all []health.Alarm) {
	inspects := !f.lastInspection().done.IsZero()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, a := range f.receipts {
		lasting := inspects && a.Is(alarmUnlocked)
		if lasting || time.Since(a.Since) < repairNotice {
			all = append(all, a)
		}
	}
	return all
}
