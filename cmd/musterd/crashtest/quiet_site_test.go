//go:build crash && linux

package crashtest

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/cmd/internal/slapd"
	"muster/cmd/musterbench/target"
	"muster/internal/security/certs"
	"muster/internal/testutil/freeport"
)

// notifyAfter is shorter than the default, so that the test also notices alarms that a site would not be sent.
const notifyAfter = 5 * time.Second

// TestHealthySiteSendsNoNotification takes a site with LDAP, backups and chatting clients through its routine work.
func TestHealthySiteSendsNoNotification(t *testing.T) {
	c := newCluster(t, "one", "two", "three")
	s := &healthySite{testCluster: c}
	s.installCertificate()
	s.connectLDAP()
	s.scheduleBackups()
	s.collectNotifications()
	next := buildNextRelease(t)

	devices, b := c.crowd(travellers), newLedger("quiet")
	for _, d := range devices {
		d.mechanism = "PLAIN" // a domain with LDAP offers no SCRAM
	}
	stuck := crowdAround(t, devices, b, func() {
		s.quietly("a rolling restart", func() { s.roll(bin) })
		s.quietly("a certificate renewal", s.installCertificate)
		s.quietly("an upgrade", func() { s.roll(next) })
		s.quietly("the nightly backup", s.awaitNightlyBackup)
	})
	drain(devices, b)
	if a := accountOf(b, devices); a.Lost+stuck > 0 {
		t.Errorf("%d clients are stuck; messages: %v", stuck, a.problems)
	}

	c.nodes[2].kill()
	if !eventually(readyTime, time.Second, func() bool { return strings.Contains(s.notifications(), "node-down") }) {
		t.Errorf("a node that failed sent only: %s", s.notifications())
	}
}

type healthySite struct {
	*testCluster

	mu   sync.Mutex
	sent strings.Builder
}

func (s *healthySite) notifications() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sent.String()
}

// quietly does routine work, after which an LDAP user must be able to log in at every node.
func (s *healthySite) quietly(what string, work func()) {
	work()
	for _, n := range s.nodes {
		conn, err := loginWith(n, target.User{Local: "lea", Domain: domain, Password: slapd.Password}, "desk", "PLAIN")
		if err != nil {
			s.t.Fatalf("after %s, an LDAP user at %s: %v", what, n.name, err)
		}
		conn.Close()
	}

	time.Sleep(2 * notifyAfter)
	if sent := s.notifications(); sent != "" {
		s.t.Fatalf("%s sent:\n%s", what, sent)
	}
}

func (s *healthySite) collectNotifications() {
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.sent.WriteString(string(body) + "\n")
	}))
	s.t.Cleanup(hook.Close)

	first := s.nodes[0]
	healthy := func() bool { return !strings.Contains(first.mustMuster("alarm", "list"), "warning") }
	if !eventually(readyTime, time.Second, healthy) {
		s.t.Fatalf("the installation is not healthy:\n%s", first.mustMuster("alarm", "list"))
	}

	first.set("ha.fallback_delay", (2 * notifyAfter).String())
	first.set("notify.after", notifyAfter.String())
	first.set("notify.maintenance_time", "10m") // as in First steps
	first.set("notify.webhook", hook.URL)
}

func (s *healthySite) connectLDAP() {
	d := slapd.Directory{Suffix: "dc=example,dc=test", People: []slapd.Person{{UserID: "lea", Name: "Lea Lang", Last: "Lang", Mail: "lea@" + domain}},
		Teams: map[string][]string{"team-sales": {"lea"}}}
	ctx, stop := context.WithCancel(context.Background())
	server, err := slapd.Start(ctx, filepath.Join(s.Dir, "ldap"), freeport.Address(s.t), s.ca, d)
	if err != nil {
		stop()
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		stop()
		<-server.Done
	})

	first := s.nodes[0]
	first.set("ldap.authorities", string(s.ca.PEM()))
	first.set("ldap.base", d.Base())
	first.set("ldap.bind_dn", d.Reader())
	first.must(http.MethodPost, "/operations/directory.password", map[string]string{"password": slapd.ReaderPassword}, nil)
	first.set("ldap.servers", server.URL)
	first.set("ldap.groups_base", d.Groups())
	first.set("ldap.groups", "(cn=team-*)")
	first.mustMuster("user", "create", "lea@"+domain, "--directory")
}

func (s *healthySite) scheduleBackups() {
	folder := filepath.Join(s.Dir, "backups")
	if err := os.Mkdir(folder, 0o700); err != nil {
		s.t.Fatal(err)
	}

	first := s.nodes[0]
	first.set("backup.daily", "")
	first.must(http.MethodPost, "/operations/backup.passphrase", map[string]string{"passphrase": "correct horse battery staple"}, nil)
	first.set("backup.folder", folder)
	first.set("backup.log_interval", "5s")
	first.set("backup.daily", time.Now().Add(12*time.Hour).Format("15:04"))
	first.mustMuster("backup", "write")
}

// roll restarts every node with the binaries in a directory, as the upgrade guide says.
func (s *healthySite) roll(binaries string) {
	for _, n := range s.nodes {
		n.mustMuster("node", "drain", n.name)
		n.stop()
		n.bin = binaries
		n.start()
		n.awaitReady(readyTime)

		back := func() bool {
			return s.allVote() && !strings.Contains(n.mustMuster("alarm", "list"), "node-failed-over")
		}
		if !eventually(readyTime, time.Second, back) {
			s.t.Fatalf("the users of %s do not fall back", n.name)
		}
	}
}

func (s *healthySite) installCertificate() {
	certFile, keyFile := filepath.Join(s.Dir, "renewed.pem"), filepath.Join(s.Dir, "renewed.key")
	cert, key, err := s.ca.Issue(time.Now(), domain, "one", "two", "three")
	if err == nil {
		err = certs.WriteFiles(certFile, keyFile, cert, key)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	s.nodes[0].mustMuster("certs", "install", certFile, keyFile, "--chain", s.CA)
}

func (s *healthySite) awaitNightlyBackup() {
	count := func() int { return strings.Count(s.nodes[0].mustMuster("backup", "list"), ".mbk") }
	before := count()
	s.nodes[0].set("backup.daily", time.Now().Add(65*time.Second).Format("15:04"))
	if !eventually(3*time.Minute, time.Second, func() bool { return count() > before }) {
		s.t.Fatalf("no scheduled backup:\n%s", s.nodes[0].mustMuster("backup", "list"))
	}
}

// buildNextRelease returns a directory with this source's binaries under a later release number.
func buildNextRelease(t *testing.T) string {
	dir := t.TempDir()
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w -X main.version=99.0.0", "-o", dir+"/", "muster/cmd/musterd", "muster/cmd/muster")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return dir
}
