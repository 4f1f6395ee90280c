package state

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/feature/records/state/compliancepb"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/log"
)

// GuardSince is the cluster version that introduces grace periods, the adoption of holds and retained attachments.
const GuardSince log.ClusterVersion = 6

// MaxPeriod is the longest retention period.
const MaxPeriod = 100 * 365 * 24 * time.Hour

// DefaultGrace is the default of Grace.
const DefaultGrace = 24 * time.Hour

// Settings that delete data. Read them through a Guard, which applies the grace period.
var (
	MaxAge = config.Duration("archive.max_age", 0, 0, MaxPeriod, config.Cluster,
		"Message retention period, such as 365d. Older messages are deleted from all archives and offline storage, and so are older uploaded files unless files.expiry is set. 0: retain forever.")
	MaxBytes = config.Int("archive.max_bytes", 0, 0, math.MaxInt64, config.Cluster,
		"Maximum size of the message archive on each node, in bytes, not counting the compliance record. The oldest delivered messages are deleted first. 0: no limit.").Size(config.Bytes)
	FileExpiry = config.Duration("files.expiry", fileYear, time.Hour, MaxPeriod, config.Cluster,
		"Retention period for uploaded files, counted from the upload. A file that a compliance record refers to is retained longer, but only for compliance exports. 0: as long as messages (archive.max_age).").DefaultsToZero(log.LastingFiles)
)

// Grace delays the deletions that a changed limit causes.
var Grace = config.Duration("retention.grace", DefaultGrace, 0, 90*24*time.Hour, config.Cluster,
	"Grace period before a changed retention setting or rule deletes existing data. You can cancel the deletion during this period. The grace period also applies after a restore from backup and after the cluster's shared clock jumps forward (see muster time status). 0: delete immediately.")

// NoRule is the value of a retention rule that does not exist.
const NoRule = -1

// Limit is a retention setting or rule. Its values are nanoseconds, or bytes for MaxBytes; 0 means unlimited.
// For FileExpiry, 0 leaves the decision to MaxAge. Data is deleted only if both values allow it.
type Limit struct {
	Name    string    // of the setting, or a RuleName
	Title   string    // of a rule
	Wanted  int64     // as configured
	Applied int64     // as last released for deletion
	Since   time.Time // start of the grace period; zero: none runs
	Stored  bool      // the table has this state
}

// RuleName returns the name of a rule's Limit.
func RuleName(scope, name string) string { return scope + " " + name }

// Rule returns the rule that a limit has with a value; false if the limit is a setting.
func (l Limit) Rule(value int64) (Rule, bool) {
	scope, name, ok := strings.Cut(l.Name, " ")
	return Rule{scope, name, l.Title, time.Duration(value)}, ok
}

// InForce returns the value by which a setting deletes.
func (l Limit) InForce() int64 { return lenient(l.Wanted, l.Applied) }

func lenient(a, b int64) int64 {
	if a == 0 || b == 0 {
		return 0
	}
	return max(a, b)
}

// ParseLimit reads the stored form of a limit's setting. nil is the default.
func ParseLimit(name string, value *string) int64 {
	switch {
	case value == nil:
		return 0
	case name == MaxBytes.Name():
		n, _ := strconv.ParseInt(*value, 10, 64) // it was validated
		return n
	}
	d, _ := time.ParseDuration(*value) // likewise
	return int64(d)
}

// LimitSettings returns the names of the settings that are limits, the default period of records first.
func LimitSettings() []string {
	return []string{Retention.Name(), MaxAge.Name(), MaxBytes.Name(), FileExpiry.Name()}
}

// HasGuard reports whether the cluster has version GuardSince.
func HasGuard(control fsm.Reader) bool {
	return cluster.AtLeast(control, GuardSince)
}

// Limits returns the settings and then the rules, including removed rules that still apply.
func Limits(control fsm.Reader, now time.Time) (all []Limit) {
	now = DeletionTime(control, now)
	for _, name := range LimitSettings() {
		all = append(all, SettingLimit(control, name, now))
	}
	tracked := LimitTable.Has(control, Retention.Name())
	for _, r := range Rules(control) {
		l := Limit{Name: RuleName(r.Scope, r.Name), Title: r.Title, Wanted: int64(r.Period), Applied: NoRule}
		if !l.load(control) && !tracked && !JustRestored(control, now) {
			l.Applied = l.Wanted
		}
		all = append(all, l)
	}
	for name := range LimitTable.Keys(control) {
		l := Limit{Name: name, Wanted: NoRule}
		isLimit := !strings.HasPrefix(l.Name, servedPrefix) && !strings.HasPrefix(l.Name, releasePrefix)
		if isLimit && !slices.ContainsFunc(all, func(other Limit) bool { return other.Name == l.Name }) {
			l.load(control)
			all = append(all, l)
		}
	}
	return all
}

// SettingLimit returns the limit of one setting. Without a row, as before version GuardSince, the settings history tells what applies.
func SettingLimit(control fsm.Reader, name string, now time.Time) Limit {
	value, _, _ := config.Effective(control, name, 0)
	l := Limit{Name: name, Wanted: ParseLimit(name, &value)}
	if l.load(control) {
		return l
	}
	now = DeletionTime(control, now)
	if JustRestored(control, now) && name != MaxBytes.Name() {
		l.Applied = l.unlimited()
		return l
	}
	l.Applied = l.Wanted
	for _, c := range config.History(control) {
		if c.Name != name || !now.Before(c.Time.Add(Grace.Get(control, 0))) {
			continue
		}
		if l.Applied = lenient(l.Applied, ParseLimit(name, c.Before)); l.Since.IsZero() && l.Applied != l.Wanted {
			l.Since = c.Time
		}
	}
	return l
}

// load reads the limit's row, if there is one. A restore makes every period unlimited, because the backup may be older than
// an extension or a legal hold: the periods return like any other change, after the grace period.
func (l *Limit) load(control fsm.Reader) bool {
	row, ok := LimitTable.Get(control, l.Name)
	if !ok {
		return false
	}
	if l.Applied = row.Applied; l.Title == "" {
		l.Title = row.Title
	}
	restored := row.Restored != restoredAt(control)
	if restored && l.Name != MaxBytes.Name() {
		l.Applied = l.unlimited()
	}
	if l.Stored = !restored && row.Wanted == l.Wanted; l.Stored {
		l.Since = timeOf(row.Since)
	}
	return true
}

// unlimited returns the Applied value that keeps the Wanted one from deleting anything.
func (l *Limit) unlimited() int64 {
	if l.Name == FileExpiry.Name() && l.Wanted != 0 {
		return int64(MaxPeriod)
	}
	return 0
}

// restoredAt returns the Unix time of the latest restore; 0 if there was none.
func restoredAt(control fsm.Reader) int64 {
	if info := restore.Get(control); len(info.Sources) > 0 {
		return info.Restored.Unix()
	}
	return 0
}

// JustRestored reports whether the grace period after a restore from backup is running.
func JustRestored(control fsm.Reader, now time.Time) bool {
	return now.Before(time.Unix(restoredAt(control), 0).Add(Grace.Get(control, 0)))
}

// LimitsEntry stores limits.
func LimitsEntry(all ...Limit) *log.Entry {
	body := &compliancepb.Limits{}
	for _, l := range all {
		row := &compliancepb.Limit{Name: fsm.Text(l.Name), Title: fsm.Text(l.Title), Wanted: l.Wanted, Applied: l.Applied}
		if !l.Since.IsZero() {
			row.Since = l.Since.UnixNano()
		}
		body.Limits = append(body.Limits, row)
	}
	return log.New(log.ComplianceLimits, body)
}

func storeLimits(tx *fsm.Tx, body *compliancepb.Limits) error {
	for _, row := range body.Limits {
		row.Restored = restoredAt(tx)
		switch rule, isRule := (Limit{Name: row.Name}).Rule(NoRule); {
		case row.Name == "":
		case isRule && row.Wanted == NoRule && row.Applied == NoRule:
			LimitTable.Delete(tx, row.Name)
			dropMembers(tx, rule.Scope, rule.Name)
		default:
			LimitTable.Put(tx, row.Name, row)
		}
	}
	return nil
}
