package localcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/security/certs"
)

// StopTime is how long a node may take from SIGTERM to its end.
const StopTime = 20 * time.Second

const pollStep = 20 * time.Millisecond

// Node is a member of a cluster, across restarts.
type Node struct {
	Name      string    `json:"name"`
	ID        uint32    `json:"id"`
	PID       int       `json:"pid"` // of its latest process
	Data      string    `json:"data"`
	Config    string    `json:"config"`
	Log       string    `json:"log"`
	Addresses Addresses `json:"addresses"`

	Admin   *adminapi.Client     `json:"-"` // of its admin socket
	Env     []string             `json:"-"` // added to the environment of musterd and muster
	Attr    *syscall.SysProcAttr `json:"-"` // of musterd
	Process *Process             `json:"-"` // the latest; nil if this program did not start it

	cluster *Cluster
}

// Dir returns the directory of the node's files.
func (n *Node) Dir() string { return filepath.Dir(n.Config) }

// attach completes a node whose paths are set.
func (n *Node) attach(c *Cluster) { n.cluster, n.Admin = c, adminapi.NewClient(n.Data) }

// locate sets the node's paths below the directory of c.
func (n *Node) locate(c *Cluster) {
	dir := filepath.Join(c.Dir, n.Name)
	n.Data = filepath.Join(dir, "data")
	n.Config = filepath.Join(dir, "musterd.yaml")
	n.Log = filepath.Join(dir, "musterd.log")
	n.attach(c)
}

const configuration = `data: data
name: %s
cluster:
  listen: %s
%sclient:
  listen: %s
  tls_listen: %s
https:
  listen: %s
certificates:
  cert: cert.pem
  key: key.pem
%s`

// Configure creates the node's directories and its configuration file, which ends with the YAML of more. Unless
// advertise is empty, the other nodes reach this one at that address.
func (n *Node) Configure(advertise, more string) error {
	if err := os.MkdirAll(n.Data, 0o700); err != nil {
		return fault.Wrap(err, fault.Forbidden, "demo.run", n.Data)
	}

	if advertise != "" {
		advertise = "  advertise: " + advertise + "\n"
	}
	a := n.Addresses
	text := fmt.Appendf(nil, configuration, n.Name, a.Cluster, advertise, a.Client, a.ClientTLS, a.HTTPS, more)
	return fault.Wrap(os.WriteFile(n.Config, text, 0o600), fault.Forbidden, "demo.run", n.Config)
}

// WriteCertificate writes the files of the node's server certificate.
func (n *Node) WriteCertificate(certPEM, keyPEM []byte) error {
	return certs.WriteFiles(filepath.Join(n.Dir(), "cert.pem"), filepath.Join(n.Dir(), "key.pem"), certPEM, keyPEM)
}

// Start starts the node. command is the path of musterd, after any program that is to run it.
func (n *Node) Start(command ...string) error {
	cmd := exec.Command(command[0], slices.Concat(command[1:], []string{"--config", n.Config})...)
	cmd.Env, cmd.SysProcAttr = append(os.Environ(), n.Env...), n.Attr
	p, err := n.cluster.Start(n.Name, cmd, n.Log)
	if err != nil {
		return err
	}

	n.Process, n.PID = p, p.PID
	return nil
}

// Muster returns a command of the CLI in the directory bin, for this node.
func (n *Node) Muster(ctx context.Context, bin string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(bin, "muster"), append([]string{"--config", n.Config}, args...)...)
	cmd.Env = append(os.Environ(), n.Env...)
	return cmd
}

// Running reports whether the node's latest process has not ended.
func (n *Node) Running() bool {
	if n.Process != nil {
		return n.Process.Running()
	}
	return Alive(n.PID)
}

// Stop sends SIGTERM and waits until the node has ended. A node that takes too long is killed, which is an error.
func (n *Node) Stop() error {
	if !n.Running() {
		return nil
	}
	if err := syscall.Kill(n.PID, syscall.SIGTERM); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fault.Wrap(err, fault.Forbidden, "demo.stop", n.Name)
	}

	for end := time.Now().Add(StopTime); time.Now().Before(end); time.Sleep(pollStep) {
		if !n.Running() {
			return nil
		}
	}
	_ = syscall.Kill(n.PID, syscall.SIGKILL) // it may have ended just now
	return fault.New(fault.Timeout, "demo.stop", n.Name, fmt.Sprintf("%s did not stop within %s and was killed", n.Name, StopTime))
}

// Await polls until done returns true. It fails with Unavailable if the node's process ends, and with Timeout after
// limit or when ctx ends. failure then follows the node's name, as in "is not ready".
func (n *Node) Await(ctx context.Context, limit time.Duration, failure string, done func(context.Context) bool) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var exited <-chan struct{}
	if n.Process != nil {
		exited = n.Process.Exited
	}

	for !done(ctx) {
		select {
		case <-exited:
			return fault.New(fault.Unavailable, "demo.start", n.Name, fmt.Sprintf("%s ended (%v); its messages are in %s", n.Name, n.Process.State(), n.Log))
		case <-ctx.Done():
			return fault.New(fault.Timeout, "demo.start", n.Name, fmt.Sprintf("%s %s within %s; its messages are in %s", n.Name, failure, limit, n.Log))
		case <-time.After(pollStep):
		}
	}
	return nil
}
