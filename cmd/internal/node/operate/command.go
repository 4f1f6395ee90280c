package operate

import (
	"cmp"
	"context"
	"reflect"

	"muster/edges/http/adminapi"
)

// Command declares the CLI command of a change that takes only strings and prints one line.
// The operation domain.add becomes muster domain add.
type Command struct {
	Help       string      // "": the operation's
	Parameters []Parameter // one per field of the input, in order: an argument, then flags
	Done       string      // the confirmation; %[1]s is the argument

	operation *declaration
}

// Parameter is an argument or flag of a Command.
type Parameter struct {
	Name, Help string
	Values     string // the valid ones, separated by commas; "": any
}

// command gives an operation a generated command. It panics if the command does not fit the operation.
func command(c Command) trait {
	return func(d *declaration) {
		if len(c.Parameters) != d.Input().NumField() || d.Output() != reflect.TypeFor[adminapi.Done]() {
			panic("operate: bad declaration of the command of " + d.Name)
		}
		c.Help, c.operation = cmp.Or(c.Help, d.Help), d
		d.command = &c
	}
}

// Commands returns the generated commands. Those of one group are in the order of their declarations.
func Commands() (all []Command) {
	for _, d := range builtins {
		if d.command != nil {
			all = append(all, *d.command)
		}
	}
	return all
}

// Name returns the name of the command's operation.
func (c Command) Name() string { return c.operation.Name }

// Call runs the command on the client's node, with one value for each parameter.
func (c Command) Call(ctx context.Context, client *adminapi.Client, values []string) (done adminapi.Done, err error) {
	in := reflect.New(c.operation.Input())
	for i, value := range values {
		in.Elem().Field(i).SetString(value)
	}
	err = client.Run(ctx, c.operation.Operation, in.Interface(), &done)
	return done, err
}
