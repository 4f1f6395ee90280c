package localcluster

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"

	"muster/internal/fault"
)

// Process is a child process whose output goes to a log file.
type Process struct {
	Name     string // of the node that it belongs to
	PID      int
	LogStart int64           // offset of its first output in the log file
	Exited   <-chan struct{} // closed when it has ended

	cmd *exec.Cmd
}

// Group is a set of child processes. The zero value is empty. It is safe for concurrent use.
type Group struct {
	mu        sync.Mutex
	processes []*Process
}

// Start starts a process, and appends its output to the file log.
func (g *Group) Start(name string, cmd *exec.Cmd, log string) (*Process, error) {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fault.Wrap(err, fault.Forbidden, "demo.start", log)
	}
	defer out.Close()
	earlier, err := out.Stat()
	if err != nil {
		return nil, fault.Wrap(err, fault.Forbidden, "demo.start", log)
	}

	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		return nil, &fault.Error{Code: fault.NotFound, Op: "demo.start", Subject: cmd.Path, Text: "cannot run " + cmd.Path + "; build it with make build", Err: err}
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the outcome is in ProcessState
		close(exited)
	}()

	p := &Process{Name: name, PID: cmd.Process.Pid, LogStart: earlier.Size(), Exited: exited, cmd: cmd}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.processes = append(g.processes, p)
	return p, nil
}

// Processes returns all processes of the group, including those that have ended.
func (g *Group) Processes() []*Process {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.processes)
}

// Kill ends all processes of the group.
func (g *Group) Kill() {
	for _, p := range g.Processes() {
		p.End(os.Kill)
	}
}

// Signal sends a signal. It fails if the process has ended.
func (p *Process) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

// End sends a signal, and waits until the process has ended.
func (p *Process) End(s os.Signal) {
	_ = p.Signal(s) // it may have ended before
	<-p.Exited
}

// Running reports whether the process has not ended.
func (p *Process) Running() bool { return p.State() == nil }

// State returns how the process has ended, or nil while it runs.
func (p *Process) State() *os.ProcessState {
	select {
	case <-p.Exited:
		return p.cmd.ProcessState
	default:
		return nil
	}
}

// Alive reports whether a process, which need not be a child, exists and is not a zombie.
func Alive(pid int) bool {
	if pid <= 0 || syscall.Kill(pid, 0) != nil {
		return false
	}

	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)) // without /proc, the signal's answer counts
	_, afterCommand, _ := bytes.CutLast(stat, []byte(") "))
	return !bytes.HasPrefix(afterCommand, []byte("Z"))
}

// Run runs a command to its end. Its error has the end of the output.
func Run(cmd *exec.Cmd) error {
	const shownBytes = 1000
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, bytes.TrimSpace(out[max(0, len(out)-shownBytes):]))
	}
	return nil
}
