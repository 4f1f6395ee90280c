package state

import (
	"errors"
	"regexp"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
)

const (
	day     = 24 * time.Hour
	maxDays = 36500 // of a retention period; backup.keep times backup.full_days could overflow a Duration
)

// UsualTime is the value that Daily gets when the passphrase is stored.
const UsualTime = "02:30"

// The schedule of full backups.
var (
	Daily = config.String("backup.daily", "", checkClock, config.Node,
		"Time of the scheduled full backup as HH:MM, in the node's time zone. If it is not set, muster secret set backup-passphrase sets it to "+UsualTime+". Empty: no scheduled backups and no log archiving.")
	FullDays = config.Int("backup.full_days", 1, 1, 365, config.Cluster,
		"Number of days between scheduled full backups. Changes between full backups are saved by log archiving (backup.log_interval).")
)

var (
	retention = config.Duration("backup.retention", 14*day, 0, maxDays*day, config.Cluster,
		"Retention period of scheduled backups and the archived log. Manual backups stay until they are deleted. By default, the backups of 14 days also stay if the schedule has paused. 0: retain a number of backups instead (backup.keep), which also applies if you have set only backup.keep.")
	keep = config.Int("backup.keep", 14, 1, 10_000, config.Node,
		"Number of scheduled full backups to retain. As many manual backups (muster backup write) are retained in addition. This number applies instead of the period in backup.retention if backup.retention is 0, or if you have set backup.keep and never set backup.retention. Otherwise it has no effect, and manual backups never expire.")
)

var clockPattern = regexp.MustCompile(`^([01][0-9]|2[0-3]):[0-5][0-9]$`)

func checkClock(text string) error {
	if text != "" && !clockPattern.MatchString(text) {
		return errors.New("must be a time of the day, such as 02:30")
	}
	return nil
}

// Retention returns the period that must stay restorable in a node's repository. count is backup.keep if the period
// derives from it, and otherwise 0.
func Retention(r fsm.Reader, node uint32) (period time.Duration, count int) {
	isSet := func(name string) bool {
		_, source, _ := config.Effective(r, name, node)
		return source != "default"
	}
	if period = retention.Get(r, node); period > 0 && (isSet(retention.Name()) || !isSet(keep.Name())) {
		return period, 0
	}
	n := keep.Get(r, node)
	return time.Duration(min((n-1)*FullDays.Get(r, node), maxDays)) * day, int(n)
}

// MinBackups returns how many scheduled backups stay although they precede the default retention period, so that a
// pause of the schedule does not expire all but one. A period that an administrator has set applies exactly.
func MinBackups(r fsm.Reader, node uint32) int {
	period, count := Retention(r, node)
	if _, source, _ := config.Effective(r, retention.Name(), 0); source != "default" || count > 0 {
		return 0
	}
	return int(period/day) / int(FullDays.Get(r, 0))
}

// Scheduled returns the nodes that have a backup schedule, by ID. A witness has none.
func Scheduled(r fsm.Reader) (nodes []cluster.Node) {
	for _, n := range cluster.Nodes(r) {
		if !n.Witness && Daily.Get(r, n.ID) != "" {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// RestoreWindow returns how far back scheduled backups reach: the longest retention period, plus the interval by which
// the oldest full backup can precede it. Without a schedule, the cluster-wide period stands for manual backups and the packaged timer.
func RestoreWindow(r fsm.Reader) (window time.Duration) {
	nodes := Scheduled(r)
	if len(nodes) == 0 {
		nodes = []cluster.Node{{}}
	}
	for _, n := range nodes {
		period, _ := Retention(r, n.ID)
		window = max(window, period+time.Duration(FullDays.Get(r, n.ID))*day)
	}
	return window
}
