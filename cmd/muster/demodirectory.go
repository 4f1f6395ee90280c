package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"muster/cmd/internal/callmanager"
	"muster/cmd/internal/demo"
	"muster/cmd/internal/slapd"
	"muster/internal/fault"
	"muster/internal/security/certs"
)

type demoDirectoryCmd struct {
	Dir   string `default:"run" help:"Directory of the demo cluster."`
	Users int    `default:"1000" help:"Number of generated LDAP users. They have the same names as the users of muster demo cucm."`
}

// Run starts two directory servers beside a demo cluster, and ends them when it is interrupted.
func (c *demoDirectoryCmd) Run(a *app) error {
	if c.Users < 0 || c.Users > callmanager.MaxPeople {
		return fault.New(fault.NotAcceptable, "demo.directory", "", fmt.Sprintf("--users must be 0 to %d", callmanager.MaxPeople))
	}
	cluster, err := demo.Load(c.Dir)
	if err != nil {
		return err
	}
	ca, err := certs.NewCA("Muster demo directory", time.Now())
	if err != nil {
		return err
	}
	d, folder := c.directory(cluster), filepath.Join(c.Dir, "directory")
	host, port, _ := net.SplitHostPort(cluster.Nodes[0].Addresses.HTTPS)
	console, _ := strconv.Atoi(port)
	var servers []*slapd.Server
	for i := range 2 {
		s, err := slapd.Start(a.ctx, filepath.Join(folder, fmt.Sprint("server", i+1)), net.JoinHostPort(host, strconv.Itoa(console+2+i)), ca, d)
		if err != nil {
			return err
		}
		servers = append(servers, s)
	}
	authority := filepath.Join(folder, "ca.pem")
	if err := os.WriteFile(authority, ca.PEM(), 0o644); err != nil {
		return fault.Wrap(err, fault.Internal, "demo.directory", authority)
	}
	c.describe(a, cluster, d, servers, authority)
	for i, s := range servers {
		<-s.Done
		fmt.Fprintf(a.out, "directory server %d has stopped\n", i+1)
	}
	return nil
}

// directory returns the people of the cluster, and those of the call manager that muster demo cucm plays.
func (c *demoDirectoryCmd) directory(cluster *demo.Cluster) slapd.Directory {
	d := slapd.Directory{Suffix: "dc=" + strings.ReplaceAll(cluster.Domain, ".", ",dc="), Teams: map[string][]string{}}
	for i, u := range cluster.Users {
		id, _, _ := strings.Cut(u.JID, "@")
		name := strings.ToUpper(id[:1]) + id[1:]
		d.People = append(d.People, slapd.Person{UserID: id, Name: name, Last: name, Mail: u.JID, Department: "Head Office", Phone: fmt.Sprint(8001 + i)})
		if i < 10 {
			d.Teams["team-Head Office"] = append(d.Teams["team-Head Office"], id)
		}
	}
	for _, p := range callmanager.New(callmanager.Options{People: c.Users, Named: unusual}).People() {
		d.People = append(d.People, slapd.Person{UserID: p.UserID, Name: p.First + " " + p.Last, Last: p.Last, Mail: p.Mail, Department: p.Department, Phone: p.Phone})
		if team := "team-" + p.Department; len(d.Teams[team]) < 10 {
			d.Teams[team] = append(d.Teams[team], p.UserID)
		}
	}
	return d
}

func (c *demoDirectoryCmd) describe(a *app, cluster *demo.Cluster, d slapd.Directory, servers []*slapd.Server, authority string) {
	say := func(format string, args ...any) { fmt.Fprintf(a.out, format+"\n", args...) }
	muster := fmt.Sprintf("%s --data %s", os.Args[0], cluster.Nodes[0].Data)
	say("Two LDAP servers with %d users listen on %s and %s. Every user's password is %s.", len(d.People), servers[0].URL, servers[1].URL, slapd.Password)
	say("\nThese commands enable LDAP authentication:")
	say("  %s settings set ldap.authorities -- \"$(cat %s)\"", muster, authority)
	say("  %s settings set ldap.base %s", muster, d.Base())
	say("  %s settings set ldap.bind_dn %s", muster, d.Reader())
	say("  echo %s | %s ldap password", slapd.ReaderPassword, muster)
	say("  %s settings set ldap.servers %s,%s", muster, servers[0].URL, servers[1].URL)
	if len(cluster.Users) > 0 {
		say("  %s user passwd %s --directory", muster, cluster.Users[0].JID)
	}
	say("\nThen:")
	say("  %s ldap test user00001      shows each step with each server", muster)
	say("  %s settings set ldap.groups_base %s", muster, d.Groups())
	say("  %s settings set ldap.groups '(cn=team-*)'      adds group members to each other's rosters", muster)
	say("  kill %d      stops the first server: logins fail over to the second", servers[0].PID)
	say("Ctrl-C stops both.")
}
