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
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/modules"
	"muster/edges"
	"muster/internal/fault"
	"muster/internal/security/certs"
)

// Limits and defaults.
const (
	MaxNodes = 6      // nodes of a cluster
	MaxUsers = 50_000 // users that are made in one go
	step     = 10     // between the ports of two nodes
)

// Cluster is what cluster.json holds.
type Cluster struct {
	Domain string `json:"domain"`
	CA     string `json:"ca"` // PEM file of the authority that signed the nodes' certificates
	Admin  User   `json:"admin"`
	Users  []User `json:"users"`
	Nodes  []Node `json:"nodes"`
	People bool   `json:"people,omitempty"` // the users are a simulated company, whose members answer the first user

	// These are set only with People.
	Unfinished       bool   `json:"unfinished,omitempty"` // the setup has not ended; the next start continues it
	BackupPassphrase string `json:"backup_passphrase,omitempty"`

	dir string
}

// User is somebody who can log in.
type User struct {
	JID      string `json:"jid"`
	Password string `json:"password"`
}

// Node is one process of the cluster.
type Node struct {
	Name      string    `json:"name"`
	ID        uint32    `json:"id"`
	PID       int       `json:"pid"`
	Data      string    `json:"data"`
	Config    string    `json:"config"`
	Log       string    `json:"log"`
	Addresses Addresses `json:"addresses"`
}

// Addresses are host:port each.
type Addresses struct {
	Client    string `json:"client"`     // STARTTLS
	ClientTLS string `json:"client_tls"` // direct TLS
	HTTPS     string `json:"https"`
	Cluster   string `json:"cluster"`

	Edges map[string]string `json:"-"` // the other edges' listeners by name: "sip"; keys beside the ones above
}

// MarshalJSON implements json.Marshaler.
func (a Addresses) MarshalJSON() ([]byte, error) {
	all := map[string]string{"client": a.Client, "client_tls": a.ClientTLS, "https": a.HTTPS, "cluster": a.Cluster}
	maps.Copy(all, a.Edges)
	return json.Marshal(all)
}

// UnmarshalJSON implements json.Unmarshaler.
func (a *Addresses) UnmarshalJSON(b []byte) error {
	all := map[string]string{}
	if err := json.Unmarshal(b, &all); err != nil {
		return err
	}
	for name, to := range map[string]*string{"client": &a.Client, "client_tls": &a.ClientTLS, "https": &a.HTTPS, "cluster": &a.Cluster} {
		*to = all[name]
		delete(all, name)
	}
	a.Edges = all
	return nil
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

// file is where the description stands.
func file(dir string) string { return filepath.Join(dir, "cluster.json") }

// Load reads the description of the cluster in dir; NotFound if there is none.
func Load(dir string) (*Cluster, error) {
	b, err := os.ReadFile(file(dir))
	if errors.Is(err, os.ErrNotExist) {
		return nil, fault.New(fault.NotFound, "demo.load", dir, "there is no cluster in "+dir+"; create one with muster demo run --dir "+dir)
	}
	if err != nil {
		return nil, fault.Wrap(err, fault.Forbidden, "demo.load", dir)
	}
	c := &Cluster{dir: dir}
	if err := json.Unmarshal(b, c); err != nil {
		return nil, &fault.Error{Code: fault.BadRequest, Op: "demo.load", Subject: file(dir), Text: file(dir) + " is damaged; re-create it with muster demo run --clean", Err: err}
	}
	return c, nil
}

// save writes the description, whole or not at all.
func (c *Cluster) save() error {
	b, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return fault.Wrap(err, fault.Internal, "demo.save", c.dir)
	}
	tmp := file(c.dir) + ".new"
	if err := os.WriteFile(tmp, append(b, '\n'), 0o600); err != nil {
		return fault.Wrap(err, fault.Forbidden, "demo.save", c.dir)
	}
	return fault.Wrap(os.Rename(tmp, file(c.dir)), fault.Forbidden, "demo.save", c.dir)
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
		if os.RemoveAll(filepath.Dir(n.Config)) != nil {
			return
		}
	}

	for _, name := range []string{c.CA, filepath.Join(c.dir, marker), c.dir} {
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
	ca, err := certs.NewCA("Muster demo", time.Now())
	if err != nil {
		return nil, err
	}
	c := &Cluster{Domain: p.Domain, CA: filepath.Join(dir, "ca.pem"), dir: dir}
	for name, content := range map[string][]byte{filepath.Join(dir, marker): nil, c.CA: ca.PEM()} {
		if err := os.WriteFile(name, content, 0o644); err != nil {
			return nil, fault.Wrap(err, fault.Forbidden, "demo.run", name)
		}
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
		n, err := p.layNode(dir, i, cert, key)
		if err != nil {
			return nil, err
		}
		c.Nodes = append(c.Nodes, n)
	}
	return c, nil
}

func nodeName(i int) string { return "node" + strconv.Itoa(i+1) }

// layNode gives every node the same certificate: a browser in which somebody accepted it goes on at the next node by itself.
func (p Plan) layNode(dir string, i int, cert, key []byte) (Node, error) {
	name := nodeName(i)
	home := filepath.Join(dir, name)
	port := func(base int) string { return "127.0.0.1:" + strconv.Itoa(base+p.Ports+i*step) }
	n := Node{Name: name, Data: filepath.Join(home, "data"), Config: filepath.Join(home, "musterd.yaml"), Log: filepath.Join(home, "musterd.log"),
		Addresses: Addresses{Client: port(5222), ClientTLS: port(5223), HTTPS: port(8443), Cluster: port(7400)}}
	sections := n.layEdges(modules.Edges(), port)
	n.Addresses.Edges["turn"] = port(turnPort)
	if err := os.MkdirAll(n.Data, 0o700); err != nil {
		return n, fault.Wrap(err, fault.Forbidden, "demo.run", n.Data)
	}
	certFile, keyFile := filepath.Join(home, "cert.pem"), filepath.Join(home, "key.pem")
	if err := certs.WriteFiles(certFile, keyFile, cert, key); err != nil {
		return n, err
	}
	conf := fmt.Sprintf("data: data\nname: %s\ncluster:\n  listen: %s\nclient:\n  listen: %s\n  tls_listen: %s\nhttps:\n  listen: %s\ncertificates:\n  cert: cert.pem\n  key: key.pem\n%s",
		name, n.Addresses.Cluster, n.Addresses.Client, n.Addresses.ClientTLS, n.Addresses.HTTPS, sections)
	if err := os.WriteFile(n.Config, []byte(conf), 0o600); err != nil {
		return n, fault.Wrap(err, fault.Forbidden, "demo.run", n.Config)
	}
	_, err := bootstrap.Load(n.Config)
	return n, err
}

// layEdges gives the listeners of the other edges their addresses, and returns their sections of the bootstrap file.
func (n *Node) layEdges(list []edges.Edge, port func(base int) string) string {
	var sections strings.Builder
	n.Addresses.Edges = map[string]string{}
	for _, e := range list {
		if len(e.Listeners) == 0 {
			continue
		}
		fmt.Fprintf(&sections, "%s:\n", e.Name)
		for _, l := range e.Listeners {
			address := bootstrap.Off
			if l.Demo != 0 {
				address = port(l.Demo)
				n.Addresses.Edges[l.Name] = address
			}
			fmt.Fprintf(&sections, "  %s: %s\n", l.Key, address)
		}
	}
	return sections.String()
}
