package backup

import "muster/internal/phrase"

// Status messages and errors. The console translates them by key.
var (
	textBackupDamaged    = phrase.New("backup.damaged", "the backup is damaged or truncated (the passphrase is correct); copy it again, or use another backup")
	textBackupLocked     = phrase.New("backup.locked", "the passphrase is wrong, or the backup is damaged or truncated")
	textBackupUnreadable = phrase.New("backup.unreadable", "this file is not a backup that this release can read; check the file, or use the release that wrote it")

	textBackupNeedsPool       = phrase.New("backup.needs-pool", "this backup cannot be read without the muster-files directory next to it; name its location, or create a single file with muster backup export")
	textBackupOtherPassphrase = phrase.New("backup.other-passphrase", "the stored passphrase does not open this backup, so it cannot be downloaded as a single file; use muster backup export with its own passphrase")
	textSSTablesLost          = phrase.New("backup.sstables-lost", "%d of the backup's SSTables (database files) are missing or damaged, such as %s. Copy that directory next to the backup, or use another backup. The next backup replaces those that the node still has")

	textOlderPassphrase = phrase.New("backup.older-passphrase", "%s was written with an older passphrase than this one, which opens %s; use the passphrase that was stored at the time")
	textNewerPassphrase = phrase.New("backup.newer-passphrase", "%s was written after the passphrase was changed; this older passphrase opens %s. Use the newer passphrase, or name that file and pass --until")

	textPostponed    = phrase.New("backup.postponed", "files that have changed in the repository are still being read")
	textUnverifiable = phrase.New("backup.unverifiable", "the stored passphrase does not open this backup; run muster backup write")

	textChainLost      = phrase.New("backup.chain.lost", "%s is missing or damaged")
	textChainAfterBase = phrase.New("backup.chain.after-base", "%s, directly after the full backup of %s")
	textChainBroken    = phrase.New("backup.chain.broken", "%s; the last restorable moment is %s")
	textChainBaseOnly  = phrase.New("backup.chain.base-only", "%s; only the full backup is restorable: name its .mbk file, without --until")

	textGapCompacted = phrase.New("backup.gap.compacted", "Raft log records were compacted or damaged before they were archived")
	textGapDiverged  = phrase.New("backup.gap.diverged", "the Raft logs differ from the archived ones, as after a VM snapshot rollback or a quorum recovery")
	textGapDeleted   = phrase.New("backup.gap.deleted", "archived log segments were deleted")
	textGapCursor    = phrase.New("backup.gap.cursor", "the file in muster-log/heads that records the progress of log archiving was deleted or damaged")
)
