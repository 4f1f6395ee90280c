package backups

import (
	"muster/internal/phrase"
	"muster/monitor/health"
)

// The alarms of this package.
var (
	alarmFailed = health.DeclareAlarm(health.Condition{Name: "backup-failed", Scope: health.Node, Severity: health.Warning, Checklist: "backups",
		Title: "Backup failed", Page: "backups", System: "backup", Action: "backup.test",
		Effect: "Writing a backup to the backup directory or remote destination failed, or deleting old backups there failed. A failed scheduled backup is retried after 2 minutes, then at growing intervals of up to an hour.",
		Remedy: "Test the backup location and fix the cause. Then run `muster backup write` on the affected node."})
	alarmIncomplete = health.DeclareAlarm(health.Condition{Name: "backup-incomplete", Scope: health.Node, Severity: health.Warning, Checklist: "backups",
		Title: "The backup lacks uploaded files", Page: "backups", System: "backup",
		Effect: "Some uploaded files are missing from the latest backup because no node could supply them. The rest of the backup can be restored.",
		Remedy: "Start the nodes that are down, or delete files that are lost, and back up again."})
	alarmFilesBehind = health.DeclareAlarm(health.Condition{Name: "backup-files-behind", Scope: health.Node, Severity: health.Warning, Checklist: "backups",
		Title: "The backup of uploaded files is behind", Page: "backups", System: "backup", Action: "backup.test",
		Effect: "An uploaded file has waited for more than an hour for its copy to the backup location. Messages and settings are still archived.",
		Remedy: "Compare the bandwidth to the backup location with the volume of uploads, and test the location."})
	alarmLogBehind = health.DeclareAlarm(health.Condition{Name: "backup-log-behind", Scope: health.Node, Severity: health.Warning, Checklist: "backups",
		Title: "Continuous backup (log archiving) is behind", Page: "backups", System: "backup", Action: "backup.test",
		Effect: "Continuous backup (log archiving) is behind by more than twice `backup.log_interval`, or this node cannot read the archived log. Service continues, but recent changes may not be restorable from backup.",
		Remedy: "Test the backup location from the affected node. Archiving resumes automatically."})
	alarmLogGap = health.DeclareAlarm(health.Condition{Name: "backup-log-gap", Scope: health.Node, Severity: health.Warning, Checklist: "backups",
		Title: "Point-in-time restore is unavailable for a period", Page: "backups", System: "backup",
		Effect: "Continuous backup (log archiving) missed some changes, so point-in-time restore is not possible for that period. A new full backup starts automatically. The alarm clears after 24 hours, provided that the new backup is complete.",
		Remedy: "Run `muster backup list` to see which periods can be restored."})
	alarmDamaged = health.DeclareAlarm(health.Condition{Name: "backup-damaged", Scope: health.Node, Severity: health.Warning, Checklist: "backups",
		Title: "A stored backup is damaged", Page: "backups", System: "backup",
		Effect: "The inspection of the repository, a scheduled verification or `muster backup check` found a missing or damaged full backup, SSTable, log segment or uploaded file. If the latest backup or its archived log is affected, a new full backup starts automatically.",
		Remedy: "Check the backup storage. Replace the damaged file from a copy, or run `muster backup delete` once a later full backup is complete."})
	alarmLost = health.DeclareAlarm(health.Condition{Name: "backup-lost", Scope: health.Node, Severity: health.Warning, Checklist: "backups",
		Title: "Stored backups are missing", Page: "backups", System: "backup",
		Effect: "A scheduled backup within the retention period is in the repository's catalog, but its file is missing. Part of that period may not be restorable.",
		Remedy: "Copy the file back, and check lifecycle rules and cleanup scripts. To accept the loss, run `muster backup delete NAME`."})
	alarmMissing = health.DeclareAlarm(health.Condition{Name: "backup-repository-missing", Scope: health.Node, Severity: health.Warning, Checklist: "backups",
		Title: "The backup repository is missing", Page: "backups", System: "backup", Action: "backup.test",
		Effect: "The backup location lacks the repository that the cluster stored there, for example because a mount is missing or the directory was deleted. This node stores no scheduled backups there.",
		Remedy: "Mount the storage; backups resume automatically. If the repository is lost or was replaced on purpose, run `muster backup init` on this node."})
	alarmRepaired = health.DeclareAlarm(health.Condition{Name: "backup-repaired", Scope: health.Node, Severity: health.Warning, Checklist: "backups",
		Title: "Damaged backup files were replaced", Page: "backups", System: "backup",
		Effect: "A full backup found shared files missing or damaged, and stored them again from the running node. The alarm clears after 24 hours.",
		Remedy: "Check the backup storage, its lifecycle rules and cleanup scripts. `backup-damaged` reports any backup that is still affected."})
	alarmUnlocked = health.DeclareAlarm(health.Condition{Name: "backup-unlocked", Scope: health.Node, Severity: health.Warning, Checklist: "backups",
		Title: "Object Lock may not cover the latest backup", Page: "backups", System: "backup",
		Effect: "The S3 bucket has Object Lock, and the server refused to extend the lock of the shared files that the latest backup reuses. The backup restores, but these files may lose their lock before it does.",
		Remedy: "Grant the access key `s3:GetObjectRetention` and `s3:PutObjectRetention`. The next full backup clears the alarm."})
	alarmSpace = health.DeclareAlarm(health.Condition{Name: "backup-space", Scope: health.Node, Severity: health.Warning, Checklist: "backups",
		Title: "The backup volume is almost full", Page: "backups", System: "backup",
		Effect: "The volume of the backup directory has too little space for the next full backup, or for the next three if they are manual ones that never expire.",
		Remedy: "`muster backup list` says why each kind of backup is retained. Delete manual backups with `muster backup delete`, lower `backup.retention` for scheduled ones, or enlarge the volume."})
	alarmStale = health.DeclareAlarm(health.Condition{Name: "backup-stale", Scope: health.Cluster, Severity: health.Warning, Checklist: "backups",
		Title: "Backups are not current", Check: "backup-log", Passed: "The backups in %s are current", Group: health.Data, Page: "backups", System: "backup",
		Effect: "Backups have stopped: the latest restore point is older than the schedule allows, for example because the only node with a schedule is down or was removed, or the enabled `muster-backup.timer` has written no backup for 36 hours.",
		Remedy: "Check `muster job list` and `muster backup list`. Set `backup.daily` for the cluster, so that any node can continue. For the timer, see `journalctl -u muster-backup`."})
	alarmUnconfirmed = health.DeclareAlarm(health.Condition{Name: "restore-unconfirmed", Scope: health.Cluster, Severity: health.Warning, Checklist: "backups",
		Title: "The restore from backup has not been confirmed", Page: "backups", Action: "backup.confirm-restore",
		Effect: "The cluster was restored from a backup. Until you confirm the restore, the cluster sends nothing to federated servers or peer clusters, and no push notifications or email to users. It does not delete S3 objects, copy files to SFTP, write to CUCM or run scheduled backups.",
		Remedy: "If this cluster replaces the original cluster, confirm the restore. Do not confirm a trial restore."})
)

// Their reasons.
var (
	reasonFailed      = phrase.New("alarm.backup-failed", "the backup to %s failed: %s. Diagnose with muster test backup, then run muster backup write")
	reasonNotPruned   = phrase.New("alarm.backup-failed.retention", "old backups in %s cannot be deleted: %s. Fix the cause, then run muster backup expire")
	reasonIncomplete  = phrase.New("alarm.backup-incomplete", "the latest backup lacks uploaded files that no node could supply (%d); start the nodes that are down and back up again")
	reasonLogBehind   = phrase.New("alarm.backup-log-behind", "log archiving to %s has been behind since %s, so later changes may not be restorable: %s. Diagnose with muster test backup")
	reasonFilesBehind = phrase.New("alarm.backup-files-behind", "%s lacks the files that were uploaded since %s, because their copy has not ended. Check the bandwidth, and run muster test backup")
	reasonLogGap      = phrase.New("alarm.backup-log-gap", "the archived log in %s has a gap before %s: %s. It continues from a new full backup; muster backup list shows the restorable ranges")
	reasonDamaged     = phrase.New("alarm.backup-damaged", "verification of %s and its archived log in %s failed: %s. Check the storage and muster backup list")
	reasonLost        = phrase.New("alarm.backup-lost", "%s lacks scheduled backups (%d), such as %s, so a restore to an earlier time may be impossible. Copy them back, or accept each loss with muster backup delete")
	reasonMissing     = phrase.New("alarm.backup-repository-missing", "%s lacks backup repository %s, so this node stores no scheduled backups there. Mount the storage or, if the repository is lost, run muster backup init")
	reasonRepaired    = phrase.New("alarm.backup-repaired", "%s has replaced missing or damaged shared files (%d) in %s. Check the storage, which may lose others")
	reasonUnlocked    = phrase.New("alarm.backup-unlocked", "the Object Lock of the files that %s reuses in %s could not be extended. Grant s3:GetObjectRetention and s3:PutObjectRetention")
	reasonSpace       = phrase.New("alarm.backup-space", "%s has %d MB left for backups, and each takes about %d MB. Delete manual backups with muster backup delete, or lower backup.retention for scheduled ones; muster backup list says what is retained")
	reasonStale       = phrase.New("alarm.backup-stale", "the backups in %s are not current, so recent changes would be lost with the cluster: %s")
	reasonTimer       = phrase.New("alarm.backup-stale.timer", "muster-backup.timer has written no backup to %s since %s, so later changes would be lost with the cluster. See journalctl -u muster-backup")
	reasonUnconfirmed = phrase.New("alarm.restore-unconfirmed", "this cluster was restored from a backup of %s taken at %s; federation, peering, push notifications, email to users, deletions in S3, SFTP file copies, CUCM write-back "+
		"and scheduled backups are suspended. If it replaces the original, run muster backup confirm-restore")
)
