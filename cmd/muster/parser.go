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

// Building the grammar of all commands takes most of a command's CPU time. A command line is therefore parsed first with
// the groups that it can reach. Help, errors and aliases of groups come from the whole grammar.

// needAllGroups are the commands that list or lead to the commands of all groups.
var needAllGroups = strings.Fields("help man secret")

// gateways are the commands that lead to those of the group that is named next.
var gateways = strings.Fields("complete status test")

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
	return buildParser(c, operations, kong.Writers(out, errs), kong.Exit(exit))
}

func buildParser(c *cli, operations []operation.Operation, more ...kong.Option) (*kong.Kong, error) {
	options := []kong.Option{
		kong.Name("muster"), kong.UsageOnError(), kong.Vars{"version": "muster " + fips.Release(version)},
		kong.Description("Administer a Muster cluster. Commands reach the local node through the socket in its data directory."),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true}), kong.Help(printHelp),
		kong.PostBuild(func(k *kong.Kong) error {
			nameCommands(k.Model.Node, "muster")
			gatherVerbs(k.Model.Node)
			return nil
		}),
	}

	c.addOperations(operations)
	return kong.New(c, slices.Concat(options, switchMappers, []kong.Option{durationMapper}, more)...)
}

// parseInGroup prints nothing. It returns nil unless args are a valid command of one group.
func parseInGroup(args []string, operations []operation.Operation) (*cli, *kong.Context) {
	stem := groupStem(args)
	if stem == "" || slices.Contains(needAllGroups, stem) {
		return nil, nil
	}

	c := new(cli)
	exited := false
	parser, err := newGroupParser(c, stem, operations, func(int) { exited = true })
	if err != nil {
		return nil, nil
	}

	cmd, err := parser.Parse(args)
	if err != nil || exited {
		return nil, nil
	}
	return c, cmd
}

// groupStem returns the name of the group that a command line reaches, or its start if that is being completed.
func groupStem(args []string) string {
	stem := firstCommand(args)
	for slices.Contains(gateways, stem) {
		args = args[slices.Index(args, stem)+1:]
		next := firstCommand(args)
		if next == "" && stem == "status" && !slices.Contains(args, "") {
			return stem // it has a default command, as in muster status --json
		}
		stem = next
	}
	return stem
}

// newGroupParser returns a silent parser of the global flags, the groups that stem can stand for, and the commands
// that lead to them.
func newGroupParser(c *cli, stem string, operations []operation.Operation, exit func(int)) (*kong.Kong, error) {
	isReached := func(declared string) bool {
		name, _ := commandWords(declared)
		leadsOn := slices.Contains(gateways, name) || name == "secret" || name == "integration" // which has muster status ldap
		return leadsOn || strings.HasPrefix(name, stem) || strings.HasPrefix(stem, name)
	}

	var others []string
	for f := range reflect.TypeFor[cli]().Fields() {
		if _, isCommand := f.Tag.Lookup("cmd"); isCommand && !isReached(commandName(f)) {
			others = append(others, f.Name)
		}
	}

	own := slices.DeleteFunc(slices.Clone(operations), func(o operation.Operation) bool { return !isReached(o.Name) })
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
