// Command muster is the operator's tool: it sets up clusters and nodes, and
// steers a running node through the administrative socket in its data folder.
//
// Invariants: whatever fails says what is wrong and what to do, and exits with
// the status that exit.go gives to the fault's code; no password is needed or
// shown in an argument.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"

	"github.com/alecthomas/kong"

	"muster/cmd/internal/modules"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
)

// version is the release; the linker sets it.
var version = "dev"

// cli is the grammar of the command line.
type cli struct {
	Data    string           `short:"d" env:"MUSTER_DATA" placeholder:"DIR" help:"Data folder of the node (default: that of --config, else /var/lib/muster)."`
	Config  string           `short:"c" env:"MUSTER_CONFIG" placeholder:"FILE" help:"Bootstrap file of the node. A flag wins over both variables."`
	Release kong.VersionFlag `name:"version" help:"Show the release."`

	Setup       setupCmd       `cmd:"" help:"Set this node up: asks what it needs, founds or joins a cluster, and prints the DNS records."`
	Cluster     clusterCmd     `cmd:"" help:"Found a cluster; show and raise its version."`
	Node        nodeCmd        `cmd:"" help:"Invite, join, list and remove nodes."`
	Publisher   publisherCmd   `cmd:"" help:"Move the publisher role."`
	Status      statusCmd      `cmd:"" help:"Show the cluster as this node sees it."`
	Replication replicationCmd `cmd:"" help:"Show and compare the nodes' replicated state."`
	HA          haCmd          `cmd:"" name:"ha" help:"Show high availability; fail a node over, or bring its users back."`
	Services    servicesCmd    `cmd:"" help:"List, start and stop this node's services."`
	Override    overrideCmd    `cmd:"" help:"Open this node's gates for a while, or end that."`
	Alarm       alarmCmd       `cmd:"" aliases:"alarms" help:"Show alarms; try out where they are told."`
	Sessions    sessionsCmd    `cmd:"" help:"List and end client sessions."`
	Message     messageCmd     `cmd:"" help:"Show where messages went."`
	User        userCmd        `cmd:"" help:"Manage users."`
	Login       loginCmd       `cmd:"" help:"Show whose logins are held back or were refused, and lift that."`
	Roster      rosterCmd      `cmd:"" help:"Manage contacts in bulk."`
	Room        roomCmd        `cmd:"" help:"Manage rooms."`
	Report      reportCmd      `cmd:"" help:"Make, keep and compare reports; see whom users reported."`
	Sync        syncCmd        `cmd:"" help:"Follow a company's call manager."`
	Domain      domainCmd      `cmd:"" help:"Manage IM domains."`
	Settings    settingsCmd    `cmd:"" help:"Manage replicated settings."`
	Group       groupCmd       `cmd:"" help:"Manage presence redundancy groups."`
	Assign      assignCmd      `cmd:"" help:"Manage the home nodes of users."`
	Certs       certsCmd       `cmd:"" help:"Manage this node's certificates."`
	Backup      backupCmd      `cmd:"" help:"Back up the cluster, or verify a backup."`

	Utils utilsCmd `cmd:"" help:"Check replication with the command names of Cisco IM and Presence."`

	Diagnose diagnoseCmd `cmd:"" help:"Write a file for whoever helps you: state, logs and profiles of all nodes, without secrets."`

	Size    sizeCmd    `cmd:"" help:"Say how many nodes an organisation needs, and of what size."`
	Restore restoreCmd `cmd:"" help:"Restore a backup as a new cluster of this node. Start musterd afterwards."`
	Demo    demoCmd    `cmd:"" help:"Try Muster: run a whole cluster on this machine."`
	Version versionCmd `cmd:"" help:"Show the release."`

	Man        manCmd        `cmd:"" hidden:"" help:"Write the manual pages."`
	Completion completionCmd `cmd:"" help:"Print a script with which a shell completes commands: source <(muster completion bash)."`
	Complete   completeCmd   `cmd:"" hidden:"" help:"What a shell's script asks."`

	kong.Plugins // commands of declared operations
}

// app is what commands work with.
type app struct {
	ctx  context.Context
	in   io.Reader
	out  io.Writer
	errs io.Writer // progress and prompts
	where
	node *adminapi.Client
}

func main() {
	ends := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // by nohup
		ends = append(ends, syscall.SIGHUP) // what was half done is cleared away, also if the terminal goes
	}
	ctx, stop := signal.NotifyContext(context.Background(), ends...)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// run is main without the process around it. It returns the exit status.
func run(ctx context.Context, args []string, in io.Reader, out, errs io.Writer) int {
	var c cli
	operations := modules.Operations(modules.Features(version))
	c.addOperations(operations)
	status := -1
	parser, err := kong.New(&c, kong.Name("muster"), kong.UsageOnError(), kong.Writers(out, errs),
		kong.Description("The operator's tool of Muster. Commands about a running node use the socket in its data folder."),
		kong.Vars{"version": "muster " + version}, kong.ConfigureHelp(kong.HelpOptions{Compact: true}), kong.Exit(func(code int) { status = code }))
	if err != nil {
		fmt.Fprintln(errs, "muster:", err)
		return exitStatus(err)
	}
	cmd, err := parser.Parse(args)
	if status >= 0 {
		return status // help or the release was asked for
	}
	if err != nil {
		misused(parser, err, args, errs)
		return usageStatus
	}
	a := &app{ctx: ctx, in: in, out: out, errs: errs}
	if a.where, err = locate(&c, cmd); err == nil {
		a.node = adminapi.NewClient(a.data)
		if o, flags, ok := selectedOperation(cmd, operations); ok {
			err = a.do(o, flags)
		} else {
			err = a.asService(cmd, func() error { return cmd.Run(a, parser) })
		}
		err = a.unanswered(err)
	}
	if err != nil {
		fmt.Fprintln(errs, "muster:", describe(err))
	}
	return exitStatus(err)
}

type versionCmd struct{}

// Run shows the release and what it was built from.
func (versionCmd) Run(a *app) error {
	fmt.Fprintln(a.out, "muster", version)
	if info, ok := debug.ReadBuildInfo(); ok {
		fmt.Fprintln(a.out, info.GoVersion)
	}
	return nil
}

// describe renders an error for an operator: what is wrong and what to do, and
// what the system said about a file, if the text does not tell it.
func describe(err error) string {
	text := fault.Public(err)
	if text == fault.Internal.String() || text == fault.CodeOf(err).String() {
		return err.Error()
	}
	var file *fs.PathError
	if errors.As(err, &file) && !strings.Contains(text, file.Err.Error()) {
		if strings.Contains(text, file.Path) {
			return text + ": " + file.Err.Error()
		}
		return text + ": " + file.Path + ": " + file.Err.Error()
	}
	return text
}
