package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"muster/edges/http/bulkimport"
	"muster/internal/fault"
	"muster/internal/migrate"
	"muster/internal/security/scram"
)

type userImportCmd struct {
	File       string `arg:"" help:"CSV or Excel file (- for standard input) with the columns user, password, and optionally name and e-mail; or another server's export as a file, directory or ZIP archive."`
	Format     string `default:"auto" enum:"auto,table,xep0227,ejabberd,prosody,openfire" help:"Input format: auto (detect), table (CSV or Excel), xep0227, ejabberd (file of ejabberdctl dump), prosody (data directory) or openfire (user export)."`
	Directory  bool   `xor:"mode" help:"Create users who authenticate against LDAP. The CSV or Excel file needs no passwords."`
	Names      bool   `xor:"mode" help:"Only update the display names and email addresses of existing users. No passwords are needed."`
	Recreate   bool   `help:"Re-create accounts and rooms that an earlier import created and that were since renamed, deleted or moved to a peer cluster."`
	Iterations int    `default:"4096" help:"SCRAM iteration count for the stored passwords; at least 4096."`
	tableFlags
}

// Run creates the users of the table. Those that exist already are counted and
// left alone, so that an import that broke off can simply be run again.
func (c *userImportCmd) Run(a *app) error {
	if c.Format != "table" {
		source, err := migrate.Open(c.File, migrate.Format(c.Format))
		if err == nil {
			defer source.Close()
			if c.Directory {
				return &outcome{usageStatus, "--directory requires a CSV or Excel file, not another server's export"}
			}
			return c.migrate(a, source)
		}
		if info, statErr := os.Stat(c.File); c.Format != "auto" || statErr == nil && (info.IsDir() || strings.EqualFold(filepath.Ext(c.File), ".xml")) {
			return err
		}
	}
	if c.Iterations < scram.MinIterations {
		return fault.New(fault.NotAcceptable, "user.import", "", fmt.Sprintf("--iterations must be at least %d", scram.MinIterations))
	}
	im := &importer{app: a, tableFlags: c.tableFlags, file: c.File, what: "users", done: "created", same: "existed already"}
	switch {
	case c.Names:
		im.done, im.same = "changed", "unchanged"
		return im.run(bulkimport.Names, bulkimport.Options{})
	case c.Directory:
		return im.run(bulkimport.LDAPUsers, bulkimport.Options{})
	}
	policy, err := a.passwordPolicy()
	if err != nil {
		return err
	}
	return im.run(bulkimport.Users, bulkimport.Options{Policy: policy, Iterations: c.Iterations, Workers: runtime.GOMAXPROCS(0)})
}
