// Package slapd runs an OpenLDAP server with fictional users, as the LDAP directory of a demo cluster. `muster demo
// directory` calls it. Each server listens on the loopback interface only and has its own data directory.
package slapd

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/fault"
	"muster/internal/security/certs"
)

// Passwords of a directory that nobody but this machine reaches.
const (
	Password       = "in-the-directory" // everybody's
	ReaderPassword = "muster-reads"     // that of Reader
)

// Person is somebody in the directory.
type Person struct{ UserID, Name, Last, Mail, Department, Phone string }

// Directory is what every server holds.
type Directory struct {
	Suffix string // dc=example,dc=test
	People []Person
	Teams  map[string][]string // user ids
}

// Base is where people are.
func (d Directory) Base() string { return "ou=people," + d.Suffix }

// Groups is where teams are.
func (d Directory) Groups() string { return "ou=groups," + d.Suffix }

// Reader is the account that may read all of it.
func (d Directory) Reader() string { return "cn=muster," + d.Suffix }

// Server is a running server.
type Server struct {
	URL  string
	PID  int
	Done <-chan struct{} // closed when it has ended
}

// configuration names nothing outside the server's folder but the schemas and modules that the package brings.
const configuration = `include %[2]s/core.schema
include %[2]s/cosine.schema
include %[2]s/inetorgperson.schema
modulepath %[3]s
moduleload back_mdb
pidfile %[1]s/slapd.pid
TLSCertificateFile %[1]s/cert.pem
TLSCertificateKeyFile %[1]s/key.pem
database mdb
maxsize 1073741824
suffix "%[4]s"
rootdn "cn=root,%[4]s"
directory %[1]s/db
limits dn.exact="cn=muster,%[4]s" size=unlimited
access to attrs=userPassword by anonymous auth by * none
access to * by users read by * none
index objectClass,uid,entryUUID eq
index cn,displayName,givenName,sn,mail eq,sub
dbnosync
`

// places are where packages put OpenLDAP's schemas and modules: Debian's and Red Hat's.
var places = [][2]string{{"/etc/ldap/schema", "/usr/lib/ldap"}, {"/etc/openldap/schema", "/usr/lib64/openldap"}}

// find returns a program, also where an ordinary user's PATH does not lead.
func find(name string) (string, error) {
	for _, try := range []string{name, "/usr/sbin/" + name, "/usr/libexec/" + name} {
		if path, err := exec.LookPath(try); err == nil {
			return path, nil
		}
	}
	return "", fault.New(fault.NotFound, "slapd.start", name, "OpenLDAP's server is not installed here (Debian: apt-get install slapd)")
}

// Start fills a new server in dir, which is emptied, and starts it at address. ctx ends it.
func Start(ctx context.Context, dir, address string, ca *certs.CA, d Directory) (*Server, error) {
	add, err := find("slapadd")
	if err != nil {
		return nil, err
	}
	program, err := find("slapd")
	if err != nil {
		return nil, err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, fault.Wrap(err, fault.Internal, "slapd.start", dir)
	}
	if c, err := net.DialTimeout("tcp", address, time.Second); err == nil {
		_ = c.Close()
		return nil, fault.New(fault.Conflict, "slapd.start", address, "a server listens on "+address+" already: is muster demo ldap running elsewhere, or did it leave a slapd process behind?")
	}
	conf := filepath.Join(dir, "slapd.conf")
	if err := prepare(dir, conf, ca, d); err != nil {
		return nil, err
	}
	fill := exec.CommandContext(ctx, add, "-q", "-f", conf)
	fill.Stdin = bytes.NewReader(d.ldif())
	if out, err := fill.CombinedOutput(); err != nil {
		return nil, &fault.Error{Code: fault.Internal, Op: "slapd.fill", Subject: dir, Text: "slapadd fails: " + strings.TrimSpace(string(out)), Err: err}
	}
	var said bytes.Buffer
	run := exec.CommandContext(ctx, program, "-f", conf, "-h", "ldap://"+address, "-d", "0")
	run.Stderr = &said
	run.Cancel = func() error { return run.Process.Signal(os.Interrupt) }
	run.WaitDelay = 10 * time.Second
	if err := run.Start(); err != nil {
		return nil, fault.Wrap(err, fault.Internal, "slapd.start", program)
	}
	done := make(chan struct{})
	go func() {
		_ = run.Wait() // how it ended does not matter: it is said that it did
		close(done)
	}()
	for {
		if c, err := net.DialTimeout("tcp", address, time.Second); err == nil {
			_ = c.Close()
			return &Server{URL: "ldap://" + address, PID: run.Process.Pid, Done: done}, nil
		}
		select {
		case <-done:
			return nil, fault.New(fault.Unavailable, "slapd.start", address, "slapd does not start at "+address+": "+strings.TrimSpace(said.String()))
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// prepare makes the folder of a server.
func prepare(dir, conf string, ca *certs.CA, d Directory) error {
	err := errors.Join(os.RemoveAll(dir), os.MkdirAll(filepath.Join(dir, "db"), 0o700))
	if err != nil {
		return fault.Wrap(err, fault.Internal, "slapd.prepare", dir)
	}
	cert, key, err := ca.Issue(time.Now())
	if err == nil {
		err = certs.WriteFiles(filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"), cert, key)
	}
	if err != nil {
		return err
	}
	for _, p := range places {
		if _, err := os.Stat(p[0]); err == nil {
			return os.WriteFile(conf, fmt.Appendf(nil, configuration, dir, p[0], p[1], d.Suffix), 0o600)
		}
	}
	return fault.New(fault.NotFound, "slapd.prepare", places[0][0], "OpenLDAP's schemas are not in "+places[0][0]+": install its server from your system's packages")
}

// ldif returns the entries, every value in base64, so that any name is right.
func (d Directory) ldif() []byte {
	var b bytes.Buffer
	entry := func(dn string, pairs ...string) {
		line := func(name, value string) {
			if value != "" {
				fmt.Fprintf(&b, "%s:: %s\n", name, base64.StdEncoding.EncodeToString([]byte(value)))
			}
		}
		line("dn", dn)
		// Replicas agree on entryUUID. With random ones, each user would count as re-created after a failover.
		id := sha256.Sum256([]byte(dn))
		line("entryUUID", fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:16]))
		for i := 0; i < len(pairs); i += 2 {
			line(pairs[i], pairs[i+1])
		}
		b.WriteByte('\n')
	}
	first, _, _ := strings.Cut(strings.TrimPrefix(d.Suffix, "dc="), ",")
	entry(d.Suffix, "objectClass", "dcObject", "objectClass", "organization", "o", first, "dc", first)
	entry(d.Reader(), "objectClass", "applicationProcess", "objectClass", "simpleSecurityObject", "cn", "muster", "userPassword", ReaderPassword)
	entry(d.Base(), "objectClass", "organizationalUnit", "ou", "people")
	entry(d.Groups(), "objectClass", "organizationalUnit", "ou", "groups")
	known := map[string]string{}
	for _, p := range d.People {
		id := strings.ToLower(p.UserID) // a directory does not tell Ada from ada
		if known[id] != "" {
			continue
		}
		known[id] = "uid=" + ldap.EscapeDN(p.UserID) + "," + d.Base()
		entry(known[id], "objectClass", "inetOrgPerson", "uid", p.UserID, "cn", p.Name, "displayName", p.Name, "sn", p.Last, "mail", p.Mail, "ou", p.Department, "telephoneNumber", p.Phone, "userPassword", Password)
	}
	for team, ids := range d.Teams { // order: of entries that do not refer to each other
		pairs := []string{"objectClass", "groupOfNames", "cn", team}
		for _, id := range ids {
			if dn := known[strings.ToLower(id)]; dn != "" {
				pairs = append(pairs, "member", dn)
			}
		}
		entry("cn="+ldap.EscapeDN(team)+","+d.Groups(), pairs...)
	}
	return b.Bytes()
}
