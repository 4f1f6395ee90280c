package tidy

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// scratch is a directory with copies of the CI scripts.
type scratch struct {
	t   *testing.T
	dir string
}

func newScratch(t *testing.T) scratch {
	s := scratch{t, t.TempDir()}
	for _, name := range []string{".ci/changed", ".ci/long-steps"} {
		script, err := os.ReadFile("../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		s.write(name, string(script))
	}
	return s
}

func (s scratch) write(name, content string) {
	s.t.Helper()
	// A file that this process has written cannot be executed while another test's child inherits the descriptor.
	if out, ok := s.run(`mkdir -p "$(dirname "$1")" && printf %s "$2" >"$1" && chmod +x "$1"`, name, content); !ok {
		s.t.Fatal(out)
	}
}

func (s scratch) run(script string, args ...string) (output string, ok bool) {
	cmd := exec.Command("bash", append([]string{"-c", script, "bash"}, args...)...)
	cmd.Dir = s.dir
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err == nil
}

func TestLongSteps(t *testing.T) {
	s := newScratch(t)
	s.write("replication/group.go", "package replication\n")
	s.write("edges/sip/parse_test.go", "func FuzzParse(f *testing.F) {}\n")
	if out, ok := s.run("git init -q && git add . && git -c user.name=test -c user.email=test@example.test -c commit.gpgsign=false commit -qm first"); !ok {
		t.Fatal(out)
	}
	all, _ := s.run(".ci/long-steps")
	for change, want := range map[string]string{
		"true":                             "",
		"touch README.md":                  "",
		"echo >>replication/group.go":      "staticcheck sim race compat crash chaos scale",
		"git mv replication/group.go a.md": "staticcheck sim race compat crash chaos scale",
		"touch edges/sip/parse.go":         "staticcheck race fuzz timed compat interop security",
		"touch go.mod":                     all,
		"mkdir unknown && touch unknown/ü": all,
	} {
		if got, ok := s.run("git reset -q --hard && git clean -qfd && " + change + " && .ci/long-steps HEAD"); !ok || got != want {
			t.Errorf("%s: %q, want %q", change, got, want)
		}
	}
	if out, ok := s.run(".ci/long-steps no-such-commit"); ok || !strings.Contains(out, "not a commit") {
		t.Errorf("an unknown commit: %s", out)
	}
}
