package main

import (
	"github.com/alecthomas/kong"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/sheet"
)

type rosterCmd struct {
	Import rosterImportCmd `cmd:"" help:"Import mutual roster subscriptions from a CSV or Excel file."`

	kong.Plugins // commands of declared operations
}

type rosterImportCmd struct {
	File string `arg:"" help:"CSV or Excel file with the columns user and contact; - for standard input. Each pair is subscribed in both directions."`
	tableFlags
}

// Run creates the contacts of the table.
func (c *rosterImportCmd) Run(a *app) error {
	im := &importer[adminapi.Pair]{app: a, tableFlags: c.tableFlags, file: c.File, what: "contacts", done: "made", same: "existed already", path: "/contacts",
		columns: []sheet.Column{sheet.User, sheet.Contact, sheet.Subscription}}
	complete := im.completer()
	im.parse = func(values map[string]string) (p adminapi.Pair, err error) {
		if s := values[sheet.Subscription.Name]; s != "" && s != "both" {
			return p, fault.New(fault.BadRequest, "roster.import", s, "the subscription is "+s+", but must be both")
		}
		if p.User, err = complete(values[sheet.User.Name]); err == nil {
			p.Contact, err = complete(values[sheet.Contact.Name])
		}
		return p, err
	}
	return im.run()
}
