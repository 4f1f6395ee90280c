package main

import (
	"os"

	"muster/cmd/internal/demo"
)

type demoCmd struct {
	Run   demoRunCmd   `cmd:"" help:"Run a demo cluster until Ctrl-C."`
	Node  demoNodeCmd  `cmd:"" help:"Restart a stopped node of the demo cluster."`
	Phone demoPhoneCmd `cmd:"" help:"Simulate CUCM reporting the line state of a user's phone."`

	CallManager demoCallManagerCmd `cmd:"" name:"callmanager" help:"Simulate a CUCM AXL server for user synchronization."`
	Calendar    demoCalendarCmd    `cmd:"" help:"Simulate an Exchange or Microsoft 365 calendar server."`
	Directory   demoDirectoryCmd   `cmd:"" help:"Run two LDAP servers with demo users (requires OpenLDAP's slapd)."`
}

// demoFlags are common to both.
type demoFlags struct {
	Dir    string `default:"run" help:"Directory of the demo cluster."`
	Binary string `placeholder:"FILE" help:"Path of musterd (default: next to this program, or else on the PATH)."`
}

type demoRunCmd struct {
	demoFlags
	Nodes  int    `default:"3" help:"Number of nodes."`
	Domain string `default:"example.test" help:"IM domain."`
	Users  int    `default:"0" help:"Number of users to create, named user1, user2 and so on. 0: create alice, bob and carol."`
	Ports  int    `default:"0" help:"Offset added to every port."`
	People bool   `help:"Create simulated colleagues who answer the user alice, with rosters, rooms and a chat history, instead of --users."`
	Clean  bool   `help:"Delete the existing demo cluster first."`
}

// Run brings the cluster up.
func (c *demoRunCmd) Run(a *app) error {
	if c.Clean {
		if err := demo.Clean(c.Dir); err != nil {
			return err
		}
	}
	binary, err := demo.FindServer(c.Binary)
	if err != nil {
		return err
	}
	r := &demo.Runner{Plan: demo.Plan{Dir: c.Dir, Domain: c.Domain, Nodes: c.Nodes, Users: c.Users, Ports: c.Ports, People: c.People},
		Binary: binary, Tool: os.Args[0], Release: version, Out: a.out}
	return r.Run(a.ctx)
}

type demoNodeCmd struct {
	demoFlags
	Node int `arg:"" help:"Number of the demo node to restart, such as 2 for node2."`
}

// Run starts the node.
func (c *demoNodeCmd) Run(a *app) error {
	binary, err := demo.FindServer(c.Binary)
	if err != nil {
		return err
	}
	return demo.RunNode(a.ctx, c.Dir, binary, c.Node, a.out)
}
