package main

import (
	"github.com/alecthomas/kong"

	"muster/edges/http/bulkimport"
)

type roomCmd struct {
	Import roomImportCmd `cmd:"" help:"Import MUC rooms with their owners and members from a CSV or Excel file."`

	kong.Plugins // commands of declared operations
}

type roomImportCmd struct {
	File string `arg:"" help:"CSV or Excel file; - for standard input. Columns: room, owner, and optionally name, description, members, members only, moderated, hidden. A member can be a user group, as in group:Ward 1; such a room needs no owner. A room may span several rows."`
	tableFlags
}

// Run creates the rooms of the table. A room that exists keeps its settings, and gets the people that it lacks.
func (c *roomImportCmd) Run(a *app) error {
	im := &importer{app: a, tableFlags: c.tableFlags, file: c.File, what: "rows", done: "imported", same: "existed already"}
	return im.run(bulkimport.Rooms, bulkimport.Options{})
}
