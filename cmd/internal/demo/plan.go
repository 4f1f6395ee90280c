// Package demo runs a cluster of real processes on the local machine. It creates the certificates, configuration files,
// cluster, administrator and users, starts the nodes, and describes the result in cluster.json. On request, it also
// finishes the installation and simulates a company, whose users are XMPP clients that answer a visitor.
//
// Callers: `muster demo`, which `make run` and `make run-node` call, and test suites through them. Invariants:
// cluster.json has each node's location and latest process ID; a directory that this package did not create is never
// deleted; passwords are random and stored only in cluster.json, which only its owner can read; the demo never
// logs in as the visitor.
package demo

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/localcluster"
	"muster/cmd/internal/modules"
	"muster/internal/fault"
)

// Limits and defaults.
const (
	MaxNodes = 6      // nodes of a cluster
	MaxUsers = 50_000 // users that are made in one go
)

// Cluster is what cluster.json holds.
type Cluster struct {
	localcluster.Cluster
	People bool `json:"people,omitempty"` // the users are a simulated company, whose members answer the first user

	// These are set only with People.
	Unfinished       bool   `json:"unfinished,omitempty"` // the setup has not ended; the next start continues it
	BackupPassphrase string `json:"backup_passphrase,omitempty"`
}

// Plan says what cluster to make.
type Plan struct {
	Dir    string // everything is below it
	Domain string
	Nodes  int
	Users  int // user1..userN; 0: alice, bob and carol
	Ports  int // added to every port

	People bool // a simulated company on a fully installed cluster, instead of Users
}

// Load reads the description of the cluster in dir; NotFound if there is none.
func Load(dir string) (*Cluster, error) {
	c := &Cluster{Dir: dir}
	if err := c.Load(c); err != nil {
		return nil, err
	}
	return c, nil
}

// save writes the description, whole or not at all.
func (c *Cluster) save() error {
	b, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return fault.Wrap(err, fault.Internal, "demo.save", c.Dir)
	}
	tmp := localcluster.File(c.Dir) + ".new"
	if err := os.WriteFile(tmp, append(b, '\n'), 0o600); err != nil {
		return fault.Wrap(err, fault.Forbidden, "demo.save", c.Dir)
	}
	return fault.Wrap(os.Rename(tmp, localcluster.File(c.Dir)), fault.Forbidden, "demo.save", c.Dir)
}

// setPID notes a node's process, in what the file says by now: another demo process may have written it.
func setPID(dir string, i, pid int) error {
	c, err := Load(dir)
	if err != nil {
		return err
	}
	c.Nodes[i].PID = pid
	return c.save()
}

// Clean removes what an earlier run left in dir. It refuses a folder that demo did not make.
func Clean(dir string) error {
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if _, err := os.Stat(filepath.Join(dir, marker)); err != nil {
		return fault.New(fault.Forbidden, "demo.clean", dir, dir+" was not created by muster demo and is left unchanged; remove it or choose another directory")
	}
	if c, err := Load(dir); err == nil {
		if err := c.requireStopped(); err != nil {
			return err
		}
	}
	return fault.Wrap(os.RemoveAll(dir), fault.Forbidden, "demo.clean", dir)
}

// discard removes what lay has written, so that the next run creates a cluster again. If that fails, the marker stays,
// and the next run asks for --clean.
func (c *Cluster) discard() {
	for _, n := range c.Nodes {
		if os.RemoveAll(n.Dir()) != nil {
			return
		}
	}

	for _, name := range []string{c.CA, filepath.Join(c.Dir, marker), c.Dir} {
		_ = os.Remove(name) // a directory with other files stays
	}
}

// marker shows that demo made a folder.
const marker = ".muster-demo"

func (p Plan) check() error {
	switch {
	case p.Nodes < 1 || p.Nodes > MaxNodes:
		return fault.New(fault.NotAcceptable, "demo.run", "", fmt.Sprintf("--nodes must be 1 to %d", MaxNodes))
	case p.Users < 0 || p.Users > MaxUsers:
		return fault.New(fault.NotAcceptable, "demo.run", "", fmt.Sprintf("--users must be 0 to %d", MaxUsers))
	}
	return nil
}

// lay writes folders, certificates and bootstrap files of a new cluster.
func (p Plan) lay() (*Cluster, error) {
	if err := p.check(); err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(p.Dir)
	if err != nil {
		return nil, fault.Wrap(err, fault.BadRequest, "demo.run", p.Dir)
	}
	if _, err := os.Stat(filepath.Join(dir, marker)); err == nil {
		return nil, fault.New(fault.Conflict, "demo.run", dir, dir+" contains an incomplete cluster; re-create it with muster demo run --clean (with make run, add CLEAN=1)")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fault.Wrap(err, fault.Forbidden, "demo.run", dir)
	}
	if err := os.WriteFile(filepath.Join(dir, marker), nil, 0o644); err != nil {
		return nil, fault.Wrap(err, fault.Forbidden, "demo.run", dir)
	}

	c := &Cluster{Domain: p.Domain, Dir: dir}
	ca, err := c.NewCA("Muster demo")
	if err != nil {
		return nil, err
	}
	names := []string{p.Domain}
	for i := range p.Nodes {
		names = append(names, nodeName(i))
	}
	if p.People {
		names = append(names, "*."+p.Domain) // the services and nodes, which the installation checklist requires
	}
	cert, key, err := ca.Issue(time.Now(), names...)
	if err != nil {
		return nil, err
	}
	cert = append(cert, ca.PEM()...)
	for i := range p.Nodes {
		if err := p.layNode(c, i, cert, key); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func nodeName(i int) string { return "node" + strconv.Itoa(i+1) }

// layNode gives every node the same certificate: a browser in which somebody accepted it goes on at the next node by itself.
func (p Plan) layNode(c *Cluster, i int, cert, key []byte) error {
	addresses, sections := p.listeners(i, modules.Edges())
	n := c.Add(nodeName(i), addresses)
	if err := n.Configure("", sections); err != nil {
		return err
	}
	if err := n.WriteCertificate(cert, key); err != nil {
		return err
	}

	_, err := bootstrap.Load(n.Config)
	return err
}
