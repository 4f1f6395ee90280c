package main

import (
	"fmt"
	"os"

	"github.com/alecthomas/kong"

	"muster/edges/http/bulkimport"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/migrate"
)

type rosterCmd struct {
	Import rosterImportCmd `cmd:"" help:"Import contacts from a CSV or Excel file, such as a Cisco IM and Presence contact list export."`
	Export rosterExportCmd `cmd:"" help:"Export all rosters as a CSV file in the contact list format of Cisco IM and Presence."`

	kong.Plugins // commands of declared operations
}

type rosterImportCmd struct {
	File string `arg:"" help:"CSV or Excel file; - for standard input. With the columns user and contact, each pair is subscribed in both directions. With Cisco's columns (User ID, User Domain, Contact ID, Contact Domain, Nickname, Group Name), the user is subscribed to the contact."`
	tableFlags
}

// Run creates the contacts of the table.
func (c *rosterImportCmd) Run(a *app) error {
	im := &importer{app: a, tableFlags: c.tableFlags, file: c.File, what: "contacts", done: "created", same: "existed already"}
	return im.run(bulkimport.Rosters, bulkimport.Options{})
}

type rosterExportCmd struct {
	File   string `arg:"" help:"New output file; - for standard output."`
	Prefix string `help:"Only users whose JID has this prefix."`
}

// Run writes the contact lists.
func (c *rosterExportCmd) Run(a *app) error {
	rows, err := migrate.ContactLists(a.ctx, a.operate, c.Prefix)
	if err != nil {
		return err
	}
	if c.File == "-" {
		return rows.WriteCSV(a.out)
	}
	f, err := os.OpenFile(c.File, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		defer f.Close()
		err = rows.WriteCSV(f)
	}
	if err != nil {
		return &fault.Error{Code: fault.BadRequest, Op: "roster.export", Subject: c.File, Text: "cannot write " + c.File + ": choose a new file in an existing directory", Err: err}
	}
	fmt.Fprintf(a.out, "%s written to %s\n", plural.Count(len(rows.Rows), "row", "rows"), c.File)
	return nil
}
