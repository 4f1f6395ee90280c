package main

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/security/certs"
	"muster/internal/testutil/slow"
)

func TestCommonSettingsExist(t *testing.T) {
	for _, name := range config.Common() {
		if d, _ := config.Lookup(name); !d.Common {
			t.Errorf("%s is not declared", name)
		}
	}
}

// TestSettingForms checks the lists, audit entries, trust store and YAML forms of settings on a real node.
func TestSettingForms(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, func(t *testing.T) {
		r := newAccessRig(t)
		s := &shell{t: t, data: r.config.Data}
		ca, err := certs.NewCA("test", time.Now())
		r.check(err)
		_, key, err := ca.Issue(time.Now(), "x.test")
		r.check(err)
		r.file("ca.pem", string(ca.PEM()))
		r.file("key.pem", string(key))
		nodetest.Step(t, "lists", func() { r.settingLists(s) })
		nodetest.Step(t, "menu", r.integrationMenu)
		nodetest.Step(t, "audit entries", func() { r.settingAuditEntries(s, strings.Split(string(key), "\n")[2]) })
		nodetest.Step(t, "ordinary YAML", func() { r.ordinaryYAML(s, string(ca.PEM())) })
		nodetest.Step(t, "ambiguous YAML", func() { r.ambiguousYAML(s) })
	})
}

func (r *accessRig) settingLists(s *shell) {
	r.set("rooms.history", "7")
	s.must("settings", "set", "disk.reserve", "100", "--node", "n1")
	short := s.must("settings", "--common")
	_, page := r.console("settings", nil)
	for _, list := range []string{short, page} {
		if contains(r.t, list, "ldap.servers", "rooms.history", "1 GiB", "14 days"); strings.Contains(list, "ha.fallback_rate") {
			r.t.Errorf("an advanced setting is shown: %.300s", list)
		}
	}
	contains(r.t, short, "0: retain forever", "n1 has its own value: disk.reserve = 100 MiB")
	contains(r.t, page, "which=changed&amp;node=n1")
	piped, asJSON := s.must("settings"), s.must("settings", "--json")
	_, page = r.console("settings?which=all", nil)
	for _, d := range config.All() {
		if !strings.Contains(piped, "\n"+d.Name+" ") || !strings.Contains(asJSON, `"name": "`+d.Name+`"`) || !strings.Contains(page, `id="s-`+d.Name+`"`) {
			r.t.Errorf("a full list lacks %s", d.Name)
		}
	}
	contains(r.t, s.must("settings", "search", "Failover", "rate"), "ha.fallback_rate")
	contains(r.t, s.must("settings", "search", "ldap.timeout"), "ldap.timeout", "3 seconds")
	contains(r.t, s.must("settings", "ldap"), "\nldap.timeout ")
	if got := s.must("settings", "search"); got != s.must("settings", "list", "search") {
		r.t.Errorf("search is no longer a prefix:\n%s", got)
	}
	_, page = r.console("settings?search=ldap.timeout", nil)
	contains(r.t, page, `id="s-ldap.timeout"`)
}

func (r *accessRig) integrationMenu() {
	links := func(path string) bool {
		_, page := r.console(path, nil)
		return strings.Contains(page, `href="/console/integrations/jabber"`)
	}
	r.set("jabber.enabled", "false")
	for path, want := range map[string]bool{"domains": false, "integrations/add": true, "integrations/jabber": true} {
		if links(path) != want {
			r.t.Errorf("%s links to an integration that is off: %t", path, !want)
		}
	}
	if r.set("jabber.enabled", "Yes"); !links("domains") {
		r.t.Error("the menu lacks an integration that is on")
	}
}

func (r *accessRig) settingAuditEntries(s *shell, keyLine string) {
	set, err := r.x.Lookup("settings.set")
	r.check(err)
	for via, send := range map[string]func(name, value string){
		"CLI": func(name, value string) { s.run("settings", "set", name, value) },
		"REST": func(name, value string) {
			r.viaREST(r.actors[0], set, accessCase{in: object{"name": name, "body": object{"value": value}}})
		},
		"console": func(name, value string) { r.console("settings/revert", url.Values{"name": {name}, "value": {value}}) },
	} {
		_, entries := r.observe(func() {
			send("cucm.user", via)
			contains(r.t, s.must("settings", "get", "cucm.user"), via)
			s.must("settings", "reset", "cucm.user")
			send("ldap.authorities", keyLine)
		})
		r.wantSetting("cucm.user", "")
		audited := "\n"
		for _, e := range entries {
			audited += e.Subject + "\n"
		}
		contains(r.t, audited, "\ncucm.user = "+via+"\n", "\ncucm.user\n", "\nldap.authorities = [not recorded]\n")
	}
}

func (r *accessRig) ordinaryYAML(s *shell, ca string) {
	r.createUser(alice, "")
	path := r.file("cluster.yaml", `
domains: x.test
secrets:
settings:
  tls.trusted_cas: {file: ca.pem}
  ldap:
    kind: Active-Directory
    authorities: [{file: ca.pem}, {file: ca.pem}]
    make_accounts: yes
    extra_bases:
      - ou=New York,dc=x
      - ou=b,dc=x
  rooms.anonymous: True
  federation: {<<: {policy: false}, partners: &partners [a.test, b.test], refused: []}
  push.gateways: *partners
  disk: {forecast_days@n1: 1_000}
roles: {alice: Help-Desk}
roster_groups: {Sales: [alice], Desk: alice}
group_rights:
  Sales: &rights {create_rooms: "True", role: reader}
  Desk: {<<: [{create_rooms: yes}, {create_rooms: no}, *rights], role: auditor}
`)
	contains(r.t, s.must("config", "apply", path), "+"+alice, "disk.forecast_days@n1", "role=auditor create_rooms=true")
	for name, want := range map[string]string{
		"tls.trusted_cas": ca, "ldap.authorities": ca + ca, "ldap.kind": "active-directory", "ldap.make_accounts": "true",
		"ldap.extra_bases": "ou=New York,dc=x;ou=b,dc=x", "rooms.anonymous": "true", "federation.policy": "off", "push.gateways": "a.test b.test",
	} {
		r.wantSetting(name, want)
	}
	if pool := r.node.Router().Live().OrTrustStore(""); !strings.Contains(pool, ca) {
		r.t.Error("the node does not use the trust store")
	}
	contains(r.t, s.must("config", "apply", path), "No changes.")
	contains(r.t, s.must("config", "export"), "\n  ldap.kind: active-directory\n")
}

func (r *accessRig) ambiguousYAML(s *shell) {
	for text, want := range map[string]string{
		"settings: {ldap: {base: a}, directory.base: b}": "already listed",
		"settings: {ldap.base: [a, b]}":                  "not a list",
		"settings: {ldap.extra_bases: [ou=a,dc=x]}":      "in quotes",
		"settings: {ldap: {nope: [a]}}":                  "no such setting",
		"settings: {chat.notice: {file: key.pem}}":       "Only CA settings",
		"settings: {tls.trusted_cas: {file: key.pem}}":   "private key",
		"settings: {tls.trusted_cas: {file: none.pem}}":  "none.pem",
		"settings: {tls.trusted_cas: ca.pem}":            "{file: PATH}",
		"settings: &a {ldap: *a}":                        "its own anchor",
		"domains: [y.test]\nroles: {alice: reader}":      "several IM domains",
	} {
		s.fails(fault.BadRequest, want, "config", "apply", r.file("cluster.yaml", text))
	}
	diff, err := r.x.Lookup("config.diff")
	r.check(err)
	_, answer := r.viaREST(r.actors[0], diff, accessCase{in: object{"body": object{"yaml": "settings: {tls.trusted_cas: {file: " + r.file("on-node.pem", "x") + "}}"}}})
	contains(r.t, answer, "send it in the field files")
}
