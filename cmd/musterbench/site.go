package main

import (
	"context"
	"errors"
	"os"

	"muster/cmd/musterbench/site"
)

type siteCommand struct{ site.Options }

// Run is called by the command line parser.
func (c *siteCommand) Run(ctx context.Context) error {
	report, err := site.Run(ctx, c.Options, os.Stderr)
	return errors.Join(err, report.Write(os.Stdout))
}
