package main

import (
	"archive/zip"
	"bytes"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/audit"
	"muster/fsm/config"
	"muster/internal/operation"
	"muster/internal/security/certs"
	"muster/internal/testutil/slow"
	"muster/log"
	"muster/monitor/health"
)

// TestCASettings tries every CA setting on every interface.
func TestCASettings(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testCASettings)
}

func testCASettings(t *testing.T) {
	r := newAccessRig(t)
	admin := r.actors[0]
	ca, err := certs.NewCA("test", time.Now())
	r.check(err)
	_, pemKey, err := ca.Issue(time.Now(), "x.test")
	r.check(err)
	cert, key := string(ca.PEM()), string(pemKey)
	keyLine := strings.Split(key, "\n")[2]
	set, err := r.x.Lookup("settings.set")
	r.check(err)
	cli := func(args ...string) (bool, string) {
		var out bytes.Buffer
		return run(t.Context(), append([]string{"--data", r.config.Data}, args...), strings.NewReader(""), &out, &out) == 0, out.String()
	}
	succeeds := func(v verdict, answer string) (bool, string) { return v == succeeded, answer }
	interfaces := map[string]func(name, value string) (bool, string){
		"CLI": func(name, value string) (bool, string) { return cli("settings", "set", name, "--", value) },
		"file": func(name, value string) (bool, string) {
			return cli("settings", "set", name, "--file", r.file("ca", value))
		},
		"REST": func(name, value string) (bool, string) {
			return succeeds(r.viaREST(admin, set, accessCase{in: object{"name": name, "body": object{"value": value}}}))
		},
		"console": func(name, value string) (bool, string) {
			return succeeds(r.verdictOf(r.browse(admin, "POST settings?"+url.Values{name: {value}, "confirm": {"1"}}.Encode())))
		},
	}
	var names []string
	for _, d := range config.All() {
		if config.IsCertificates(d.Name) {
			names = append(names, d.Name)
		} else if strings.Contains(d.Doc, "(PEM)") {
			t.Errorf("declare %s with config.Certificates", d.Name)
		}
	}
	if len(names) < 13 {
		t.Fatalf("only %v", names)
	}
	for _, name := range names {
		for via, send := range interfaces {
			for value, refusal := range map[string]string{cert[:200]: "is truncated", cert + key: "contains a private key"} {
				if ok, answer := send(name, value); ok || !strings.Contains(answer, refusal) {
					t.Errorf("%s via %s: want %q in %.300q", name, via, refusal, answer)
				}
			}
			r.wantSetting(name, "")
			send(name, "\ufeff"+cert)
			r.wantSetting(name, cert)
			if ok, answer := cli("settings", "set", name, ""); !ok {
				t.Fatal(answer)
			}
		}
	}

	const p7b = "../../internal/security/certs/testdata/sealed.p7b"
	raw, err := os.ReadFile(p7b)
	r.check(err)
	inP7B, err := certs.ReadTrust(p7b, raw)
	r.check(err)
	cli("settings", "set", names[0], "--file", p7b)
	r.wantSetting(names[0], inP7B)
	for file, want := range map[string]string{p7b: inP7B, r.file("both.pem", key+cert): cert} {
		r.verdictOf(r.browse(admin, "UPLOAD integrations/ldap?"+url.Values{"file:ldap.authorities": {file}}.Encode()))
		r.wantSetting("ldap.authorities", want)
	}
	interfaces["REST"](names[0], strings.Join(strings.Split(key, "\n")[1:4], "\n")) // a key without its BEGIN line
	for via, send := range interfaces {
		if ok, answer := send("ldap.domains", "X.test, other.test"); !ok || via != "console" && !strings.Contains(answer, "other.test is not an IM domain") {
			t.Errorf("an unknown domain via %s: %.300q", via, answer)
		}
		r.wantSetting("ldap.domains", "x.test, other.test")
		cli("settings", "reset", "ldap.domains")
	}

	// These are the entries that earlier releases wrote.
	const name = "notify.authorities"
	_, headless, _ := strings.Cut(key, "\n")
	for _, e := range []*log.Entry{
		config.SetEntry(name, key+cert, 0), config.SetEntry(name, cert+key, 0), config.SetEntry(name, cert+headless, 0), config.SetEntry("sip.authorities", cert[:200], 0),
		audit.Entry(audit.Event{Operation: "settings.set", Subject: name + " = " + key + cert}),
		audit.Entry(audit.Event{Operation: "settings.set", Subject: name + " = " + headless + cert}),
	} {
		r.check(r.node.Router().Propose(operation.As(t.Context(), operation.Caller{Name: "local:0"}), e))
	}
	alarms := func() int {
		return len(slices.DeleteFunc(r.node.Alarms().Active(), func(a health.Alarm) bool { return !strings.HasPrefix(a.Name, "ca-setting/") }))
	}
	r.await("both alarms", func() bool { return alarms() == 2 })
	shown := map[string]string{}
	for _, command := range []string{"settings get " + name, "settings list --json", "audit list --json", "report make settings"} {
		_, shown[command] = cli(strings.Fields(command)...)
	}
	for _, page := range []string{"settings", "integrations/alarms", "audit"} {
		_, shown["console "+page] = r.console(page, nil)
	}
	list, err := r.x.Lookup("settings.list")
	r.check(err)
	_, shown["REST"] = r.viaREST(admin, list, accessCase{})
	cli("diagnose", r.config.Data+".zip")
	bundle, err := zip.OpenReader(r.config.Data + ".zip")
	r.check(err)
	defer bundle.Close()
	for _, f := range bundle.File {
		content, err := f.Open()
		r.check(err)
		text, err := io.ReadAll(content)
		r.check(err)
		shown["diagnostics"] += string(text)
	}
	for where, text := range shown {
		if strings.Contains(strings.ReplaceAll(text, "&#43;", "+"), keyLine) || !strings.Contains(text, certs.HiddenKey) {
			t.Errorf("%s shows the key, or not the setting: %.300q", where, text)
		}
	}
	r.set(name, shown["settings get "+name])
	r.wantSetting(name, cert)
	r.set("sip.authorities", "")
	r.await("the alarms to clear", func() bool { return alarms() == 0 })
}
