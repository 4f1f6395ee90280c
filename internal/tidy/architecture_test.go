package tidy

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestArchitectureMap: the map in docs/ARCHITECTURE.md names every edge and subject, and only folders that exist.
func TestArchitectureMap(t *testing.T) {
	_, text, _ := strings.Cut(read(t, "docs/ARCHITECTURE.md"), "## Map of the folders\n")
	text, _, _ = strings.Cut(text, "\n## ")

	quoted := regexp.MustCompile("`([^`]+)`")
	named := map[string]bool{}
	var order []string
	for line := range strings.Lines(text) {
		cells := strings.Split(line, "|")
		if len(cells) != 4 || !quoted.MatchString(cells[1]) {
			continue
		}

		folder := quoted.FindStringSubmatch(cells[1])[1]
		named[folder] = true
		if subject, ok := strings.CutPrefix(folder, "feature/"); ok {
			order = append(order, subject)
		}
		for _, m := range quoted.FindAllStringSubmatch(cells[2], -1) {
			named[folder+"/"+m[1]] = true
		}
	}

	for path := range named {
		if info, err := os.Stat("../../" + path); err != nil || !info.IsDir() {
			t.Errorf("the map names %s, which is not a folder", path)
		}
	}
	if got, want := strings.Join(order, " "), strings.Join(subjects, " "); got != want {
		t.Errorf("the map lists the subjects as %s, want %s", got, want)
	}

	features, _ := filepath.Glob("../../feature/*")
	edges, _ := filepath.Glob("../../edges/*")
	for _, dir := range append(features, edges...) {
		path := filepath.ToSlash(dir)[len("../../"):]
		if info, err := os.Stat(dir); err == nil && info.IsDir() && !named[path] && info.Name() != "testdata" {
			t.Errorf("add %s to the map", path)
		}
	}
}
