package main

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"muster/internal/operation"
	"muster/internal/security/fips"
	"muster/monitor/health"
)

// Building the grammar of all commands takes most of a command's CPU time. A command line is therefore parsed with its
// own group first. Help, errors and aliases of groups come from the whole grammar.

// needAllGroups are the commands that list or lead to the commands of other groups.
var needAllGroups = strings.Fields("complete help man secret status test")

// parse returns the selected command. If there is none, it has printed help or an error, and returns the exit code.
func parse(args []string, operations []operation.Operation, out, errs io.Writer) (*cli, *kong.Context, int) {
	if c, cmd := parseInGroup(args, operations); cmd != nil {
		return c, cmd, 0
	}

	c := new(cli)
	status := -1
	parser, err := newParser(c, operations, out, errs, func(code int) { status = code })
	if err != nil {
		fmt.Fprintln(errs, "muster:", err)
		return nil, nil, exitStatus(err)
	}

	cmd, err := parser.Parse(args)
	switch {
	case status >= 0: // help or the release was asked for
		return nil, nil, status
	case err == nil:
		return c, cmd, 0
	}

	misused(parser, err, args, errs)
	if failed, ok := errors.AsType[*kong.ParseError](err); ok && isCheck(failed.Context) {
		return nil, nil, checkStatuses[health.Unknown]
	}
	return nil, nil, usageStatus
}

// newParser returns the parser of all commands. It calls exit after printing help or the release.
func newParser(c *cli, operations []operation.Operation, out, errs io.Writer, exit func(int)) (*kong.Kong, error) {
	gather := kong.PostBuild(func(k *kong.Kong) error {
		gatherVerbs(k.Model.Node)
		return nil
	})
	return buildParser(c, operations, kong.Writers(out, errs), kong.Exit(exit), gather)
}

func buildParser(c *cli, operations []operation.Operation, more ...kong.Option) (*kong.Kong, error) {
	options := []kong.Option{
		kong.Name("muster"), kong.UsageOnError(), kong.Vars{"version": "muster " + fips.Release(version)},
		kong.Description("Administer a Muster cluster. Commands reach the local node through the socket in its data directory."),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true}), kong.Help(printHelp),
		kong.PostBuild(func(k *kong.Kong) error {
			nameCommands(k.Model.Node, "muster")
			return nil
		}),
	}

	c.addOperations(operations)
	return kong.New(c, slices.Concat(options, switchMappers, []kong.Option{durationMapper}, more)...)
}

// parseInGroup prints nothing. It returns nil unless args are a valid command of one group.
func parseInGroup(args []string, operations []operation.Operation) (*cli, *kong.Context) {
	group := firstCommand(args)
	if group == "" || slices.Contains(needAllGroups, group) {
		return nil, nil
	}

	c := new(cli)
	exited := false
	parser, err := newGroupParser(c, group, operations, func(int) { exited = true })
	if err != nil {
		return nil, nil
	}

	cmd, err := parser.Parse(args)
	if err != nil || exited {
		return nil, nil
	}
	return c, cmd
}

// newGroupParser returns a silent parser of the global flags and one top-level command.
func newGroupParser(c *cli, group string, operations []operation.Operation, exit func(int)) (*kong.Kong, error) {
	group = declaredGroup(group)
	var others []string
	for f := range reflect.TypeFor[cli]().Fields() {
		if _, isCommand := f.Tag.Lookup("cmd"); isCommand && commandName(f) != group {
			others = append(others, f.Name)
		}
	}

	own := slices.DeleteFunc(slices.Clone(operations), func(o operation.Operation) bool { return !strings.HasPrefix(o.Name, group+".") })
	ignored := kong.IgnoreFields(`^cli\.(` + strings.Join(others, "|") + `)$`)
	return buildParser(c, own, ignored, kong.Writers(io.Discard, io.Discard), kong.Exit(exit))
}

// firstCommand returns the first argument after the global flags, or "".
func firstCommand(args []string) string {
	for i := 0; i < len(args); i++ {
		switch {
		case takesValue(args[i]):
			i++ // its value
		case !strings.HasPrefix(args[i], "-"):
			return args[i]
		}
	}
	return ""
}

// takesValue reports whether arg is a global flag whose value is the next argument.
func takesValue(arg string) bool {
	for f := range reflect.TypeFor[cli]().Fields() {
		named := arg == "--"+commandName(f) || arg == "-"+f.Tag.Get("short")
		if named && f.Type.Kind() == reflect.String {
			return true
		}
	}
	return false
}
