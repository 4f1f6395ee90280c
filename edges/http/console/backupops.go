package console

import (
	"context"
	"io"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

// Operations on backup files that only the console offers. The backup feature audits a check when it ends.
var (
	backupStartCheck = operation.Refer[backupInput, operation.None]("backup.start-check")
	backupUpload     = operation.Refer[backupInput, operation.None]("backup.upload")
	backupSend       = operation.Refer[backupInput, operation.None]("backup.send")
)

type backupInput struct {
	node, name, passphrase string
	from                   io.Reader
	to                     adminapi.Download
}

// AuditSubject implements operation.Described.
func (in *backupInput) AuditSubject() string { return in.name }

func backupOperations(b Backups) []operation.Operation {
	declare := func(name, help string, run func(context.Context, *backupInput) error) operation.Operation {
		return operation.New(name, operation.Administrator, help, func(ctx context.Context, in *backupInput) (*operation.None, error) {
			return &operation.None{}, run(ctx, in)
		}, operation.Custom)
	}
	check := declare(backupStartCheck.Name, "Start verifying a stored backup.", func(ctx context.Context, in *backupInput) error {
		return b.Check(ctx, in.node, in.name, in.passphrase)
	})
	upload := declare(backupUpload.Name, "Verify an uploaded backup without storing it.", func(ctx context.Context, in *backupInput) error {
		_, err := b.CheckHanded(ctx, in.name, in.from, in.passphrase)
		return err
	})
	send := declare(backupSend.Name, "Download a backup stored on this node.", func(ctx context.Context, in *backupInput) error {
		f, size, err := b.Kept(ctx, in.name)
		if err != nil {
			return err
		}
		defer f.Close()
		in.to.SetSize(size)
		_, err = io.Copy(in.to, f)
		return fault.Wrap(err, fault.Unavailable, backupSend.Name, in.name)
	})
	send.Sensitive = true
	return []operation.Operation{check, upload, send}
}
