package main

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/alecthomas/kong"

	"muster/cmd/internal/node/operate"
	"muster/edges/http/adminapi"
)

// call runs a built-in operation on the node.
func call[In, Out any](a *app, op operate.Builtin[In, Out], in In) (Out, error) {
	return op.Call(a.ctx, a.node, in)
}

// change runs a built-in change on the node and prints its confirmation.
func change[In any](a *app, op operate.Builtin[In, adminapi.Done], in In, confirmation string) error {
	d, err := call(a, op, in)
	if err == nil {
		a.printDone(d, confirmation)
	}
	return err
}

func (a *app) printDone(d adminapi.Done, confirmation string) {
	if d.Index > 0 {
		confirmation += fmt.Sprintf(" (log index %d)", d.Index)
	}
	fmt.Fprintln(a.out, confirmation)
	if !d.RestorableUntil.IsZero() {
		fmt.Fprintln(a.errs, "muster user restore undoes this until", clock(d.RestorableUntil))
	}
	if d.Warning != "" {
		fmt.Fprintln(a.errs, "warning:", oneLine(d.Warning))
	}
}

// addBuiltins adds the commands that built-in operations declare. The help lists them where their group embeds kong.Plugins.
func (c *cli) addBuiltins() {
	for _, command := range operate.Commands() {
		var fields []reflect.StructField
		for i, p := range command.Parameters {
			tag := fmt.Sprintf(`name:%q help:%q`, p.Name, p.Help)
			if i == 0 {
				tag += ` arg:""`
			}
			if p.Values != "" {
				tag += fmt.Sprintf(` enum:%q`, p.Values)
			}
			fields = append(fields, reflect.StructField{Name: fmt.Sprint("Parameter", i), Type: reflect.TypeFor[string](), Tag: reflect.StructTag(tag)})
		}
		group, verb, _ := strings.Cut(command.Name(), ".")
		tag := fmt.Sprintf(`cmd:"" name:%q help:%q builtin:%q`, verb, command.Help, command.Name())
		plugin := reflect.StructOf([]reflect.StructField{{Name: "Command", Type: reflect.StructOf(fields), Tag: reflect.StructTag(tag)}})
		plugins, _ := c.group(group)
		*plugins = append(*plugins, reflect.New(plugin).Interface())
	}
}

// selectedBuiltin returns the command of addBuiltins that the command line chose, if any, and its parameters' values.
func selectedBuiltin(cmd *kong.Context) (operate.Command, []string, bool) {
	for _, command := range operate.Commands() {
		if node := cmd.Selected(); node != nil && node.Tag.Get("builtin") == command.Name() {
			var values []string
			for _, value := range node.Target.Fields() {
				values = append(values, value.String())
			}
			return command, values, true
		}
	}
	return operate.Command{}, nil, false
}

func (a *app) runBuiltin(command operate.Command, values []string) error {
	d, err := command.Call(a.ctx, a.node, values)
	if err == nil {
		a.printDone(d, fmt.Sprintf(command.Done, values[0]))
	}
	return err
}
