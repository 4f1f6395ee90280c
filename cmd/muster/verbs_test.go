package main

import (
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/fsm/cluster"
	"muster/router/secret"
)

func TestVerbsRunTheReleasedCommands(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		s := newAccessRig(t).shell()
		for current, released := range map[string]string{
			"test ldap": "ldap test", "test ldap --json": "ldap test --json", "test cucm": "cucm test", "test alarm mail": "alarm test mail",
			"status cucm --json": "cucm status --json", "status push": "push status", "status backup": "backup list",
			"status ldap": "integration status ldap", "status upgrade": "upgrade status",
			"secret set cucm --callmanager berlin": "cucm password --callmanager berlin",
		} {
			out, errs, status := s.run(strings.Fields(current)...)
			if wantOut, wantErrs, want := s.run(strings.Fields(released)...); out != wantOut || errs != wantErrs || status != want || status == usageStatus {
				t.Errorf("%s: %d %s%s\n%s: %d %s%s", current, status, out, errs, released, want, wantOut, wantErrs)
			}
		}
		contains(t, s.must("status", "--check", "--json"), `"cluster"`)
		_, errs, _ := s.run("status", "nonsense")
		contains(t, errs, "there is no command nonsense", "muster status --help")
	})
}

func TestSecretCommandsReachEverySecret(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		r := newAccessRig(t)
		for key, declared := range secret.All() {
			r.shell().must("secret", "set", key)
			if _, stored := cluster.Secret(r.node.State(), declared.Name); !stored {
				t.Errorf("%s is not stored", key)
			}
			if !declared.Deletable() {
				continue
			}
			r.shell().must("secret", "delete", strings.ReplaceAll(key, "_", "-"))
			if _, stored := cluster.Secret(r.node.State(), declared.Name); stored {
				t.Errorf("%s is not deleted", key)
			}
		}
	})
}
