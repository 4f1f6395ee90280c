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
	backupStartCheck = operation.Declare[backupInput, operation.None]("backup.start-check", operation.Administrator,
		"Start verifying a stored backup.", operation.Custom)
	backupUpload = operation.Declare[backupInput, operation.None]("backup.upload", operation.Administrator,
		"Verify an uploaded backup without storing it.", operation.Custom)
	backupSend = operation.Declare[backupInput, operation.None]("backup.send", operation.Administrator,
		"Download a backup stored on this node.", operation.Custom, operation.Sensitive)
)

type backupInput struct {
	node, name, passphrase string
	from                   io.Reader
	to                     adminapi.Download
}

// AuditSubject implements operation.Described.
func (in *backupInput) AuditSubject() string { return in.name }

func backupOperations(b Backups) []operation.Operation {
	handle := func(d operation.Declaration[backupInput, operation.None], run func(context.Context, *backupInput) error) operation.Operation {
		return d.Handle(func(ctx context.Context, in *backupInput) (*operation.None, error) {
			return &operation.None{}, run(ctx, in)
		})
	}
	check := handle(backupStartCheck, func(ctx context.Context, in *backupInput) error {
		return b.Check(ctx, in.node, in.name, in.passphrase)
	})
	upload := handle(backupUpload, func(ctx context.Context, in *backupInput) error {
		_, err := b.CheckHanded(ctx, in.name, in.from, in.passphrase)
		return err
	})
	send := handle(backupSend, func(ctx context.Context, in *backupInput) error {
		f, size, err := b.Kept(ctx, in.name)
		if err != nil {
			return err
		}
		defer f.Close()
		if size >= 0 {
			in.to.SetSize(size)
		}
		_, err = io.Copy(in.to, f)
		return fault.Wrap(err, fault.Unavailable, backupSend.Name, in.name)
	})
	return []operation.Operation{check, upload, send}
}
