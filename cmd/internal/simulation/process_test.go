//go:build sim

package simulation

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/cmd/internal/simulation/overlay"
	backupfile "muster/replication/backup"
)

const unitFile = "../../../packaging/muster.service"

// At its real cost, the key derivation of backups would take a quarter of a run's CPU time.
func init() { backupfile.UseTestCost() }

type job struct{ Script, Unit string }

// outcome is the result of a child process.
type outcome struct {
	Result
	trace []byte
	cpu   time.Duration
}

// play runs a script in a new process. Its arguments and environment are always the same, since they affect the run.
func play(t *testing.T, s Script) outcome {
	t.Helper()
	if !overlay.Active() {
		t.Fatal("the simulation needs its runtime overlay: use make sim or .ci/sim")
	}
	unit, err := os.ReadFile(unitFile)
	check(t, err)
	sweep.Do(func() { removeAbandoned(scratch()) })
	dir, remove := newRunDir(t, scratch())
	defer remove()
	request, err := json.Marshal(job{s.String(), string(unit)})
	check(t, err)
	self, err := os.Executable()
	check(t, err)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	watch := newWatchdog(cancel)
	defer watch.stop()

	var stdout, stderr bytes.Buffer
	child := exec.CommandContext(ctx, self, "-test.run=^TestChild$")
	child.Dir, child.Env = dir, append([]string{"MUSTER_SIM_CHILD=1", "TMPDIR=.", "MUSTER_SIM_FAULT=" + os.Getenv("MUSTER_SIM_FAULT")}, overlay.Environment...)
	child.Stdin, child.Stdout, child.Stderr = bytes.NewReader(request), &stdout, io.MultiWriter(&stderr, watch)
	child.Cancel = func() error { return child.Process.Signal(syscall.SIGQUIT) } // for a stack dump
	check(t, child.Start())
	err = child.Wait()
	o := outcome{trace: stderr.Bytes(), cpu: child.ProcessState.UserTime() + child.ProcessState.SystemTime()}
	if err != nil || json.Unmarshal(stdout.Bytes(), &o.Result) != nil {
		_, cause, _ := strings.Cut(stderr.String(), "panic: ")
		if ctx.Err() != nil {
			cause = fmt.Sprintf("its virtual clock stood still for %v; the trace ends with a stack dump", hangLimit)
		}
		o.Played, o.Violations = s, []Violation{{"state.crash", fmt.Sprintf("the process failed: %v: %.2000s%s", err, cause, &stdout)}}
	}
	return o
}

var sweep sync.Once

// scratch prefers a directory in memory. Containers often have too small a one.
func scratch() string {
	var fs syscall.Statfs_t
	if syscall.Statfs("/dev/shm", &fs) == nil && fs.Bavail*uint64(fs.Bsize) > 2<<30 {
		return "/dev/shm"
	}
	return os.TempDir()
}

// TestChild is the process that play starts.
func TestChild(t *testing.T) {
	if os.Getenv("MUSTER_SIM_CHILD") == "" {
		t.Skip("only other tests start it")
	}
	request, err := io.ReadAll(os.Stdin)
	check(t, err)
	var j job
	check(t, json.Unmarshal(request, &j))
	script, err := Parse(j.Script)
	check(t, err)
	unit, err := ParseUnit(j.Unit)
	check(t, err)
	nodetest.WithoutDNS()
	cryptotest.SetGlobalRandom(t, script.Seed)
	synctest.Test(t, func(t *testing.T) {
		trace := bufio.NewWriter(os.Stderr)
		Play(script, unit, trace, func(r Result) {
			check(t, trace.Flush())
			check(t, json.NewEncoder(os.Stdout).Encode(r))
			os.Exit(0)
		})
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
