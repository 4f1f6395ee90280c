// Package testbed provides the clusters of the benchmarks that run their own. It creates and fills a cluster once, and
// gives each run a fresh copy.
//
// Callers: `musterbench scale` and `musterbench site`. Invariants: a run never modifies the prepared cluster, and a
// directory with other files is never used.
package testbed

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"muster/cmd/internal/localcluster"
	"muster/internal/process/pause"
)

const (
	lockFile    = ".musterbench-scale" // also marks a directory whose contents may be replaced
	datasetFile = "dataset.json"       // written last: without it, the preparation was interrupted
)

// Options are the flags of every benchmark with a test bed.
type Options struct {
	Bin   string `help:"Run muster and musterd from this directory (default: that of musterbench)." placeholder:"DIR"`
	Ports int    `help:"Add this offset to every port of a new cluster."`
}

// FindPrograms makes Bin an absolute path.
func (o *Options) FindPrograms() (err error) {
	if o.Bin == "" {
		self, err := os.Executable()
		o.Bin = filepath.Dir(self)
		return err
	}
	o.Bin, err = filepath.Abs(o.Bin)
	return err
}

// Bed is a directory with a prepared cluster, and the copy of the latest run.
type Bed struct {
	Options
	Dir string

	Domain       string
	Nodes, Users int                                                // as for `muster demo run`
	Dataset      any                                                // the parameters that determine the data, as JSON
	Fill         func(context.Context, *localcluster.Cluster) error // adds the data to a new, running cluster
	Logf         func(format string, args ...any)
}

// Run calls use with a stopped copy of the prepared cluster, and prepares that first if necessary. It then kills the
// processes that use has left running. The copy remains in Dir/run.
func (b Bed) Run(ctx context.Context, use func(*localcluster.Cluster) error) error {
	lock, err := claim(b.Dir)
	if err != nil {
		return err
	}
	defer lock.Close()

	prepared, run := filepath.Join(b.Dir, "prepared"), filepath.Join(b.Dir, "run")
	if err := b.prepare(ctx, prepared); err != nil {
		return err
	}
	b.Logf("copying %s to %s", prepared, run)
	if err := checkOut(ctx, prepared, run); err != nil {
		return err
	}

	c, err := localcluster.Open(run)
	if err != nil {
		return err
	}
	defer c.Kill()
	return use(c)
}

// claim locks a directory until the returned file is closed.
func claim(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, lockFile)
	if len(entries) > 0 && !exists(path) {
		return nil, fmt.Errorf("%s contains other files; give --data an empty directory", dir)
	}

	lock, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		lock.Close()
		return nil, fmt.Errorf("%s is in use by another run: %w", dir, err)
	}
	return lock, nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// prepare creates and fills a cluster in dir, unless dir has this dataset. Another dataset is an error.
func (b Bed) prepare(ctx context.Context, dir string) error {
	wanted, err := json.Marshal(b.Dataset)
	if err != nil {
		return err
	}

	file := filepath.Join(dir, datasetFile)
	switch found, err := os.ReadFile(file); {
	case err == nil && !bytes.Equal(found, wanted):
		return fmt.Errorf("%s was prepared with %s; use these parameters or another --data directory", dir, found)
	case !errors.Is(err, os.ErrNotExist):
		return err
	}

	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := b.create(ctx, dir); err != nil {
		return err
	}
	return os.WriteFile(file, wanted, 0o600)
}

// create runs a new demo cluster while it is filled. The demo is that of Bin, which may hold another release.
func (b Bed) create(ctx context.Context, dir string) error {
	b.Logf("creating a cluster in %s", dir)
	cmd := exec.Command(filepath.Join(b.Bin, "muster"), "demo", "run", "--dir", dir, "--domain", b.Domain,
		"--users", strconv.Itoa(b.Users), "--nodes", strconv.Itoa(b.Nodes), "--ports", strconv.Itoa(b.Ports))
	log := filepath.Join(b.Dir, "prepare.log")
	demo, err := new(localcluster.Group).Start("demo", cmd, log)
	if err != nil {
		return err
	}
	defer demo.End(syscall.SIGTERM)

	for !exists(localcluster.File(dir)) { // the demo limits each of its waits
		if !demo.Running() {
			return fmt.Errorf("muster demo run failed; see %s", log)
		}
		if err := pause.For(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}

	c, err := localcluster.Open(dir)
	if err != nil {
		return err
	}
	return b.Fill(ctx, c)
}

// checkOut replaces run with a copy of prepared. It first checks the ports, so that no load reaches another server.
func checkOut(ctx context.Context, prepared, run string) error {
	c, err := localcluster.Open(prepared)
	if err != nil {
		return err
	}
	for _, n := range c.Nodes {
		if err := n.Addresses.CheckFree(); err != nil {
			return fmt.Errorf("%s cannot start; stop the process that uses its port: %w", n.Name, err)
		}
	}

	if err := os.RemoveAll(run); err != nil {
		return err
	}
	return localcluster.Run(exec.CommandContext(ctx, "cp", "-a", prepared, run))
}
