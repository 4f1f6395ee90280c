package node

import (
	"context"
	"io"

	"muster/fsm/config"
	"muster/internal/storage/backupstore"
	"muster/replication/backup"
	"muster/replication/pki"
)

var deduplicateBackups = config.Bool("backup.deduplicate", false, config.Cluster,
	"Whether stored full backups share unchanged database files (SSTables), so that each uploads only what changed. "+
		"A stored .mbk file then needs the muster-files directory next to it; muster backup export creates a single file.")

// SingleFile implements backups.Host.
func (archivist) SingleFile(ctx context.Context, name string, r io.Reader, size int64, from backupstore.Store, passphrase string) (io.ReadCloser, int64, error) {
	return backup.SingleFile(ctx, backup.Input{Path: name, Stream: r, Store: from}, size, pki.Secret(passphrase), BackupMachines())
}
