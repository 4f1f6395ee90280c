// Command muster is the administration CLI. It sets up clusters and nodes, and manages a running node through the admin
// socket in the node's data directory.
//
// Invariants: every error states the failure and the remedy, and exits with the status that exit.go assigns to its
// fault code; no password is required or shown in a command-line argument.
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

	_ "muster/cmd/internal/lategc" // for a faster start
	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/security/fips"
	"muster/internal/silence"
)

// version is the release; the linker sets it.
var version = "dev"

// cli is the grammar of the command line.
type cli struct {
	Data    string           `short:"d" env:"MUSTER_DATA" placeholder:"DIR" help:"Data directory of the node (default: from --config, or else /var/lib/muster)."`
	Config  string           `short:"c" env:"MUSTER_CONFIG" placeholder:"FILE" help:"Configuration file of the node (musterd.yaml). Flags override the environment variables."`
	Release kong.VersionFlag `name:"version" help:"Show the release."`

	Setup       setupCmd       `cmd:"" help:"Set up this node, interactively or from a file: create or join a cluster, and print the DNS records."`
	Cluster     clusterCmd     `cmd:"" help:"Create, upgrade or recover a cluster."`
	Node        nodeCmd        `cmd:"" help:"Join, list, drain and remove nodes."`
	Upgrade     upgradeCmd     `cmd:"" help:"Plan a rolling upgrade."`
	Publisher   publisherCmd   `cmd:"" help:"Make another node the publisher, the node through which new nodes join."`
	Status      statusGroup    `cmd:"" help:"Show the status of the cluster, or of one system such as LDAP or CUCM. For --check and --json, see muster help status cluster."`
	Test        struct{}       `cmd:"" help:"Test the connection to a system such as LDAP or CUCM."`
	Secret      secretGroup    `cmd:"" help:"Store or delete the passwords and keys that the cluster uses. Values are prompted for, or read from standard input."`
	Checklist   checklistCmd   `cmd:"" help:"Show what the installation still lacks, and dismiss items that do not apply."`
	Check       checkCmd       `cmd:"" help:"Check the health of the whole cluster. Exits with 0 (OK), 1 (warning), 2 (critical) or 3 (unknown), like a Nagios plugin."`
	Replication replicationCmd `cmd:"" help:"Show and compare the nodes' replicated state."`
	HA          haCmd          `cmd:"" name:"ha" help:"Show high availability status, and start a failover or fallback."`
	Services    servicesCmd    `cmd:"" help:"List, start and stop this node's services."`
	Override    overrideCmd    `cmd:"" help:"Start this node's services without waiting for replication or the first CUCM synchronization. They may serve stale data."`
	Alarm       alarmCmd       `cmd:"" aliases:"alarms" help:"Show the active alarms and the alarm history."`
	Sessions    sessionsCmd    `cmd:"" help:"List and end client sessions."`
	Message     messageCmd     `cmd:"" help:"Send messages as a bot, and trace message delivery."`
	User        userCmd        `cmd:"" help:"Manage users."`
	Login       loginCmd       `cmd:"" help:"Show failed logins and lockouts, and clear lockouts."`
	Roster      rosterCmd      `cmd:"" help:"List and import rosters."`
	Room        roomCmd        `cmd:"" help:"Manage MUC rooms."`
	Cisco       ciscoCmd       `cmd:"" help:"Import rooms, message archives and non-presence contacts from Cisco IM and Presence."`
	Report      reportCmd      `cmd:"" help:"Generate and compare system reports, and review abuse reports."`
	Compliance  complianceCmd  `cmd:"" help:"Search and export the compliance record, and manage legal holds and retention."`
	Sync        syncCmd        `cmd:"" help:"Manage user synchronization with Unified CM (CUCM)."`
	Domain      domainCmd      `cmd:"" help:"Manage IM domains."`
	Settings    settingsCmd    `cmd:"" help:"Manage replicated settings."`
	ConfigFile  configCmd      `cmd:"" name:"config" help:"Keep the cluster configuration in a YAML file."`
	Group       groupCmd       `cmd:"" help:"Manage presence redundancy groups."`
	Assign      assignCmd      `cmd:"" help:"Manage the home nodes of users."`
	Certs       certsCmd       `cmd:"" help:"Manage server certificates."`
	Backup      backupCmd      `cmd:"" help:"Back up the cluster, or verify a backup."`

	Utils utilsCmd `cmd:"" help:"Check replication with the command names of Cisco IM and Presence."`

	Diagnose diagnoseCmd `cmd:"" help:"Write a diagnostics archive with the state, logs and profiles of all nodes, without secrets."`

	Size    sizeCmd    `cmd:"" help:"Estimate the number and size of nodes for a deployment."`
	Restore restoreCmd `cmd:"" help:"Restore a backup to this host, which becomes the first node of a new cluster. Start musterd afterwards."`
	Demo    demoCmd    `cmd:"" help:"Run a demo cluster and simulators on this machine."`
	Help    helpCmd    `cmd:"" help:"Show the common tasks, or explain a command."`
	Version versionCmd `cmd:"" help:"Show the release."`

	Man        manCmd        `cmd:"" hidden:"" help:"Write the manual pages."`
	Completion completionCmd `cmd:"" help:"Print a shell completion script: source <(muster completion bash)."`
	Complete   completeCmd   `cmd:"" hidden:"" help:"Print tab-completion candidates; the shell completion script calls it."`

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
	operations := generatedCommands()
	c, cmd, status := parse(args, operations, out, errs)
	if cmd == nil {
		return status
	}

	a := &app{ctx: ctx, in: in, out: out, errs: errs}
	if cmd.Selected() == childNamed(cmd.Model.Node, "help") {
		return c.Help.show(a, cmd.Model.Node)
	}

	var err error
	if a.where, err = locate(c, cmd); err == nil {
		a.node = adminapi.NewClient(a.data)
		a.node.Confirm = a.confirmLoss
		a.ctx = operation.WithConsent(ctx, a.consentOf(cmd))
		if o, flags, ok := selectedOperation(cmd, operations); ok {
			err = a.do(o, flags)
		} else {
			err = a.asService(cmd, func() error { return cmd.Run(a, cmd.Kong) })
		}
		err = a.unanswered(err)
		if warning := silence.Warning(a.node.SilentNodes()); warning != "" {
			fmt.Fprintln(errs, warning)
		}
	}
	if isCheck(cmd) {
		err = c.Check.unknown(a, err)
	}
	if err != nil {
		fmt.Fprintln(errs, "muster:", describe(err))
	}
	return exitStatus(err)
}

type versionCmd struct{}

// Run shows the release and what it was built from.
func (versionCmd) Run(a *app) error {
	fmt.Fprintln(a.out, "muster", fips.Release(version))
	if info, ok := debug.ReadBuildInfo(); ok {
		fmt.Fprintln(a.out, info.GoVersion)
	}
	if fips.Enabled() {
		fmt.Fprintln(a.out, "FIPS mode, Go Cryptographic Module", fips.Module())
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
