package state

import (
	"time"

	"muster/fsm"
	"muster/log"
)

// A released hold stays in effect for the grace period. Its row in LimitTable has the form of a removed rule, which
// earlier releases discard without touching the hold.

const releasePrefix = "hold "

// BeginReleaseEntry starts the grace period of a hold's release. It requires GuardSince.
func BeginReleaseEntry(hold string, since time.Time) *log.Entry {
	return LimitsEntry(Limit{Name: releasePrefix + hold, Wanted: NoRule, Since: since})
}

// ForgetReleaseEntry ends the grace period of a hold's release, and leaves the hold as it is. It requires GuardSince.
func ForgetReleaseEntry(hold string) *log.Entry {
	return LimitsEntry(Limit{Name: releasePrefix + hold, Wanted: NoRule, Applied: NoRule})
}

// PendingRelease is a hold whose release waits for the grace period.
type PendingRelease struct {
	Hold  string
	Since time.Time
}

// PendingReleases returns them in order of name. A restore cancels them, because its backup may predate their cancellation.
func PendingReleases(control fsm.Reader) (all []PendingRelease) {
	for key, row := range LimitTable.Range(control).StartingWith(releasePrefix).All() {
		hold, exists := HoldTable.Get(control, key[len(releasePrefix):])
		if exists && hold.Time <= row.Since && row.Restored == restoredAt(control) {
			all = append(all, PendingRelease{hold.Name, timeOf(row.Since)})
		}
	}
	return all
}
