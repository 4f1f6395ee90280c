// Package commands implements ad-hoc commands (XEP-0050) and service administration (XEP-0133), so that administrators
// can manage the server from an XMPP client. It provides the tree of command nodes to service discovery.
//
// Invariants: a command is only a front end to an operation, which the executor authorizes and audits; a user sees the
// commands of their role, which is checked at each step; abandoned command sessions are discarded.
//
// Scenario tests are in feature/operations/commands/testdata and cmd/internal/scenarios/commands_test.go.
package commands

import (
	"cmp"
	"context"

	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router"
	"muster/router/stanza"
)

// command is one row of the table of commands.
type command struct {
	space     string // "": NSAdmin
	node      string // its name below space: "add-user"
	name      string // for people
	ask       string // what the form is for; "" if the command needs none
	form      []field
	operation string                                       // the name of the operation that it presents
	run       func(ctx context.Context, r request) outcome // outside the actor
	own       func() bool                                  // not nil: everybody may run it, and it is about who does; true while it is listed
}

// request is a submitted command.
type request struct {
	values
	x         *operation.Executor
	operation string
	user      jid.JID // who submitted it
}

// call runs the command's operation, converting its input and output through JSON.
func (r request) call(ctx context.Context, in, out any) error {
	return r.x.Call(ctx, r.operation, in, out)
}

// outcome is what a command has to say at its end.
type outcome struct {
	err    error         // a *fault.Error or nil
	note   string        // what was done
	fields []resultField // what was asked for
	extra  []byte        // a further payload of the form of fields, canonical
}

// Feature runs commands.
type Feature struct {
	router *router.Router
	roleOf func(user string) operation.Role
	all    []*command // in order of the list that clients see
	byNode map[string]*command
}

// New returns the feature, with a command for each operation that is declared elsewhere.
// roleOf returns the role that a user can exercise now.
func New(roleOf func(user string) operation.Role, operations ...operation.Operation) *Feature {
	f := &Feature{roleOf: roleOf, byNode: map[string]*command{}}
	var others []command
	for _, o := range operations {
		others = append(others, declared(o))
	}
	for _, table := range [][]command{accountCommands(), listCommands(), serviceCommands(), others} {
		for i := range table {
			f.all = append(f.all, &table[i])
			f.byNode[table[i].fullNode()] = &table[i]
		}
	}
	return f
}

// Personal adds operations with which people choose something for themselves: who it is stands in the context
// (operation.CallerOf). They are listed while listed says so.
func (f *Feature) Personal(listed func() bool, operations ...operation.Operation) *Feature {
	for _, o := range operations {
		o.Role = operation.Anyone
		cmd := declared(o)
		cmd.own = listed
		f.all = append(f.all, &cmd)
		f.byNode[cmd.fullNode()] = &cmd
	}
	return f
}

func (cmd *command) fullNode() string { return cmp.Or(cmd.space, stanza.NSAdmin) + "#" + cmd.node }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	f.router.Executor().Add(f.operations()...)
	reg.HandleIQ(router.Domain, stanza.NSCommands, "command", f.handle)
	reg.Advertise(router.Domain, stanza.NSCommands)
	return nil
}

// caller returns the actor's user as the caller of operations.
func (f *Feature) caller(c *router.Ctx) operation.Caller {
	by := operation.Caller{Name: c.User().String(), Surface: "xmpp", Role: f.roleOf(c.User().String())}
	if c.Session != nil {
		by.Resource, by.From = c.Session.JID.Resource, c.Session.Remote
	}
	return by
}

// allows reports whether a command is offered to the caller.
func (f *Feature) allows(by operation.Caller, cmd *command) bool {
	if cmd.own != nil {
		return true
	}
	o, err := f.router.Executor().Lookup(cmd.operation)
	return err == nil && by.May(o.Role)
}

// Info describes the list of commands, and each command to those who may run it.
func (f *Feature) Info(c *router.Ctx, node string) (router.Disco, bool) {
	if node == stanza.NSCommands {
		return router.Disco{
			Identities: []router.Identity{{Category: "automation", Type: "command-list", Name: "Commands"}},
			Features:   []string{stanza.NSDiscoInfo, stanza.NSDiscoItems},
		}, true
	}
	cmd := f.byNode[node]
	if cmd == nil || !f.allows(f.caller(c), cmd) {
		return router.Disco{}, false
	}
	return router.Disco{
		Identities: []router.Identity{{Category: "automation", Type: "command-node", Name: cmd.name}},
		Features:   []string{stanza.NSCommands, stanza.NSDiscoInfo, stanza.NSData},
	}, true
}

// Items lists the commands that the asking user may run.
func (f *Feature) Items(c *router.Ctx, node string) ([]router.Item, bool) {
	if cmd := f.byNode[node]; node != stanza.NSCommands {
		return nil, cmd != nil && f.allows(f.caller(c), cmd)
	}
	by := f.caller(c)
	var items []router.Item
	for _, cmd := range f.all {
		if f.allows(by, cmd) && (cmd.own == nil || cmd.own()) {
			items = append(items, router.Item{JID: jid.JID{Domain: c.User().Domain}, Node: cmd.fullNode(), Name: cmd.name})
		}
	}
	return items, true
}
