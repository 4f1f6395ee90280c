package main

import (
	"context"
	"time"

	"muster/cmd/musterbench/load"
)

type officeCommand struct {
	targetFlags
	Sessions int           `help:"Number of users to log in, each with three MUC rooms." default:"2000"`
	Rate     float64       `help:"Events per second over all users. The default is the busy hour of 12,500 users." default:"107.64"`
	Duration time.Duration `help:"Time for which each phase starts events." default:"15s"`
	Warmup   time.Duration `help:"Idle time between the logins and the first measurement." default:"10s"`
	Only     string        `help:"Run only this phase after the logins and the rest: chat-line, room-line, status-change or mix." placeholder:"PHASE"`
	Service  string        `help:"Domain of the MUC service. Empty: conference. and the users' domain." placeholder:"DOMAIN"`
	OldPEP   bool          `help:"Omit the publish options that ejabberd 23.01 refuses." name:"old-pep"`
}

// Run is called by the command line parser.
func (c *officeCommand) Run(ctx context.Context) error {
	return c.run(ctx, load.Office{
		Sessions: c.Sessions,
		Rate:     c.Rate,
		Duration: c.Duration,
		Warmup:   c.Warmup,
		Only:     c.Only,
		Service:  c.Service,
		OldPEP:   c.OldPEP,
	})
}
