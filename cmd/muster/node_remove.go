package main

import (
	"fmt"
	"slices"
	"time"

	"muster/edges/http/adminapi"
	"muster/feature/filetransfer/files"
	"muster/internal/fault"
	"muster/internal/operation"
)

type nodeRemoveCmd struct {
	Node           string `arg:"" help:"Name of the node."`
	AcceptFileLoss bool   `help:"Remove the node even if it holds the last replica of uploaded files. Reachable files are still moved to other nodes."`
	Yes            bool   `short:"y" help:"Confirm the permanent deletion without a prompt."`
}

// Run removes the node. While the server is draining its files, it shows the progress and then repeats the request.
func (c *nodeRemoveCmd) Run(a *app) error {
	request := adminapi.RemoveNode{Name: c.Node, AcceptFileLoss: c.AcceptFileLoss}
	for {
		err := change(a, adminapi.OpNodeRemove, request, c.Node+" was removed and can be powered off; to add it again, join it with a data directory that is empty except for files/")
		if !fault.Is(err, fault.Overloaded) {
			return err
		}
		if drained, failure := c.awaitDrain(a); failure != nil {
			return failure
		} else if !drained {
			return err
		}
	}
}

// awaitDrain prints the progress of the node's drain until it ends. False: there is no drain.
func (c *nodeRemoveCmd) awaitDrain(a *app) (bool, error) {
	for seen, last := false, ""; ; seen = true {
		var status files.DrainStatus
		if err := a.operate(a.ctx, "file.drains", operation.None{}, &status); err != nil {
			return false, err
		}
		i := slices.IndexFunc(status.Drains, func(d files.DrainProgress) bool { return d.Node == c.Node })
		if i < 0 {
			return seen, nil
		}
		d := status.Drains[i]
		if line := fmt.Sprintf("draining %s: %d of %d files", c.Node, d.Done, d.Files); line != last {
			last = line
			fmt.Fprintln(a.errs, line)
		}
		if !d.Running {
			return true, nil
		}
		select {
		case <-time.After(waitStep):
		case <-a.ctx.Done():
			return false, a.ctx.Err()
		}
	}
}
