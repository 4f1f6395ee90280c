package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"

	"muster/cmd/musterbench/load"
)

type crowdCommand struct {
	targetFlags
	Crowd   load.Crowd `embed:""`
	Restart string     `help:"Shell command that restarts the server. It runs at the last size, and the clients resume." placeholder:"COMMAND"`
}

// Run is called by the command line parser.
func (c *crowdCommand) Run(ctx context.Context) error {
	e, err := c.env()
	if err != nil {
		return err
	}
	if c.Restart != "" {
		c.Crowd.Restart = func(ctx context.Context) error {
			cmd := exec.CommandContext(ctx, "sh", "-c", c.Restart)
			cmd.Stderr = os.Stderr
			return cmd.Run()
		}
	}
	return c.Crowd.Run(ctx, e, func(p load.CrowdPhase) {
		if p.Label = c.Label; c.JSON {
			_ = json.NewEncoder(os.Stdout).Encode(p) // texts and numbers
		} else {
			fmt.Println(p)
		}
	})
}
