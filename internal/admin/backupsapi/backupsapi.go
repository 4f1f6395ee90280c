// Package backupsapi declares the operations on stored backups, with their inputs and results.
// Package feature/operations/backups implements them.
package backupsapi

import "muster/internal/operation"

// The operations.
var (
	OpWrite = operation.Declare[Written, Done]("backup.write", operation.Administrator,
		"Start writing a backup to this node's backup directory or to backup.destination.", operation.Changes)
	OpConfirmRestore = operation.Declare[operation.None, Done]("backup.confirm-restore", operation.Administrator,
		"Confirm that this restored cluster replaces the original, which must be stopped. The cluster then federates, sends notifications, writes backups, and changes data in S3, SFTP, PostgreSQL and CUCM.", operation.Changes)
)

// Written says which passphrase a backup gets.
type Written struct {
	Passphrase string `json:"passphrase" label:"Passphrase" secret:"" help:"Backup passphrase (default: the stored one)."`
}

// Done says what was done.
type Done struct {
	operation.Sentence
}
