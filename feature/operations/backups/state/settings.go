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

// The schedule of full backups.
var (
	Daily = config.String("backup.daily", "", checkClock, config.Node,
		"Time of the scheduled full backup as HH:MM, in the node's time zone. Set the encryption passphrase first with muster secret set backup-passphrase. Empty: no scheduled backups and no log archiving.")
	FullDays = config.Int("backup.full_days", 1, 1, 365, config.Cluster,
		"Number of days between scheduled full backups. Changes between full backups are saved by log archiving (backup.log_interval).")
)

var (
	retention = config.Duration("backup.retention", 14*day, 0, maxDays*day, config.Cluster,
		"Retention period of scheduled backups and the archived log. Manual backups stay until they are deleted. 0: retain a number of backups instead (backup.keep), which also applies if you have set only backup.keep.").OnUpgrade(0).
		Recommend(config.Advice{
			Benefit: "The last 14 days stay restorable, however many backups are written.",
			Consequence: "Older scheduled backups are deleted. Manual backups no longer expire, so a script that writes " +
				"them must also delete them.",
			Suits: hasDefaultCount,
		})
	keep = config.Int("backup.keep", 14, 1, 10_000, config.Node,
		"Number of scheduled full backups to retain. As many manual backups (muster backup write) are retained in addition. This number applies instead of the period in backup.retention if backup.retention is 0, or if you have set backup.keep and never set backup.retention. Otherwise it has no effect, and manual backups never expire.")
)

// hasDefaultCount reports whether every node retains the default number of daily backups. On any other cluster, the
// default period could delete backups that the administrator has chosen to retain.
func hasDefaultCount(r fsm.Reader) bool {
	for _, n := range cluster.Nodes(r) {
		if _, source, _ := config.Effective(r, keep.Name(), n.ID); source != "default" {
			return false
		}
	}
	return FullDays.Get(r, 0) == 1
}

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
