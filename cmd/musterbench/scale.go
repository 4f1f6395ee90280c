package main

import (
	"context"
	"errors"
	"os"

	"muster/cmd/musterbench/scale"
)

type scaleCommand struct {
	scale.Options
	JSON bool `help:"Print the result as JSON." name:"json"`
}

// Run is called by the command line parser.
func (c *scaleCommand) Run(ctx context.Context) error {
	report, err := scale.Run(ctx, c.Options, os.Stderr)
	switch {
	case report == nil:
		return err
	case c.JSON:
		return errors.Join(err, report.WriteJSON(os.Stdout))
	}
	return errors.Join(err, report.WriteTable(os.Stdout))
}

type scaleWorkerCommand struct{}

// Run is called by the command line parser.
func (*scaleWorkerCommand) Run(ctx context.Context) error {
	return scale.ServeWorker(ctx, os.Stdin, os.Stdout)
}
