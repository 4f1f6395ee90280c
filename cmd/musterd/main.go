// Command musterd is the server: one node of a cluster. It reads its configuration file (musterd.yaml), runs the node
// until SIGTERM or SIGINT, and reloads the certificates on SIGHUP.
package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/alecthomas/kong"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/manual"
	"muster/cmd/internal/modules"
	"muster/cmd/internal/node"
	"muster/cmd/internal/systemd"
	"muster/docs"
	"muster/internal/fault"
	"muster/internal/process/logging"
	"muster/internal/security/fips"
	"muster/replication"
)

// version is the release; the linker sets it.
var version = "dev"

// stopTime is how long an orderly stop may take before the process ends anyway.
const stopTime = 15 * time.Second

// recentLog is how much of its log a node keeps in memory for muster diagnose and muster log search, in bytes.
const recentLog = 1 << 20

type cli struct {
	Config       string           `short:"c" required:"" env:"MUSTER_CONFIG" placeholder:"FILE" help:"Configuration file (musterd.yaml). muster cluster example prints a template."`
	DrainTimeout time.Duration    `default:"5s" env:"MUSTER_DRAIN_TIMEOUT" placeholder:"DURATION" help:"Maximum time after SIGTERM for moving clients to other nodes gradually and for softphone calls to end. The rest are then disconnected at once. The service manager must allow 15 seconds more. 0: no drain."`
	Version      kong.VersionFlag `help:"Show the release."`
	Man          manFlag          `hidden:"" help:"Print the manual page."`
}

// manFlag prints the manual page, for packages.
type manFlag bool

// BeforeReset implements kong's hook of that name: nothing else is needed on the command line.
func (manFlag) BeforeReset(k *kong.Kong, vars kong.Vars) error {
	manual.Page(os.Stdout, k.Model.Node, 8, vars["version"], false)
	k.Exit(0)
	return nil
}

func main() {
	var c cli
	kong.Parse(&c, kong.Name("musterd"), kong.Description("Run one node of a Muster cluster."), kong.Vars{"version": "musterd " + fips.Release(version)})

	stderr, manager := systemd.Log(os.Stderr), systemd.NewNotifier(os.Getenv("NOTIFY_SOCKET"))
	if err := run(c.Config, c.DrainTimeout, stderr, manager); err != nil {
		manager.Status("Failed: " + fault.Public(err))
		os.Exit(report(stderr, err))
	}
}

// report says why the server does not run, and returns the process's status:
// replication.ExitStatus if its data cannot be trusted, which a restart does not change.
func report(w io.Writer, err error) int {
	if fault.Is(err, fault.Internal) {
		slog.Error("node_giving_up", "reason", fault.Public(err), "error", strings.Join(strings.Fields(err.Error()), " "))
		return replication.ExitStatus
	}
	fmt.Fprintln(w, "musterd:", fault.Public(err), "\n  ", err)
	return 1
}

// run is the life of the process's node.
func run(file string, drainTimeout time.Duration, stderr io.Writer, manager *systemd.Notifier) error {
	conf, err := bootstrap.Load(file)
	if err != nil {
		return err
	}
	levels := new(logging.Levels)
	recent := logging.NewRecent(recentLog)
	logger := newLogger(io.MultiWriter(stderr, recent), conf, levels)
	slog.SetDefault(logger)

	if manager != nil {
		conf = awaitCluster(file, conf, manager)
	}

	manager.Status("Opening the data directory")
	n, err := node.Open(node.Options{Config: conf, ConfigFile: file, Waiting: manager.Status, Manual: docs.Manual,
		Release: fips.Release(version), Features: modules.Features(version), Edges: modules.Edges(), Logger: logger, Levels: levels, Recent: recent})
	if err != nil {
		return err
	}
	go paceGarbage()
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGTERM, os.Interrupt, syscall.SIGHUP)
	if err := n.Start(context.Background()); err != nil {
		return err
	}

	if manager != nil {
		n.ReportStatus(func(status string, started bool) {
			if started {
				manager.Ready(status)
			} else {
				manager.Status(status)
			}
		})
	}

	for s := range signals {
		if s != syscall.SIGHUP {
			break
		}
		_ = n.ReloadCertificates() // it logs and raises an alarm itself
	}
	signal.Reset(syscall.SIGTERM, os.Interrupt) // a second one ends the process at once
	manager.Stopping("Moving clients to other nodes, and stopping")
	draining, endDrain := context.WithTimeout(context.Background(), drainTimeout)
	defer endDrain()
	n.Drain(draining)
	ctx, cancel := context.WithTimeout(context.Background(), stopTime)
	defer cancel()
	return n.Stop(ctx)
}

func newLogger(w io.Writer, c bootstrap.Config, levels *logging.Levels) *slog.Logger {
	levels.Set(logging.Rules{All: c.LogLevel})
	o := &slog.HandlerOptions{Level: levels}
	if c.LogFormat == "json" {
		return slog.New(logging.NewHandler(slog.NewJSONHandler(w, o), levels))
	}
	return slog.New(logging.NewHandler(slog.NewTextHandler(w, o), levels))
}
