package main

import (
	"strings"
	"testing"
)

func helpOf(t *testing.T, command string) string {
	var out strings.Builder
	if status := run(t.Context(), append(strings.Fields(command)[1:], "--help"), nil, &out, &out); status != 0 {
		t.Fatalf("%s --help: status %d: %s", command, status, &out)
	}
	return out.String()
}

func TestHelpFitsOneScreen(t *testing.T) {
	help := helpOf(t, "muster")
	if strings.Count(help, "\n") > 23 || !strings.Contains(help, "cucm") || strings.Contains(help, "sync") {
		t.Errorf("the overview:\n%s", help)
	}
	for line := range strings.SplitSeq(help, "\n") {
		if len(line) > screenWidth {
			t.Errorf("too wide: %s", line)
		}
	}
}

func TestCommonTasksAreCommands(t *testing.T) {
	for _, task := range commonTasks {
		group, rest, _ := strings.Cut(task[0], " ")
		for verb := range strings.SplitSeq(strings.TrimRight(rest, "[]ABCDEFGHIJKLMNOPQRSTUVWXYZ "), "|") {
			command := strings.TrimSpace("muster " + group + " " + verb)
			contains(t, helpOf(t, command), "Usage: "+command)
		}
	}
}

func TestHelpCommand(t *testing.T) {
	s := &shell{t: t}
	for _, command := range []string{"", "user create", "secret set mail", "status"} {
		if got := s.must(strings.Fields("help " + command)...); got != helpOf(t, "muster "+command) {
			t.Errorf("muster help %s:\n%s", command, got)
		}
	}
	contains(t, s.must("help", "all"), "sipfederation", "Manage MUC rooms.")
	if _, _, status := s.run("help", "nonsense"); status != usageStatus {
		t.Errorf("status %d for an unknown command", status)
	}
	if ldap := s.must("help", "ldap"); strings.Contains(ldap, "ldap password") || !strings.Contains(ldap, "muster secret set ldap") {
		t.Errorf("a moved command must be replaced by a pointer:\n%s", ldap)
	}
}
