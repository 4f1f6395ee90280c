package main

import (
	"cmp"
	"fmt"

	"muster/internal/fault"
)

const (
	daysPerYear    = 365
	baseDisk       = 10 << 30 // bytes of the control state, both Raft logs and disk.reserve
	diskCopies     = 2        // a node that resynchronizes keeps its old state until the snapshot has arrived
	sharedCopies   = 2        // of the data in deduplicated backups, because the monthly erasure rewrites it
	sharedRewrites = 6        // a deduplicated backup adds up to this many times the new data (docs/bench.md)
	maxSizeDays    = 100 * daysPerYear
	maxSizeKeep    = 10_000  // the maximum of backup.keep
	maxSizeResult  = 1 << 62 // bytes; keeps extreme inputs from overflowing
)

// storageFlags are the flags of muster size that determine disk space.
type storageFlags struct {
	Years          int  `default:"5" help:"Planning period in years, for data with unlimited retention."`
	RetentionDays  int  `help:"Message retention period in days (archive.max_age). 0: unlimited."`
	Compliance     bool `help:"Include the compliance record (compliance.enabled)."`
	ComplianceDays int  `help:"Retention period of the compliance record in days (compliance.retention); implies --compliance. 0: unlimited."`
	BackupKeep     int  `default:"14" help:"Number of full backups to retain (backup.keep). 0: no backups."`
	BackupFullDays int  `default:"1" help:"Days between full backups (backup.full_days)."`
}

// storageSize is the disk space once retention limits the data, or at the end of the planning period.
type storageSize struct {
	ArchiveBytes    int64 `json:"archive_bytes_per_node"`
	ComplianceBytes int64 `json:"compliance_bytes_per_node"`
	VolumeBytes     int64 `json:"volume_bytes_per_node"` // both, with headroom
	BackupBytes     int64 `json:"backup_bytes"`          // per destination

	DeduplicatedBackupBytes int64 `json:"deduplicated_backup_bytes"` // the same with backup.deduplicate
}

func (f storageFlags) check() error {
	for _, flag := range []struct {
		name             string
		value, low, high int
	}{
		{"years", f.Years, 1, maxSizeDays / daysPerYear}, {"retention-days", f.RetentionDays, 0, maxSizeDays}, {"compliance-days", f.ComplianceDays, 0, maxSizeDays},
		{"backup-keep", f.BackupKeep, 0, maxSizeKeep}, {"backup-full-days", f.BackupFullDays, 1, daysPerYear},
	} {
		if flag.value < flag.low || flag.value > flag.high {
			return fault.New(fault.BadRequest, "size", flag.name, fmt.Sprintf("--%s must be %d to %d", flag.name, flag.low, flag.high))
		}
	}
	return nil
}

// storage computes the disk space from the message archive's growth in bytes per year.
func (f storageFlags) storage(perYear int64) storageSize {
	perDay := float64(perYear) / daysPerYear
	retained := func(days int) float64 { return perDay * float64(cmp.Or(days, f.Years*daysPerYear)) }
	archive, record, logPerDay := retained(f.RetentionDays), 0.0, perDay
	if f.Compliance || f.ComplianceDays > 0 { // a record is about as large as the archived message
		record, logPerDay = retained(f.ComplianceDays), 2*perDay
	}

	var backups, deduplicated float64
	if keep := float64(f.BackupKeep); keep > 0 { // the oldest is deleted after the next one is written
		logs := keep * float64(f.BackupFullDays) * logPerDay
		backups = (keep+1)*(archive+record) + logs
		deduplicated = min(backups, sharedCopies*(archive+record)+(1+sharedRewrites)*logs)
	}

	bytes := func(v float64) int64 { return int64(min(v, maxSizeResult)) }
	return storageSize{bytes(archive), bytes(record), bytes(baseDisk + diskCopies*(archive+record)), bytes(backups), bytes(deduplicated)}
}

// period describes the time that a size applies to.
func (f storageFlags) period(retentionDays int) string {
	if retentionDays > 0 {
		return fmt.Sprintf("with %d-day retention", retentionDays)
	}
	return fmt.Sprintf("after year %d, and growing", f.Years)
}
