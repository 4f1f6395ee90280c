package main

import (
	"strings"
	"testing"
)

func TestSettingBeforeItsDomain(t *testing.T) {
	for _, name := range []string{"cucm.domain", "ldap.domains", "ldap.users_domain", "sso.domain"} {
		s := newShell(t)
		expect := func(unknown bool) {
			t.Helper()
			if _, errs, status := s.run("settings", "set", name, "Later.test"); status != 0 || strings.Contains(errs, "warning: later.test is not an IM domain") != unknown {
				t.Errorf("%s, unknown domain %t: status %d: %s", name, unknown, status, errs)
			}
			if out, _, _ := s.run("check"); strings.Contains(out, name+" names an unknown IM domain") != unknown {
				t.Errorf("%s, unknown domain %t: %s", name, unknown, out)
			}
		}
		expect(true)
		s.must("domain", "add", "later.test")
		expect(false)
		if _, errs, _ := s.run("settings", "set", name, "later.test,later.test"); (errs == "") != (name == "ldap.domains") {
			t.Errorf("%s with a list: %q", name, errs)
		}
		s.must("domain", "remove", "later.test")
		expect(true)
	}
}
