package main

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"muster/cmd/internal/bootstrap"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/replication"
	"muster/replication/pki"
)

// defaultConfig is the configuration file of the packaged service.
const defaultConfig = "/etc/muster/musterd.yaml"

const usualAdministrator = "admin"

type setupCmd struct {
	placement
	File string `placeholder:"FILE" help:"Run unattended, with the answers in this YAML file."`
}

func (setupCmd) alone() {}

// Run writes musterd.yaml, creates or joins a cluster, starts the server, creates the first administrator and
// configures the cluster. It skips the steps that an earlier run completed.
func (c setupCmd) Run(a *app, flags *cli) (err error) {
	q := &questions{a: a, in: bufio.NewReader(a.in)}
	if c.File != "" {
		if q.file, err = readSetupFile(c.File); err != nil {
			return err
		}
	}
	q.placement = placement{Site: cmp.Or(c.Site, q.file.Site), Witness: c.Witness || q.file.Witness}
	if a.config, err = filepath.Abs(cmp.Or(a.config, defaultConfig)); err != nil {
		return fault.Wrap(err, fault.BadRequest, "setup", "")
	}
	q.joining = q.file.Join != ""
	if existing, err := bootstrap.Load(a.config); err != nil || !pki.Exists(existing.Data) {
		if err := q.askMode(); err != nil {
			return err
		}
	}
	if _, err = os.Stat(a.config); !errors.Is(err, fs.ErrNotExist) {
		err = q.completeConfig()
	} else {
		err = q.writeConfig(flags.Data)
	}
	if err != nil {
		return err
	}
	conf, err := bootstrap.Load(a.config)
	if err != nil {
		return err
	}
	a.data, a.from, a.node = conf.Data, a.config, adminapi.NewClient(conf.Data)
	service := serviceUserOf(conf.Data)
	certificate, err := q.verifyFiles(conf, service)
	if err != nil {
		return err
	}
	if pki.Exists(conf.Data) {
		q.say("This node already belongs to a cluster.")
	} else {
		q.newNode = true
		err = q.createOrJoin(conf, certificate)
	}
	if err := cmp.Or(err, service.give()); err != nil {
		return err
	}
	if err := q.start(); err != nil {
		return err
	}
	return q.finish(conf, certificate)
}

// writeConfig writes musterd.yaml and the certificate files, once all answers about them are valid. data may be empty.
func (q *questions) writeConfig(data string) (err error) {
	conf, path := bootstrap.Default(), q.a.config
	conf.Data, err = filepath.Abs(cmp.Or(data, conf.Data))
	if err != nil {
		return fault.Wrap(err, fault.BadRequest, "setup", data)
	}

	service, folder := serviceUserOf(conf.Data), filepath.Dir(path)
	if err := q.file.validate(); err != nil {
		return err
	}
	if !service.canAccess(folder) {
		return service.noAccess(folder)
	}
	host, name, err := q.askNames(conf.Name)
	if err != nil {
		return err
	}
	files, err := q.provideCertificate(host, service)
	if err != nil {
		return err
	}
	text, err := yaml.Marshal(struct {
		Data, Name            string
		Cluster, Certificates map[string]string
	}{conf.Data, name, map[string]string{"advertise": net.JoinHostPort(host, "7400")}, files})
	if err != nil {
		return fault.Wrap(err, fault.Internal, "setup", path)
	}
	text = append([]byte("# Written by muster setup. muster cluster example shows all keys.\n"), text...)
	if err := errors.Join(os.WriteFile(path, text, 0o644), os.Chmod(path, 0o644)); err != nil {
		return cannotWrite(path, err)
	}
	q.say("Wrote %s.\n", path)
	return nil
}

// completeConfig adds a certificate to an existing musterd.yaml that names none, because musterd does not start without one.
func (q *questions) completeConfig() error {
	path := q.a.config
	conf, err := bootstrap.Load(path)
	if err != nil {
		return err
	}
	if conf.Cert != "" {
		q.say("Using the existing configuration file %s for the host name, node name and certificate.", path)
		return nil
	}
	q.say("Using the existing configuration file %s for the host name and node name.", path)
	missing := path + " names no server certificate, so musterd would not start: set certificates.cert and certificates.key"
	// Answers on standard input count on a fixed sequence of questions.
	if _, terminal := q.terminal(); !terminal && !q.unattended() {
		q.say("Warning: %s", missing)
		return nil
	}
	text, err := os.ReadFile(path)
	if err := cmp.Or(err, q.file.validate()); err != nil {
		return err
	}
	// A section cannot be appended to a file that has an empty one, or is in flow style.
	var probe struct{ Certificates bool }
	if yaml.Unmarshal([]byte(string(text)+"\ncertificates: true"), &probe) != nil || !probe.Certificates {
		return fault.New(fault.BadRequest, "setup", path, missing)
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return cannotWrite(path, err)
	}
	defer file.Close()
	host, _, _ := net.SplitHostPort(conf.ClusterAdvertise)
	files, err := q.provideCertificate(host, serviceUserOf(conf.Data))
	if err != nil {
		return err
	}
	section, _ := yaml.Marshal(map[string]any{"certificates": files}) // only strings
	if _, err := file.WriteString("\n" + string(section)); err != nil {
		return cannotWrite(path, err)
	}
	q.say("Added the certificate to %s.\n", path)
	return nil
}

func (q *questions) askNames(defaultName string) (host, name string, err error) {
	if host = q.file.Host; host == "" {
		host = qualifiedHostName(q.a.ctx)
	}
	host, err = q.ask(question{key: "host", text: "Host name or IP address at which other nodes and clients reach this machine", usual: host, check: isHost})
	if err != nil {
		return "", "", err
	}
	name, _, qualified := strings.Cut(strings.ToLower(host), ".")
	if net.ParseIP(host) != nil {
		name = defaultName
	} else if !qualified {
		q.say("Warning: %s is not a fully qualified name, so clients cannot resolve it from SRV records.", host)
	}
	name, err = q.ask(question{key: "name", answer: q.file.Name, text: "Name of this node in the cluster", usual: name, check: isNodeName})
	return host, name, err
}

func cannotWrite(path string, err error) error {
	return &fault.Error{Code: fault.Forbidden, Op: "setup", Subject: path, Text: "cannot write " + path + ": run this as root, or specify another configuration file with --config", Err: err}
}

func (q *questions) createOrJoin(conf bootstrap.Config, certificate *tls.Certificate) error {
	if err := q.file.validate(); err != nil {
		return err
	}
	if q.joining {
		return q.retry(func() error { return q.join(conf) })
	}
	host, _, _ := net.SplitHostPort(conf.ClusterAdvertise)
	if err := q.askDomain(host); err != nil {
		return err
	}
	q.warnAboutCertificate(conf, certificate)
	name, err := q.ask(question{answer: q.file.ClusterName, text: "Display name of the cluster", usual: strings.Split(q.domain, ".")[0], check: func(string) error { return nil }})
	if err != nil {
		return err
	}
	if _, err := replication.Init(replication.InitOptions{Dir: conf.Data, ClusterName: name, Node: q.member(conf), Domain: q.domain}); err != nil {
		return err
	}
	q.say("\nCreated the cluster %s for %s.", name, q.domain)
	return nil
}

func (q *questions) join(conf bootstrap.Config) error {
	address, err := q.ask(question{key: "join", answer: q.file.Join, text: "Cluster address of a running node, such as im1.example.com:7400", check: isJoinAddress})
	if err != nil {
		return err
	}
	text, err := q.file.secret("token", q.file.Token)
	if err == nil {
		text, err = q.ask(question{key: "token", answer: text, text: "Join token (run muster node token on that node)", check: isJoinToken})
	}
	if err != nil {
		return err
	}
	token, _ := pki.ParseToken(text) // checked above
	id, err := replication.Join(q.a.ctx, replication.JoinOptions{Dir: conf.Data, Addr: address, Token: token, Node: q.member(conf)})
	if err != nil {
		return err
	}
	q.say("\n%s is node %d of the cluster.", conf.Name, id.NodeID)
	warnOfPair(q.a.errs, id)
	return nil
}

// finish runs the steps that need the server.
func (q *questions) finish(conf bootstrap.Config, certificate *tls.Certificate) error {
	a := q.a
	if err := (&nodeWaitCmd{For: time.Hour}).Run(a); err != nil {
		return err
	}
	page, err := call(a, adminapi.OpUserList, adminapi.ListUsers{Limit: 1})
	if err != nil {
		return err
	}
	if len(page.Users) == 0 && !q.joining {
		if err := q.shareCertificate(conf.Cert, certificate); err != nil {
			return err
		}
		if err := q.createAdministrator(); err != nil {
			return err
		}
	}
	if err := q.offerTURN(conf.Name); err != nil {
		return err
	}
	if err := q.configure(conf); err != nil {
		return err
	}
	if q.file.Configuration != "" {
		if err := (&configApplyCmd{File: q.file.Configuration}).Run(a); err != nil {
			return err
		}
	}
	if err := q.reportCertificate(); err != nil {
		return err
	}
	q.say("\nDNS records that clients and remote servers need to find this cluster:\n")
	if err := (&domainListCmd{DNS: true}).Run(a); err != nil {
		return err
	}
	if https := conf.Listeners()["https"]; https != "" {
		q.say("\nhttps://%s/ is the web console. muster status shows the cluster status.", https)
	}
	if q.member(conf).Witness {
		return nil
	}
	q.say("")
	return (&checklistListCmd{}).Run(a)
}

// configure runs the steps that concern the whole cluster.
func (q *questions) configure(conf bootstrap.Config) error {
	s := &site{questions: q, conf: conf, previous: map[string]string{}}
	if q.member(conf).Witness {
		return nil
	}
	if err := s.load(); err != nil {
		return err
	}
	if q.joining {
		s.warn(s.joinBackups())
	}
	if q.unattended() || q.joining {
		return s.applyFile()
	}

	status, err := call(q.a, adminapi.OpClusterStatus, operation.None{})
	if err != nil {
		return err
	}
	if len(status.Domains) > 0 {
		q.domain = status.Domains[0]
	}
	if err := s.converse(); err != nil {
		return err
	}
	return s.save()
}

func (q *questions) createAdministrator() error {
	name, err := q.ask(question{key: "administrator", answer: q.file.Administrator, text: "\nName of the first administrator", usual: usualAdministrator, check: isUserName})
	if err != nil {
		return err
	}
	password, err := q.file.secret("password", q.file.Password)
	if err != nil {
		return err
	}
	q.administrator = name
	a := *q.a
	a.in = strings.NewReader(password)
	return (&userCreateCmd{User: name, Admin: true, Stdin: q.unattended()}).Run(&a)
}
