package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"time"

	"muster/cmd/musterbench/load"
)

type crowdCommand struct {
	targetFlags
	Sizes   []int         `help:"Room sizes to fill to, in ascending order." default:"450,1950"`
	Samples int           `help:"Number of single joins to measure at each size." default:"50"`
	Window  int           `help:"Maximum joins in flight while filling. 0: all at once."`
	Limit   time.Duration `help:"Timeout for each phase." default:"2m"`
	Restart string        `help:"Shell command that restarts the server. It runs at the last size, and the clients resume." placeholder:"COMMAND"`
}

// Run is called by the command line parser.
func (c *crowdCommand) Run(ctx context.Context) error {
	e, err := c.env()
	if err != nil {
		return err
	}
	crowd := load.Crowd{Sizes: c.Sizes, Samples: c.Samples, Window: c.Window, Limit: c.Limit}
	if c.Restart != "" {
		crowd.Restart = func(ctx context.Context) error {
			cmd := exec.CommandContext(ctx, "sh", "-c", c.Restart)
			cmd.Stderr = os.Stderr
			return cmd.Run()
		}
	}
	return crowd.Run(ctx, e, func(p load.CrowdPhase) {
		if p.Label = c.Label; c.JSON {
			_ = json.NewEncoder(os.Stdout).Encode(p) // texts and numbers
		} else {
			fmt.Println(p)
		}
	})
}
