package backups

import "muster/internal/phrase"

// Status messages and errors. The console translates them by key.
var (
	textBackupNoPassphrase = phrase.New("backup.no-passphrase", "no passphrase is stored; set one with muster secret set backup-passphrase")
	textBackupVerifying    = phrase.New("backup.verifying", "this node is already verifying a backup; retry when it has finished")
	textBackupWriting      = phrase.New("backup.writing", "this node is already writing a backup; retry when it has finished")
	textBackupUnlisted     = phrase.New("backup.unlisted", "cannot list %s: %s")
	textUninspected        = phrase.New("backup.uninspected", "this node has not finished comparing the repository with what a restore needs; check muster job list")
	textNoVerdict          = phrase.New("backup.no-verdict", "this node cannot tell whether the latest backup restores: %s")
	textLogSlow            = phrase.New("backup.log-slow", "the transfer is slow or stalled")
	textNoFullBackup       = phrase.New("backup.no-full-backup", "no usable scheduled full backup is complete yet")
	textLastMoment         = phrase.New("backup.last-moment", "the last restorable moment is %s")
	textNodesDown          = phrase.New("backup.nodes-down", "every node that has backup.daily set is down; start one, or set backup.daily for the cluster")
	textNodeRemoved        = phrase.New("backup.node-removed", "backup.daily was set only for a node that is no longer in the cluster; set it again, or end scheduled backups with muster secret delete backup-passphrase")
	textRetentionShort     = phrase.New("backup.retention-short", "backup.retention is less than an hour (m means minutes, mo months)")
	textBackupInUse        = phrase.New("backup.in-use", "a node is writing or deleting backups in this repository; retry when it has finished")
)
