// Package localcluster runs the nodes of a cluster as processes on this machine. It writes their configuration, and
// starts, signals, awaits and calls them.
//
// Callers: `muster demo`, musterbench, and the crash and chaos tests. Invariant: a node's files are in the directory
// of its name, and its configuration file names them by relative paths, so a stopped cluster can be copied.
package localcluster

import (
	"encoding/json"
	"errors"
	"maps"
	"net"
	"os"
	"path/filepath"
	"time"

	"muster/internal/fault"
	"muster/internal/security/certs"
)

// Cluster is a set of nodes in one directory. Its JSON form is cluster.json.
type Cluster struct {
	Domain string  `json:"domain"`
	CA     string  `json:"ca"` // PEM file of the CA that signed the nodes' certificates
	Admin  User    `json:"admin"`
	Users  []User  `json:"users"`
	Nodes  []*Node `json:"nodes"`

	Dir   string     `json:"-"`
	Group `json:"-"` // the processes that this program has started for it
}

// User is an account.
type User struct {
	JID      string `json:"jid"`
	Password string `json:"password"`
}

// Addresses are those of a node's listeners, as host:port.
type Addresses struct {
	Client    string // STARTTLS
	ClientTLS string // direct TLS
	HTTPS     string
	Cluster   string

	Edges map[string]string // the other listeners by name, such as "sip"
}

// NewAddresses asks address for each listener that every node has, given the listener's standard port.
func NewAddresses(address func(standardPort int) string) Addresses {
	return Addresses{Client: address(5222), ClientTLS: address(5223), HTTPS: address(8443), Cluster: address(7400)}
}

func (a Addresses) byName() map[string]string {
	all := map[string]string{"client": a.Client, "client_tls": a.ClientTLS, "https": a.HTTPS, "cluster": a.Cluster}
	maps.Copy(all, a.Edges)
	return all
}

// CheckFree fails unless it can listen on every address.
func (a Addresses) CheckFree() error {
	for _, address := range a.byName() {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			return err
		}
		_ = listener.Close() // it has accepted nothing
	}
	return nil
}

// MarshalJSON implements json.Marshaler. All listeners are members of one object.
func (a Addresses) MarshalJSON() ([]byte, error) { return json.Marshal(a.byName()) }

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

// NewCA creates a CA for the nodes' certificates, and writes its certificate to the file c.CA.
func (c *Cluster) NewCA(name string) (*certs.CA, error) {
	ca, err := certs.NewCA(name, time.Now())
	if err != nil {
		return nil, err
	}

	c.CA = filepath.Join(c.Dir, "ca.pem")
	return ca, fault.Wrap(os.WriteFile(c.CA, ca.PEM(), 0o644), fault.Forbidden, "demo.run", c.CA)
}

// Add adds a node. Its files do not exist before Node.Configure.
func (c *Cluster) Add(name string, addresses Addresses) *Node {
	n := &Node{Name: name, Addresses: addresses}
	n.locate(c)
	c.Nodes = append(c.Nodes, n)
	return n
}

// File returns the path of cluster.json in dir.
func File(dir string) string { return filepath.Join(dir, "cluster.json") }

// Load reads the cluster.json of c.Dir into description, which is c or embeds it. Without that file, the error is
// NotFound.
func (c *Cluster) Load(description any) error {
	file := File(c.Dir)
	text, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return fault.New(fault.NotFound, "demo.load", c.Dir, "there is no cluster in "+c.Dir+"; create one with muster demo run --dir "+c.Dir)
	}
	if err != nil {
		return fault.Wrap(err, fault.Forbidden, "demo.load", c.Dir)
	}

	if err := json.Unmarshal(text, description); err != nil {
		return &fault.Error{Code: fault.BadRequest, Op: "demo.load", Subject: file, Text: file + " is damaged; re-create it with muster demo run --clean", Err: err}
	}
	for _, n := range c.Nodes {
		n.attach(c)
	}
	return nil
}

// Open reads the cluster in dir, which may be a copy: it ignores the paths in cluster.json.
func Open(dir string) (*Cluster, error) {
	c := &Cluster{Dir: dir}
	if err := c.Load(c); err != nil {
		return nil, err
	}

	c.CA = filepath.Join(dir, "ca.pem")
	for _, n := range c.Nodes {
		n.locate(c)
	}
	return c, nil
}
