package hardening

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/modules"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/operation"
	"muster/log"
	"muster/monitor/health"
)

// hardened returns a cluster that passes, with further settings as NAME=VALUE.
func hardened(t *testing.T, settings ...string) Cluster {
	r := fsmtest.New(t, modules.Control()...)
	r.Must(cluster.InitEntry(cluster.Init{ID: "c1", Version: log.NewestVersion, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}}))
	r.Must(config.SetEntry(attestFirewall, "by the test", 1))
	for _, s := range append([]string{"account.min_password_length=12", "console.require_totp=all", "siem.server=tls://siem.test"}, settings...) {
		name, value, _ := strings.Cut(s, "=")
		r.Must(config.SetEntry(name, value, 0))
	}
	return Cluster{State: r.M, Facts: map[string]Facts{"n1": {}}, Certificates: health.Item{State: health.ItemDone}, Logger: slog.Default()}
}

// expect compares the results that need attention, as "NAME STATUS CAUSE".
func expect(t *testing.T, c Cluster, want string) {
	t.Helper()
	report := Check(operation.As(t.Context(), operation.Caller{Role: operation.Reader}), c)
	var bad []string
	for _, r := range report.Results {
		if r.Status.Bad() {
			bad = append(bad, strings.TrimSpace(strings.TrimPrefix(r.Name, "hardening-")+" "+string(r.Status)+" "+r.Cause))
		} else if r.Name == health.AlarmResult {
			t.Error("the report claims that no alarm is active")
		}
	}
	if got := strings.Join(bad, "; "); got != want || (report.Status == health.OK) != (want == "") {
		t.Errorf("%s: got %q, want %q", report.Status, got, want)
	}
}

func TestSettings(t *testing.T) {
	for settings, want := range map[string]string{
		"tls.profile=modern":                                  "",
		"account.min_password_length=11":                      "passwords warning",
		"account.min_password_length=7":                       "passwords critical",
		"account.end_sessions_on_password=false":              "sessions critical",
		"register.enabled=true":                               "registration critical",
		"console.require_totp=administrators":                 "totp warning",
		"siem.server=":                                        "siem critical",
		"federation.trust=dialback":                           "dialback critical",
		"notify.syslog=udp://log.test":                        "outbound critical notify.syslog",
		"notify.syslog=udp://127.0.0.1":                       "",
		"notify.webhook=https://a.test/?next=http://b.test":   "",
		"notify.mail_server=smtp+plain://mail.test":           "outbound critical notify.mail_server",
		"notify.snmp=nms.test notify.snmp_version=2c":         "outbound critical notify.snmp_version",
		"sipfederation.routes=a.test=tcp://a.test:5060":       "outbound critical sipfederation.routes",
		"softphone.trunks=pbx.test":                           "outbound critical sip.gateway_tls",
		"sip.gateways=pbx.test sip.gateway_tls=true":          "",
		"sip.gateways=pbx.test:5060/udp sip.gateway_tls=true": "outbound critical sip.gateways",
		"postgresql.servers=db.test postgresql.tls=disable":   "outbound critical postgresql.tls; storage unknown",
		"postgresql.servers=db.test " + attestStorage + "=ok": "",
	} {
		t.Run(settings, func(t *testing.T) { expect(t, hardened(t, strings.Fields(settings)...), want) })
	}
}

func TestNothingPassesWithoutEvidence(t *testing.T) {
	c := hardened(t, attestDisk+"=for all nodes")
	c.Facts["n1"] = Facts{Unproven: []string{"/data (sda)"}}
	c.Alarms = []health.Alarm{{Name: "disk-space"}, {Name: "siem-events-lost", Severity: health.Critical}}
	expect(t, c, "alarm critical; disk unknown /data (sda)")

	c.Facts, c.Alarms, c.Certificates = nil, nil, health.Item{State: health.ItemUnknown}
	c.Checks = []health.Check{{Name: "siem", Hardening: true, Role: operation.HelpDesk}, {Name: "unrelated", Run: func(context.Context) ([]health.Result, error) { return nil, os.ErrInvalid }}}
	expect(t, c, "reported unknown; certificates unknown; not-permitted unknown")
}

func TestInspect(t *testing.T) {
	c := bootstrap.Default()
	c.Data = t.TempDir()
	for _, test := range []struct {
		address   string
		mode      os.FileMode
		plaintext []string
	}{
		{"[::1]:1", 0o700, nil},
		{":1", 0o750, []string{"bytestreams.listen (:1)", "component.listen (:1)", "pws.listen (:1)", "sip.listen (:1)", "sip_federation.tcp_listen (:1)"}},
	} {
		for _, listeners := range c.Edges {
			for i := range listeners {
				listeners[i].Address = test.address
			}
		}
		if err := os.Chmod(c.Data, test.mode); err != nil {
			t.Fatal(err)
		}
		if f := Inspect(c); !slices.Equal(f.Plaintext, test.plaintext) || (f.Exposure == "") != (test.mode == 0o700) {
			t.Errorf("%s, mode %o: %+v", test.address, test.mode, f)
		}
	}
	c.Data += "/missing"
	if f := Inspect(c); f.Unproven == nil || f.Exposure == "" {
		t.Errorf("a directory that cannot be read passes: %+v", f)
	}
}

func TestSelfSignedCertificate(t *testing.T) {
	c := hardened(t)
	c.Facts["n1"] = Facts{SelfSigned: true}
	expect(t, c, "certificates critical a certificate is self-signed on n1")
}
