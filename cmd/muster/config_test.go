package main

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	messages "muster/feature/messaging/message/state"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/testutil/slow"
	"muster/router"
)

func TestPruneKeepsTheBackupSchedule(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		folder := t.TempDir()
		r := newAccessRig(t)
		s := &shell{t: t, data: r.config.Data}
		r.file("passphrase", "a passphrase that is long enough")
		apply := func(more string) string {
			text := "secrets: {backup_passphrase: {file: passphrase}}\nsettings: {backup.folder: " + folder + more + "}"
			return s.must("config", "apply", "--prune", r.file("cluster.yaml", text))
		}

		apply("")
		contains(t, apply(""), "No changes.")
		r.wantSetting("backup.daily", "02:30")

		apply(`, backup.daily@n1: "04:00"`)
		r.wantSetting("backup.daily", "")
		contains(t, apply(""), "No changes.")

		apply(`, backup.daily: ""`)
		if export := s.must("config", "export"); strings.Contains(export, "04:00") {
			t.Errorf("the schedule is not off: %s", export)
		}
	})
}

func TestPruneKeepsUndecidedGroupsHidden(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		r := newAccessRig(t)
		s := &shell{t: t, data: r.config.Data}
		for before, after := range map[string]string{"@undecided": "@undecided", "Ward": "@contacts"} {
			r.set("search.groups", before)
			s.must("config", "apply", "--prune", r.file("cluster.yaml", "settings: {rooms.history: 30}"))
			r.wantSetting("search.groups", after)
		}
	})
}

// TestConfigFile takes a real node through the life of a configuration file, starting with the manual's example.
func TestConfigFile(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testConfigFile)
}

func testConfigFile(t *testing.T) {
	r := newAccessRig(t)
	s := &shell{t: t, data: r.config.Data}
	file := func(text string) string { return r.file("cluster.yaml", text) }
	export := func() string { return s.must("config", "export") }
	for _, name := range []string{"admin@x.test", alice, bob} {
		r.createUser(name, "")
	}
	r.file("ldap.password", "\ufeff"+testSecret+"\r\n")
	manual, err := os.ReadFile("../../docs/operator/configuration-file.md")
	r.check(err)
	example := strings.NewReplacer("example.com", "x.test", "node1", "n1", "/mnt/backups", t.TempDir(), "group-1", "east",
		"settings:", "settings:\n  sso.domain: sales.x.test").Replace(strings.TrimPrefix(strings.Split(string(manual), "```")[1], "yaml"))
	initial := export()

	nodetest.Step(t, "diff and invalid files change nothing", func() {
		out, errs, status := s.run("config", "diff", file(example))
		if contains(t, out, "sales.x.test", "+bob@x.test", "365d"); status != differStatus || strings.Contains(out, testSecret) {
			t.Errorf("status %d: %s %s", status, out, errs)
		}
		const warning = "Warning: sso.domain: sales.x.test is not an IM domain"
		if alone, _, _ := s.run("config", "diff", file("settings: {sso.domain: sales.x.test}")); !strings.Contains(alone, warning) || strings.Contains(out, warning) {
			t.Errorf("a setting without its domain:\n%swith it:\n%s", alone, out)
		}
		for text, want := range map[string]string{
			strings.Replace(example, "group:Traders", "group:Typo", 1): "walls Trading: there is no wall group Typo",
			strings.Replace(example, "365d", "soon", 1):                "line 5: settings archive.max_age",
			strings.Replace(example, "side_b", "sideb", 1):             "unknown key sideb",

			"":                             "is empty",
			"walls:":                       "write {}",
			"wals: {}":                     "unknown section",
			"walls: {}\n---\nroles: {}":    "more than one",
			"domains: [x.test, X.test]":    "already listed",
			"domains: []":                  "removing domains x.test",
			"roles: {}":                    "last administrator",
			"settings: {sso.domain: }":     "value is missing",
			"secrets: {ldap: hunter2}":     "must be a reference",
			"secrets: {ldap: stored}":      "no such secret yet",
			"secrets: {ldap: {env: NONE}}": "NONE is empty",

			"redundancy_groups: {a: {nodes: [n1]}, b: {nodes: [n1]}}": "listed twice",
			"settings: {im.address_scheme: directory-uri}":            "muster scheme",
		} {
			s.fails(fault.BadRequest, want, "config", "apply", "--prune", file(text))
		}
		if got := export(); got != initial {
			t.Errorf("changed to\n%s", got)
		}
	})
	nodetest.Step(t, "apply is audited and repeatable", func() {
		_, entries := r.observe(func() { s.must("config", "apply", file(example)) })
		var names []string
		for _, e := range entries {
			if names = append(names, e.Operation); e.Code != 0 || !strings.HasPrefix(e.Actor, "local") || strings.Contains(e.Subject, testSecret) {
				t.Errorf("audit entry %+v", e)
			}
		}
		slices.Sort(names)
		contains(t, strings.Join(names, " "), "config.apply directory.password domain.add group.put role.set roster.group-add settings.set settings.set settings.set user.change wall.add-members wall.set")
		r.await("the wall", func() bool {
			return !r.node.Router().May(jid.MustParse(bob), router.Route, jid.MustParse("eve@sales.x.test"))
		})
		contains(t, s.must("config", "apply", file(example)), "No changes.", "--prune removes it")
		contains(t, export(), "ldap: stored", "Sales:", "backup.folder@n1: ", "alice@x.test: help-desk")
		contains(t, s.must("config", "diff", "--prune", file(export())), "No changes.")
		t.Setenv("NEW_PASSWORD", "another")
		contains(t, s.must("config", "apply", file("secrets: {ldap: {env: NEW_PASSWORD}}\nroles: {admin@x.test: reader}")), "Applied 2 changes.")
	})
	nodetest.Step(t, "prune removes in dependency order", func() {
		s.must("config", "apply", "--prune", file(initial))
		if got := export(); got != strings.Replace(initial, "secrets: {}", "secrets:\n  ldap: stored", 1) {
			t.Errorf("got\n%s\nwant\n%s", got, initial)
		}
	})
	nodetest.Step(t, "a conflict at the commit rejects every change", func() {
		admin := operation.As(t.Context(), operation.Caller{Name: "local:0", Role: operation.Administrator})
		err := r.x.Atomically(admin, func(ctx context.Context) error {
			r.check(r.x.Call(ctx, "domain.add", object{"name": "late.test"}, nil))
			r.check(r.x.Call(ctx, "role.set", object{"user": "admin@x.test", "role": "reader"}, nil))
			r.must("user.delete", object{"user": "admin@x.test"})
			return nil
		})
		if err == nil || config.IsDomain(r.node.Router().State(), "late.test") {
			t.Errorf("committed in part: %v", err)
		}
	})
	nodetest.Step(t, "a file does not pass rights to a JID's next holder", func() {
		r.createUser("jroth@x.test", "")
		texts := []string{"roles: {jroth@x.test: compliance}", "wall_groups: {Trading: [jroth@x.test]}", "roster_groups: {Desk: [jroth@x.test]}", "settings: {rooms.administrators: JRoth@x.test}"}
		s.must("config", "apply", file(strings.Join(texts, "\n")))
		s.must("user", "rename", "jroth@x.test", "jkern")
		s.fails(fault.BadRequest, "renamed to jkern@x.test", "config", "apply", file(texts[1]))
		r.createUser("jroth@x.test", "")
		for _, text := range texts {
			s.fails(fault.BadRequest, "renamed to jkern@x.test", "config", "apply", file(text))
		}
		s.must("user", "delete", "--yes", "jkern@x.test")
		s.fails(fault.BadRequest, "belonged to a deleted account", "config", "apply", file(texts[0]))
		s.must("config", "apply", "--accept-new-holders", file(texts[0]))
		contains(t, s.must("config", "apply", file(texts[0])), "No changes.")
	})
	nodetest.Step(t, "a group keeps its rights when rosters show it", func() {
		for _, text := range []string{"user_groups: {Team: [%s]}\nroster_groups: {}", "roster_groups: {Team: [%s]}\nuser_groups: {}", "user_groups: {Team: [%s]}\nroster_groups: {}"} {
			path := file(strings.Replace(text, "%s", bob, 1) + "\ngroup_rights: {team: {role: auditor, create_rooms: true}}")
			s.must("config", "apply", "--prune", path)
			contains(t, s.must("config", "apply", "--prune", path), "No changes.")
			contains(t, s.must("role", "list"), bob)
		}
		s.must("config", "apply", "--prune", file("user_groups: {}\ngroup_rights: {}"))
	})
	nodetest.Step(t, "retention", func() {
		r.send(r.bind(alice), "<message type='chat' id='m1' to='"+bob+"'><body>hello</body></message>")
		r.await("the message", func() (found bool) {
			messages.EachTime(r.node.Router().Messages(), time.Unix(0, 0), time.Now().Add(time.Hour), func(time.Time) bool { found = true; return false })
			return found
		})
		s.fails(fault.NotAcceptable, "deletes stored messages: 1", "config", "apply", file("settings: {archive.max_age: 1h}"))
		s.fails(fault.NotAcceptable, "separately", "config", "apply", "--accept-deletion", file("settings: {archive.max_age: 1h, retention.grace: 2h}"))
		s.must("config", "apply", "--accept-deletion", file("settings: {archive.max_age: 1h}"))
		r.await("the grace period", func() bool { return strings.Contains(s.must("retention", "pending"), "archive.max_age") })
		s.fails(fault.NotAcceptable, "--accept-deletion", "config", "apply", file("settings: {retention.grace: 2h}"))
	})
}
