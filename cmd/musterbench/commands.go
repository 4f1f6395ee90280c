package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"muster/cmd/musterbench/load"
	"muster/cmd/musterbench/provision"
	"muster/cmd/musterbench/relay"
	"muster/cmd/musterbench/report"
	"muster/cmd/musterbench/target"
	"muster/internal/fault"
)

// scenarioCommand runs a scenario whose fields are its flags.
type scenarioCommand[S scenario] struct {
	targetFlags
	Scenario S `embed:""`
}

// Run is called by the command line parser.
func (c *scenarioCommand[S]) Run(ctx context.Context) error { return c.run(ctx, c.Scenario) }

type pepCommand scenarioCommand[load.Presence]

// Run is called by the command line parser.
func (c *pepCommand) Run(ctx context.Context) error {
	c.Scenario.Publish = true
	return c.run(ctx, c.Scenario)
}

type loginCommand struct {
	targetFlags
	Count    int     `help:"Logins to make." default:"1000"`
	Rate     float64 `help:"Open loop: logins per second; 0 keeps all workers busy."`
	Roster   bool    `help:"Fetch the contact list." default:"true" negatable:""`
	Presence bool    `help:"Become available." default:"true" negatable:""`
}

// Run is called by the command line parser.
func (c *loginCommand) Run(ctx context.Context) error {
	return c.run(ctx, load.Login{Count: c.Count, Rate: c.Rate, Roster: c.Roster, Presence: c.Presence})
}

type jabberCommand struct {
	targetFlags
	Count int     `help:"Logins to make." default:"1000"`
	Rate  float64 `help:"Open loop: logins per second; 0 keeps all workers busy."`
}

// Run is called by the command line parser.
func (c *jabberCommand) Run(ctx context.Context) error {
	if c.Cluster == "" {
		return fault.New(fault.BadRequest, "musterbench.jabber", "", "this scenario needs the HTTPS and XMPP addresses: give --cluster FILE")
	}
	c.Transport = "starttls"
	return c.run(ctx, load.Login{Count: c.Count, Rate: c.Rate, Roster: true, Presence: true, Jabber: true})
}

type idleCommand struct {
	targetFlags
	Sessions int           `help:"Sessions to hold, each of another account." default:"1000"`
	Rate     float64       `help:"Open loop: logins per second; 0 keeps all workers busy."`
	Roster   bool          `help:"Fetch the contact list." default:"true" negatable:""`
	Presence bool          `help:"Become available." default:"true" negatable:""`
	Settle   time.Duration `help:"Rest before memory is read." default:"5s"`
}

// Run is called by the command line parser.
func (c *idleCommand) Run(ctx context.Context) error {
	return c.run(ctx, load.Login{Count: c.Sessions, Rate: c.Rate, Roster: c.Roster, Presence: c.Presence, Hold: true, Settle: c.Settle})
}

type provisionCommand struct {
	Users    string `help:"Accounts, such as user%d@example.test:password." required:"" placeholder:"PATTERN"`
	First    int    `help:"Number of the first account." default:"1"`
	Accounts int    `help:"How many accounts." default:"100"`
	Contacts int    `help:"Mutual contacts of each account." default:"20"`
	Rosters  string `help:"Choose contacts among neighbors (ring) or pseudo-randomly (scattered)." enum:"ring,scattered" default:"ring"`
	Format   string `help:"What to write." enum:"csv,ejabberd,prosody" default:"csv"`
	Out      string `help:"Folder to write into." required:"" placeholder:"DIR"`
}

// Run is called by the command line parser.
func (c *provisionCommand) Run() error {
	users, err := target.Expand(c.Users, c.First, c.Accounts)
	if err != nil {
		return err
	}
	rosters, err := target.NewRosters(c.Rosters, len(users), c.Contacts)
	if err != nil {
		return err
	}
	return provision.Write(provision.Format(c.Format), c.Out, users, rosters)
}

type relayCommand struct {
	Listen string `help:"Address to serve." default:"127.0.0.1:15220"`
	Domain string `help:"Name in the certificate." default:"bench.test"`
}

// Run is called by the command line parser.
func (c *relayCommand) Run(ctx context.Context) error {
	server, err := relay.New(c.Domain)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", c.Listen)
	if err != nil {
		return fault.Wrap(err, fault.Unavailable, "relay.listen", c.Listen)
	}
	return server.Serve(ctx, listener)
}

type reportCommand struct {
	Dir       string `arg:"" help:"Folder with results (*.json)." type:"existingdir"`
	Baselines string `help:"Servers that the others are compared with, separated by commas." default:"ejabberd,relay"`
}

// Run is called by the command line parser.
func (c *reportCommand) Run() error {
	results, err := report.Read(c.Dir)
	if err != nil {
		return err
	}
	if err := report.Markdown(os.Stdout, results, strings.Split(c.Baselines, ",")); err != nil {
		return err
	}
	for _, r := range results {
		if r.Errors > 0 {
			return fault.New(fault.Internal, "report", r.Label, fmt.Sprintf("the %s run had %d errors: its figures do not count", r.Scenario, r.Errors))
		}
	}
	return nil
}
