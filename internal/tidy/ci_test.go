package tidy

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"muster/internal/testutil/slow"
)

// scratch is a directory with copies of the CI scripts.
type scratch struct {
	t   *testing.T
	dir string
}

func newScratch(t *testing.T) scratch {
	s := scratch{t, t.TempDir()}
	for _, name := range []string{".ci/changed", ".ci/long-steps", ".ci/run"} {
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

func (s scratch) commit() {
	s.t.Helper()
	if out, ok := s.run("git init -q && git add . && git -c user.name=test -c user.email=test@example.test -c commit.gpgsign=false commit -qm first"); !ok {
		s.t.Fatal(out)
	}
}

func TestLongSteps(t *testing.T) {
	slow.Test(t)
	s := newScratch(t)
	s.write("replication/group.go", "package replication\n")
	s.write("edges/sip/parse_test.go", "func FuzzParse(f *testing.F) {}\n")
	s.commit()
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

// fakeSteps stands for .ci/steps. Only interop, with two parts, and fuzz have work. A part notes that it ran, and then
// runs the script that the test has left for it.
const fakeSteps = `#!/usr/bin/env bash
case $1:${2:-} in
interop:--parts) echo first second ;;
fuzz:--parts | build:--parts) echo all ;;
build:) ;;
*:) echo "$1/${ONLY:-}" >>.cache/ran; [ ! -e ".cache/$ONLY" ] || . ".cache/$ONLY" ;;
esac
`

func TestLongCheckResumes(t *testing.T) {
	slow.Test(t)
	if _, err := exec.LookPath("flock"); err != nil {
		t.Skip("the checks need flock")
	}
	s := newScratch(t)
	s.write(".ci/steps", fakeSteps)
	s.write(".gitignore", ".cache\n")
	s.write("router/router.go", "package router\n")
	s.commit()

	const everything = "fuzz/all interop/first interop/second"
	for _, run := range []struct {
		name, change, want string
		passes             bool
	}{
		{"a part fails", "echo false >.cache/second", everything, false},
		{"the failed part is repeated", "rm .cache/second", "interop/second", true},
		{"nothing is left", "touch README.md", "", true},
		{"a variable that a step reads", "export ONLY=first", everything, true},
		{"that variable is unset", "unset ONLY", everything, true},
		{"another variable", "export UNREAD=1", "", true},
		{"a new test", "touch router/router_test.go", "fuzz/all", true},
		{"a change to the programs", "echo >>router/router.go", everything, true},
		{"a change while a part runs", "echo 'echo >>testdata/interop/a' >.cache/second; mkdir -p testdata/interop; touch testdata/interop/a",
			"interop/first interop/second", true},
		{"the change is undone", "rm .cache/second; : >testdata/interop/a", "interop/second", true},
	} {
		out, passed := s.run("mkdir -p .cache; : >.cache/ran; " + run.change + "; .ci/run --long")
		if passed != run.passes {
			t.Fatalf("%s: passed is %v, want %v:\n%s", run.name, passed, run.passes, out)
		}
		if got, _ := s.run("sort .cache/ran | xargs"); got != run.want {
			t.Fatalf("%s: ran %q, want %q:\n%s", run.name, got, run.want, out)
		}
	}
}
