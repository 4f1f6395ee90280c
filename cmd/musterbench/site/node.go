package site

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"path/filepath"
	"strconv"
	"time"

	"muster/cmd/internal/localcluster"
	"muster/cmd/internal/slapd"
	"muster/cmd/musterbench/client"
	"muster/internal/process/pause"
	"muster/internal/security/certs"
)

// node is the running server of a site.
type node struct {
	*localcluster.Node
	options  *Options
	log      io.Writer
	operator localcluster.User // logs in to the console
	password string            // of the LDAP users
	users    int               // LDAP users
	tls      *tls.Config
	web      *http.Client
	column   *column
}

// attach connects to the first node of a running demo cluster.
func attach(ctx context.Context, cluster *localcluster.Cluster, o *Options, log io.Writer) (*node, error) {
	config, err := client.TLSConfig(cluster.CA, cluster.Domain, client.Direct, false)
	if err != nil {
		return nil, err
	}

	forHTTPS := config.Clone()
	forHTTPS.NextProtos = nil
	cookies, _ := cookiejar.New(nil) // never fails
	n := &node{
		Node:     cluster.Nodes[0],
		options:  o,
		log:      log,
		operator: cluster.Admin,
		password: cmp.Or(o.Password, slapd.Password),
		tls:      config,
		web:      &http.Client{Jar: cookies, Transport: &http.Transport{TLSClientConfig: forHTTPS, MaxIdleConnsPerHost: workers}},
	}

	everybody := struct{ Groups []struct{ Members int } }{}
	if err := n.Admin.Operate(ctx, "usergroup.list", object{"search": "dept-all"}, &everybody); err != nil {
		return nil, err
	}
	if len(everybody.Groups) > 0 {
		n.users = everybody.Groups[0].Members
	}
	return n, nil
}

// withDirectory runs the LDAP directory of a running site while use runs.
func withDirectory(ctx context.Context, c *localcluster.Cluster, o *Options, s size, log io.Writer, use func(*node) error) error {
	n, err := attach(ctx, c, o, log)
	if err != nil {
		return err
	}
	ca, err := certs.NewCA("musterbench directory", time.Now())
	if err != nil {
		return err
	}

	host, port, _ := net.SplitHostPort(n.Addresses.HTTPS)
	https, _ := strconv.Atoi(port)
	address := net.JoinHostPort(host, strconv.Itoa(https+2)) // as for muster demo ldap
	directory := s.directory()

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	server, err := slapd.Start(ctx, filepath.Join(filepath.Dir(c.Dir), "ldap"), address, ca, directory)
	if err != nil {
		return err
	}

	err = n.useDirectory(ctx, server.URL, ca, directory)
	if err == nil {
		err = use(n)
	}
	stop()
	<-server.Done
	return err
}

// useDirectory synchronizes the users, so that the first pass after a start is not measured.
func (n *node) useDirectory(ctx context.Context, url string, ca *certs.CA, d slapd.Directory) error {
	if err := n.Admin.Operate(ctx, "directory.password", object{"password": slapd.ReaderPassword}, nil); err != nil {
		return err
	}
	err := n.Set(ctx,
		"ldap.authorities", string(ca.PEM()),
		"ldap.base", d.Base(),
		"ldap.bind_dn", d.Reader(),
		"ldap.groups_base", d.Groups(),
		"ldap.servers", url)
	if err != nil {
		return err
	}

	n.users = len(d.People)
	return n.step(ctx, "LDAP users", func() error { return n.syncUsers(ctx) })
}

// syncUsers retries, because a restarted node has found its directory down and backs off.
func (n *node) syncUsers(ctx context.Context) error {
	const retryFor, retryEvery = 2 * time.Minute, 2 * time.Second

	for start := time.Now(); ; {
		err := n.muster(ctx, "ldap", "sync-users")
		if err == nil || time.Since(start) > retryFor || pause.For(ctx, retryEvery) != nil {
			return err
		}
	}
}

func (n *node) muster(ctx context.Context, args ...string) error {
	return localcluster.Run(n.Muster(ctx, n.options.Bin, args...))
}

func (n *node) logf(format string, args ...any) {
	fmt.Fprintf(n.log, "%d users: %s\n", n.users, fmt.Sprintf(format, args...))
}
