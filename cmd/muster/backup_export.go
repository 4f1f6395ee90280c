package main

import (
	"fmt"
	"io"
	"os"

	"muster/cmd/internal/node"
	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/replication/backup"
	"muster/replication/pki"
)

type backupExportCmd struct {
	Backup string `arg:"" help:"Stored backup file. For a directory, S3 URL or SFTP URL, the latest full backup there is used; append /NAME to choose another."`
	Output string `arg:"" help:"File to create, or - for standard output."`
	backupAccess
	AllowMissingFiles bool `help:"Export even if uploaded files of the backup are missing or damaged."`
	Quiet             bool `short:"q" help:"Do not show progress."`
}

// Run writes the stored backup as a single file.
func (c *backupExportCmd) Run(a *app) error {
	if backupstore.IsURL(c.Output) {
		return fault.New(fault.BadRequest, "backup.export", "", "the output must be a local file, or - for standard output")
	}
	if err := checkBackupOutput(a, c.Output); err != nil {
		return err
	}
	source := backupSource{File: c.Backup, backupAccess: c.backupAccess}
	return source.read(a, func(in backup.Input, passphrase pki.Secret) error {
		in.AllowMissing = c.AllowMissingFiles
		export := func(w io.Writer) error {
			return backup.Export(a.ctx, w, in, passphrase, node.BackupMachines(), a.progress(c.Quiet))
		}
		if c.Output == pipe {
			return export(a.out)
		}
		if err := backupfile.Write(c.Output, export); err != nil {
			return err
		}
		info, err := os.Stat(c.Output)
		if err == nil {
			fmt.Fprintf(a.out, "%s: %s, exported from %s\n", c.Output, humanBytes(info.Size()), in.Path)
		}
		return err
	})
}
