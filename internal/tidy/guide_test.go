//go:build guide

package tidy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/log"
)

var guideBlock = regexp.MustCompile("(?s)(?:`([^`\n]+)`\n)?```(go|proto|)\n(.*?)```")

// TestGuideExample adds the features and the edge of docs/adding-a-feature.md, as printed, to a copy of the
// repository and runs the tests that concern them. A new kind recompiles every package, hence the tag: make suite NAME=guide.
func TestGuideExample(t *testing.T) {
	files := guideFiles(t)
	// Each released format has one cluster version.
	unreleased := 1 + len(regexp.MustCompile(`(?m)^\| \d+ \|`).FindAllString(read(t, "docs/releases.md"), -1))
	const newest = "NewestVersion ClusterVersion = "
	files["log/versions.go"] = strings.Replace(read(t, "log/versions.go"), fmt.Sprint(newest, log.NewestVersion), fmt.Sprint(newest, unreleased), 1)
	for name, want := range map[string]string{"log/kinds.go": `"feature/contacts/motto/state", Control, %d,`, "feature/contacts/motto/state/state.go": ".Since(%d)"} {
		if want = fmt.Sprintf(want, unreleased); !strings.Contains(files[name], want) {
			t.Errorf("the example's %s must use the unreleased cluster version: %s", name, want)
		}
	}
	dir := t.TempDir()
	tracked, err := exec.Command("git", "-C", "../..", "ls-files", "--cached", "--others", "--exclude-standard").Output()
	if err != nil {
		t.Fatalf("git ls-files: %v", err)
	}
	for name := range strings.Lines(string(tracked)) {
		name = strings.TrimSpace(name)
		if text, err := os.ReadFile(filepath.Join("../..", name)); err == nil && files[name] == "" {
			files[name] = string(text)
		}
	}
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, args := range []string{
		"./feature/contacts/motto/state -update",
		"./feature/contacts/motto/... ./edges/quote ./log ./cmd/internal/modules",
		"./cmd/internal/scenarios -run=^TestScenarios$/^contacts$/^motto$|^(TestAdvertisedIsThere|TestRequestsAreComplete|TestSpecifications)$",
		"./cmd/internal/scenarios -run=^TestScenarios$/^messaging$/^rooms$/^gavel$",
		"./internal/tidy -run=^(TestImports|TestDocumented|TestStatePackagesArePure|TestKindOwnersExist)$",
	} {
		cmd := exec.Command("go", append([]string{"test"}, strings.Fields(args)...)...)
		// The Makefile's flags reuse the compiled dependencies; without optimization the rest compiles faster.
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOFLAGS="+strings.TrimSpace(read(t, ".ci/goflags"))+" -vet=off -buildvcs=false -ldflags=-s '-gcflags=muster/...=-N -l -dwarf=false'")
		if out, err := cmd.CombinedOutput(); err != nil || strings.Contains(string(out), "no tests to run") {
			t.Fatalf("go test %s: %v\n%s", args, err, out)
		}
	}
}

// guideFiles returns the files that the guide adds or changes, by name.
func guideFiles(t *testing.T) map[string]string {
	const kinds, features, edges = "log/kinds.go", "cmd/internal/modules/features.go", "cmd/internal/modules/edges.go"
	// The output of protoc for the guide's motto.proto, since tests do not have protoc.
	generated := read(t, "internal/tidy/testdata/motto.pb.go")
	files := map[string]string{"feature/contacts/motto/state/mottopb/motto.pb.go": generated, kinds: read(t, kinds), features: read(t, features), edges: read(t, edges)}
	insert := func(name, after, text string) {
		if !strings.Contains(files[name], after) {
			t.Fatalf("%s lacks %q, after which the guide adds a line", name, after)
		}
		files[name] = strings.Replace(files[name], after, after+text, 1)
	}
	for _, m := range guideBlock.FindAllStringSubmatch(read(t, "docs/adding-a-feature.md"), -1) {
		switch name, text := m[1], m[3]; {
		case m[2] == "proto":
			for _, f := range regexp.MustCompile(`(\w+) = (\d+);`).FindAllStringSubmatch(text, -1) {
				if !strings.Contains(generated, f[2]+",opt,name="+f[1]) {
					t.Errorf("testdata/motto.pb.go lacks the field %s: generate it again", f[1])
				}
			}
		case name != "":
			files[name] = text
		case strings.Contains(text, " Kind = "):
			files[kinds] += "// The guide adds this to the block of all kinds.\nconst" + text
		case strings.HasPrefix(text, "\t{MottoSet"):
			head, table, _ := strings.Cut(files[kinds], "\nvar kinds = ")
			files[kinds] = head + "\nvar kinds = " + strings.Replace(table, "\n}\n", "\n"+text+"}\n", 1)
		case strings.Contains(text, "func (f *Feature)"):
			files["feature/contacts/motto/motto.go"] += text
		case strings.Contains(text, "motto.New()"):
			insert(features, "import (\n", "\t\"muster/feature/contacts/motto\"\n")
			insert(features, "\t\taccount.New(accountHasData, ldap.CheckNewJID),\n", text)
		case strings.Contains(text, "gavel.New("):
			insert(features, "import (\n", "\t\"muster/feature/messaging/rooms/gavel\"\n")
			insert(features, "\t\troomimports.New(groups),\n", text)
		case strings.Contains(text, "quote.Edge()"):
			insert(edges, "import (\n", "\t\"muster/edges/quote\"\n")
			insert(edges, "[]edges.Edge{\n", text)
		default:
			t.Errorf("this test does not know where the guide's block belongs:\n%s", text)
		}
	}
	return files
}
