package operate

import (
	"context"
	"io"

	"muster/edges/http/adminapi"
	"muster/internal/operation"
)

func (o *Operator) createBackup(ctx context.Context, in *adminapi.CreateBackup) (operation.None, error) {
	return operation.None{}, o.Backup(ctx, in.To, in.Body, in.To.SetSize)
}

// Backup writes a backup. begin receives its size in bytes before the first write.
func (o *Operator) Backup(ctx context.Context, w io.Writer, req adminapi.BackupRequest, begin func(size int64)) error {
	return o.p.Backup(ctx, w, req, begin)
}
