package backupstore

import (
	"context"
	"slices"
	"time"

	"muster/internal/storage/backupfile"
)

// Policy says which of a cluster's backups a repository retains.
type Policy struct {
	Owner  Owner
	Now    time.Time
	Period time.Duration // every moment in it stays restorable
	// Keep is backup.keep, or 0 if that does not apply. At least Keep scheduled backups stay. Manual backups, which
	// otherwise never expire, are limited to Keep too.
	Keep        int
	MinBackups  int               // at least this many scheduled backups stay, whatever their age
	Unscheduled bool              // the cluster has no schedule, so its adopted backups count as manual
	Unadopted   bool              // the cluster has not recorded its earlier backups yet
	Damaged     map[string]Damage // by backup, besides what the repository records
}

// Plan is what an expiry deletes.
type Plan struct {
	Owner   Owner
	Since   time.Time         // start of the retention period; the records of later backups that are lost stay
	Backups []backupfile.File // the oldest first
	Links   []Base            // of backups that stay, while the archived log after them expires
}

// clockSlack is well above the difference between correct clocks, and below a jump of the replicated time.
const clockSlack = 10 * time.Minute

// Postdated reports whether a backup is dated after now, so that one of the two times is from a wrong clock.
func Postdated(b backupfile.File, now time.Time) bool { return b.Taken.After(now.Add(clockSlack)) }

// Plan returns what has expired. It changes nothing. Postdated backups are retained, and displace no other.
func (p Policy) Plan(ctx context.Context, s Store) (plan Plan, err error) {
	plan.Owner, plan.Since = p.Owner, p.Now.Add(-p.Period)
	all, c, err := InventoryWithRanges(ctx, s)
	if err != nil {
		return plan, err
	}
	if p.Unadopted {
		p.Owner.Classify(all, c)
	}
	ours := p.Owner.claims(all)
	all = slices.DeleteFunc(chronological(all), func(b backupfile.File) bool { return !ours(b) || Postdated(b, p.Now) })
	horizon, manual := p.horizon(all, c), 0
	var bridge Timeline // the log of this timeline continues an earlier backup that stays
	for _, b := range all {
		if p.manual(b) {
			manual++
		}
	}
	for _, b := range all {
		base, linked := c.BaseOf(b.Name)
		inPeriod := b.Restorable != nil && p.within(b.Restorable.Until)
		old, surplus := b.Taken.Before(horizon) && !inPeriod, false
		if p.manual(b) {
			surplus = p.Keep > 0 && manual > p.Keep && (!inPeriod || base.Timeline == bridge)
			manual--
		}
		switch {
		case old && p.scheduled(b), surplus:
			plan.Backups = append(plan.Backups, b)
		case old && linked:
			plan.Links = append(plan.Links, base)
		case p.damaged(b, c):
			bridge = ""
		case b.Restorable != nil:
			bridge = base.Timeline
		}
	}
	return plan, nil
}

func (p Policy) within(t time.Time) bool { return p.Period > 0 && t.After(p.Now.Add(-p.Period)) }

// scheduled reports whether a backup expires with the period. An adopted one may be manual, so only backup.keep, which
// applied to it before, expires it.
func (p Policy) scheduled(b backupfile.File) bool {
	return b.Kind == backupfile.Scheduled || b.Kind == backupfile.Adopted && p.Keep > 0 && !p.Unscheduled
}

func (p Policy) manual(b backupfile.File) bool {
	return b.Kind == backupfile.Manual || b.Kind == backupfile.Adopted && p.Unscheduled
}

func (p Policy) damaged(b backupfile.File, c Catalog) bool {
	return c.broken[b.Name] || p.Damaged[b.Name].Problem != ""
}

// horizon returns the time of the oldest backup that the policy needs: the latest intact scheduled one that precedes
// the period and satisfies Keep. It is zero if there is none yet.
func (p Policy) horizon(oldestFirst []backupfile.File, c Catalog) time.Time {
	count := 0
	for _, b := range slices.Backward(oldestFirst) {
		if p.scheduled(b) && !p.damaged(b, c) {
			if count++; count >= max(p.Keep, p.MinBackups) && !p.within(b.Taken) {
				return b.Taken
			}
		}
	}
	return time.Time{}
}
