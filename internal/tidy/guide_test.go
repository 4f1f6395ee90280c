package tidy

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/log"
)

var guideBlock = regexp.MustCompile("(?s)(?:`([^`\n]+)`\n)?```(go|proto)\n(.*?)```")

// TestGuideExample compiles the feature and the edge of docs/adding-a-feature.md as printed, in an overlay of this module.
func TestGuideExample(t *testing.T) {
	// The output of protoc for the guide's motto.proto, since tests do not have protoc.
	generated := read(t, "internal/tidy/testdata/motto.pb.go")
	files := map[string]string{"feature/motto/state/mottopb/motto.pb.go": generated, "log/kinds.go": read(t, "log/kinds.go")}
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
			files["log/kinds.go"] += "const" + text
		case strings.HasPrefix(text, "\t{MottoSet"):
			head, table, _ := strings.Cut(files["log/kinds.go"], "\nvar kinds = ")
			files["log/kinds.go"] = head + "\nvar kinds = " + strings.Replace(table, "\n}\n", "\n"+text+"}\n", 1)
		case strings.Contains(text, "func (f *Feature)"):
			files["feature/motto/motto.go"] += text
		}
	}
	for name, want := range map[string]string{"log/kinds.go": `"feature/motto/state", Control, %d,`, "feature/motto/state/state.go": ".Since(%d)"} {
		if want = fmt.Sprintf(want, log.NewestVersion); !strings.Contains(files[name], want) {
			t.Errorf("the example's %s must use the newest cluster version: %s", name, want)
		}
	}

	dir, replace := t.TempDir(), map[string]string{}
	write := func(name, text string) string {
		path := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for name, text := range files {
		replace[name] = write(name, text)
	}
	overlay, _ := json.Marshal(map[string]any{"Replace": replace})
	flag := "-overlay=" + write("overlay.json", string(overlay))
	for _, args := range [][]string{
		{"build", "-trimpath", flag, "./feature/motto", "./edges/quote"},
		{"test", "-trimpath", flag, "-vet=off", "-run=TestKindTable", "./log"},
	} {
		cmd := exec.Command("go", args...)
		cmd.Dir = "../.."
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("go %s: %v\n%s", args[0], err, out)
		}
	}
}
