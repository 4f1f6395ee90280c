package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/internal/testutil/slow"
)

// TestInstall: what make install puts on a machine is complete, and systemd takes the service.
func TestInstall(t *testing.T) {
	slow.Test(t)
	root, bin := t.TempDir(), t.TempDir()
	tree := filepath.Join(bin, "muster")
	if err := os.MkdirAll(filepath.Join(tree, "bin"), 0o755); err != nil {
		t.Fatal(err)
	}
	source, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq("packaging docs cmd edges feature fsm monitor replication router LICENSE README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md") {
		if out, err := exec.Command("cp", "-r", filepath.Join(source, name), tree).CombinedOutput(); err != nil {
			t.Fatal(err, string(out))
		}
	}
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", filepath.Join(tree, "bin")+"/", "./cmd/muster", "./cmd/musterd")
	build.Dir = source
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatal(err, string(out))
	}
	if out, err := exec.Command(filepath.Join(tree, "packaging/install.sh"), root, "/opt/muster").CombinedOutput(); err != nil {
		t.Fatal(err, string(out))
	}
	for _, want := range []string{"bin/muster", "bin/musterd", "share/man/man1/muster.1.gz", "share/man/man1/muster-user.1.gz", "share/man/man8/musterd.8.gz",
		"share/bash-completion/completions/muster", "share/doc/muster/musterd.yaml.example", "lib/sysusers.d/muster.conf",
		"share/doc/muster/operator/first-steps.md", "share/doc/muster/operator/health.md",
		"share/doc/muster/operator/install.md", "share/muster/monitoring/muster.rules.yml", "share/muster/monitoring/grafana.json"} {
		if info, err := os.Stat(filepath.Join(root, "opt/muster", want)); err != nil || info.Size() == 0 {
			t.Errorf("%s: %v", want, err)
		}
	}
	checkLinks(t, filepath.Join(root, "opt/muster/share/doc/muster"))
	unit, err := os.ReadFile(filepath.Join(root, "opt/muster/lib/systemd/system/muster.service"))
	if err != nil || !strings.Contains(string(unit), "ExecStart=/opt/muster/bin/musterd --config /etc/muster/musterd.yaml") {
		t.Fatalf("%v\n%s", err, unit)
	}
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Log("systemd-analyze is not installed: the service is not verified")
		return
	}
	var files []string
	for _, name := range []string{"muster.service", "muster-backup.service", "muster-backup.timer"} {
		unit, err := os.ReadFile(filepath.Join(root, "opt/muster/lib/systemd/system", name))
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, filepath.Join(root, name))
		if err := os.WriteFile(files[len(files)-1], []byte(strings.ReplaceAll(string(unit), "/opt/muster", root+"/opt/muster")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	out, err := exec.Command(analyze, append([]string{"verify", "--man=no"}, files...)...).CombinedOutput()
	if err != nil && strings.Contains(string(out), "muster") {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
}

// checkLinks checks that the relative links of the installed manual resolve.
func checkLinks(t *testing.T, manual string) {
	link := regexp.MustCompile(`\]\(([^):#]+)[)#]`)
	goCode := regexp.MustCompile("(?s)```go\n.*?```") // where F[T](x) is a call
	err := filepath.WalkDir(manual, func(path string, _ os.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		text, err := os.ReadFile(path)
		for _, match := range link.FindAllStringSubmatch(goCode.ReplaceAllString(string(text), ""), -1) {
			if _, err := os.Stat(filepath.Join(filepath.Dir(path), match[1])); err != nil {
				t.Errorf("%s links to %s, which is not installed", path, match[1])
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestCompletion: what a shell offers is what the command line knows.
func TestCompletion(t *testing.T) {
	s := &shell{t: t, data: t.TempDir()}
	for line, want := range map[string]string{
		"complete -- sett": "settings\n", "complete -- settings set notify.web": "notify.webhook\n", "complete -- alarm test s": "syslog\nsnmp\n",
		"complete -- user create --ad": "--admin\n", "complete -- completion f": "fish\n", "complete -- nonsense x": "",
		"complete -- settings get ldap.ti": "ldap.timeout\n",
	} {
		if got := s.must(strings.Fields(line)...); got != want {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
	contains(t, s.must("completion", "bash"), "complete -F _muster muster")
}

// TestContainerHealthCheck: without --check, muster status succeeds on a node that cannot serve.
func TestContainerHealthCheck(t *testing.T) {
	file, err := os.ReadFile("../../packaging/Containerfile")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(file), "\nHEALTHCHECK ")
	command, _, _ := strings.Cut(rest, "\n")
	contains(t, command, " status --check")
}
