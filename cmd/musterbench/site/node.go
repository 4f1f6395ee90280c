package site

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"muster/cmd/internal/demo"
	"muster/cmd/internal/slapd"
	"muster/cmd/musterbench/client"
	"muster/edges/http/adminapi"
	"muster/internal/process/pause"
	"muster/internal/security/certs"
)

// node is the running server of a site.
type node struct {
	demo.Node
	options  *Options
	log      io.Writer
	operator demo.User // logs in to the console
	password string    // of the LDAP users
	users    int       // LDAP users
	admin    *adminapi.Client
	tls      *tls.Config
	web      *http.Client
	column   *column
}

// attach connects to the first node of a running demo cluster.
func attach(ctx context.Context, dir string, o *Options, log io.Writer) (*node, error) {
	cluster, err := demo.Load(dir)
	if err != nil {
		return nil, err
	}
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
		admin:    adminapi.NewClient(cluster.Nodes[0].Data),
		tls:      config,
		web:      &http.Client{Jar: cookies, Transport: &http.Transport{TLSClientConfig: forHTTPS, MaxIdleConnsPerHost: workers}},
	}

	everybody := struct{ Groups []struct{ Members int } }{}
	if err := n.admin.Operate(ctx, "usergroup.list", object{"search": "dept-all"}, &everybody); err != nil {
		return nil, err
	}
	if len(everybody.Groups) > 0 {
		n.users = everybody.Groups[0].Members
	}
	return n, nil
}

// withNode runs a demo cluster of one node and its LDAP directory while use runs.
func withNode(ctx context.Context, dir string, o *Options, s size, log io.Writer, use func(*node) error) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}

	ctx, stop := context.WithCancel(ctx)
	runner := &demo.Runner{
		Plan:   demo.Plan{Dir: dir, Domain: domain, Nodes: 1, Ports: o.Ports},
		Binary: filepath.Join(o.Bin, "musterd"),
		Out:    io.Discard,
		Up:     make(chan struct{}),
	}
	var runError error
	ended := make(chan struct{})
	go func() {
		runError = runner.Run(ctx)
		close(ended)
	}()

	select {
	case <-runner.Up:
		err = withDirectory(ctx, dir, o, s, log, use)
	case <-ended:
	}

	stop()
	<-ended
	return errors.Join(err, runError)
}

func withDirectory(ctx context.Context, dir string, o *Options, s size, log io.Writer, use func(*node) error) error {
	n, err := attach(ctx, dir, o, log)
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
	server, err := slapd.Start(ctx, filepath.Join(filepath.Dir(dir), "ldap"), address, ca, directory)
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
	if err := n.admin.Operate(ctx, "directory.password", object{"password": slapd.ReaderPassword}, nil); err != nil {
		return err
	}
	err := n.set(ctx,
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

// set takes pairs of a setting's name and its value.
func (n *node) set(ctx context.Context, settings ...string) error {
	for i := 0; i < len(settings); i += 2 {
		change := adminapi.SetSetting{Name: settings[i], Body: adminapi.SettingChange{Value: settings[i+1]}}
		if _, err := adminapi.OpSettingsSet.Do(ctx, n.admin, change); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(n.options.Bin, "muster"), args...)
	cmd.Env = append(os.Environ(), "MUSTER_DATA="+n.Data)
	return cmd
}

func (n *node) muster(ctx context.Context, args ...string) error {
	const shownBytes = 400
	if out, err := n.command(ctx, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("muster %s %s: %w: %s", args[0], args[1], err, bytes.TrimSpace(out[max(0, len(out)-shownBytes):]))
	}
	return nil
}

func (n *node) logf(format string, args ...any) {
	fmt.Fprintf(n.log, "%d users: %s\n", n.users, fmt.Sprintf(format, args...))
}
