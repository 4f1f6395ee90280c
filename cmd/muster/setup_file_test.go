package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/nodetest"
	"muster/internal/fault"
	"muster/internal/security/certs"
)

func (p *place) write(name, content string) string {
	p.t.Helper()
	path := filepath.Join(p.dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		p.t.Fatal(err)
	}
	return path
}

func (p *place) useCertificate(chain, key []byte, err error) {
	p.t.Helper()
	text, readErr := os.ReadFile(p.config)
	if err != nil || readErr != nil {
		p.t.Fatal(err, readErr)
	}
	p.write("cert.pem", string(chain)+string(key))
	p.write("musterd.yaml", string(text)+"certificates: {cert: cert.pem}\n")
	p.makeReadable()
}

func (p *place) makeReadable() {
	for path, mode := range map[string]os.FileMode{p.dir: 0o755, p.config: 0o644} { // the machine may have a service user
		if err := os.Chmod(path, mode); err != nil {
			p.t.Fatal(err)
		}
	}
}

// TestSetupUnattended creates a cluster and joins it from files. The second node serves the first one's certificate.
func TestSetupUnattended(t *testing.T) { nodetest.Run(t, testSetupUnattended) }

func testSetupUnattended(t *testing.T) {
	setup := func(p *place, answers string) string {
		out, status := p.setupWith([]string{"--file", p.write("setup.yaml", answers)}, func() { p.start() }, "start")
		if status != 0 {
			t.Fatal(out)
		}
		return out
	}
	first, second := newPlace(t, "first"), newPlace(t, "second")
	ca, err := certs.NewCA("Acme CA", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := ca.Issue(time.Now(), "x.test")
	first.useCertificate(append(cert, ca.PEM()...), key, err)
	first.write("password", testSecret)
	first.write("cluster.yaml", "settings: {ha.fallback_rate: 700}")
	contains(t, setup(first, "domain: x.test\npassword: {file: password}\nconfiguration: cluster.yaml\nturn: true\nturn_external_address: 127.0.0.9\nsettings: {cluster.public_name: chat.x.test}\nuser_groups: {Desk: [admin]}"),
		"lacks conference.x.test, pubsub.x.test", "admin@x.test created\n", "Applied 1 change.")
	contains(t, first.must("config", "export"), "cluster.public_name: chat.x.test", "Desk:", "turn.enabled@first: true", "turn.external_addresses@first: 127.0.0.9")

	conf, err := bootstrap.Load(first.config)
	if err != nil {
		t.Fatal(err)
	}
	second.makeReadable()
	t.Setenv("TOKEN", strings.Fields(first.must("node", "token"))[0])
	contains(t, setup(second, "join: "+conf.ClusterAdvertise+"\ntoken: {env: TOKEN}"), "Added the certificate")
	t.Setenv("TOKEN", "")
	(&accessRig{t: t}).await("the cluster's certificate", func() bool {
		return strings.Contains(second.must("setup", "--file", filepath.Join(second.dir, "setup.yaml")), "issuer: Acme CA")
	})
}

func emptyHost(t *testing.T) *place {
	p := newPlace(t, "unused")
	if err := os.Chmod(p.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	p.config = filepath.Join(p.dir, "etc", "musterd.yaml")
	return p
}

func TestSetupValidatesBeforeWriting(t *testing.T) {
	p := emptyHost(t)
	p.write("password", testSecret)
	p.write("short", "1234567")
	const valid = "host: im1.x.test\ndomain: x.test\npassword: {file: password}\n"
	for answers, want := range map[string]string{
		"domain: x.test": "give domain and password",
		"domain: x.test\npassword: {file: short}": "at least 8 characters",
		"join: im1.x.test:7400":                   "join and token",
		"password: hunter2":                       "must be a reference",
		valid + "jion: im1.x.test:7400":           "unknown key jion",
		valid + "administrator: a@x.test":         "without the domain",
		valid + "secrets: {ldap: {env: UNSET}}":   "UNSET is empty",
		valid + "turn_external_address: x":        "not a unicast IP address",
		valid + "certificate: password":           "neither PEM nor DER",
		valid + "configuration: missing":          "cannot read the cluster configuration",
	} {
		p.fails(fault.BadRequest, want, "setup", "--file", p.write("setup.yaml", answers))
		if _, err := os.Stat(filepath.Dir(p.config)); err == nil {
			t.Fatalf("%q left files", answers)
		}
	}
}

func TestSetupRejectsConfigThatCannotTakeCertificate(t *testing.T) {
	p := newPlace(t, "first")
	p.write("password", testSecret)
	answers := p.write("setup.yaml", "domain: x.test\npassword: {file: password}")
	for _, config := range []string{"{data: data}", "data: data\ncertificates: {}"} {
		p.write("musterd.yaml", config)
		p.fails(fault.BadRequest, "names no server certificate", "setup", "--file", answers)
	}
}

func TestSetupDecryptsPFX(t *testing.T) {
	p := emptyHost(t)
	out, _ := p.setup(nil, "create", "im1", "", "../../internal/security/certs/testdata/sealed.pfx", "", "wrong", "pass wörd")
	contains(t, out, "not a fully qualified name", "does not open it", "Copied the certificate")
	conf, err := bootstrap.Load(p.config)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(conf.Key); err != nil || info.Mode().Perm() != 0o600 || openable(conf) != nil {
		t.Errorf("%v %v %v", info, err, openable(conf))
	}
}

func openable(conf bootstrap.Config) error {
	_, err := certs.Open(certs.Files{Cert: conf.Cert, Key: conf.Key}, nil)
	return err
}

func TestSetupRejectsUnreadableKey(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("requires root")
	}
	p := newPlace(t, "first")
	p.useCertificate(certs.NewTemporary(time.Now(), []string{"x.test"}))
	p.write("musterd.yaml", "data: data\ncertificates: {cert: root.pem}\n")
	if os.Rename(filepath.Join(p.dir, "cert.pem"), filepath.Join(p.dir, "root.pem")) != nil || os.Chown(p.dir, 65534, 65534) != nil {
		t.Fatal("cannot prepare the files")
	}
	out, _ := p.setup(nil, "create")
	contains(t, out, "root.pem, so musterd would not start")
}
