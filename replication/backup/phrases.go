package backup

import "muster/internal/phrase"

// Status messages and errors. The console translates them by key.
var (
	textBackupDamaged    = phrase.New("backup.damaged", "the backup is damaged or truncated (the passphrase is correct); copy it again, or use another backup")
	textBackupLocked     = phrase.New("backup.locked", "the passphrase is wrong, or the backup is damaged or truncated")
	textBackupUnreadable = phrase.New("backup.unreadable", "this file is not a backup that this release can read")
)
