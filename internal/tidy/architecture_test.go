package tidy

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestArchitectureMap: the map in docs/ARCHITECTURE.md names only files that exist, and every edge and feature.
func TestArchitectureMap(t *testing.T) {
	_, text, _ := strings.Cut(read(t, "docs/ARCHITECTURE.md"), "## Map of the folders\n")
	text, _, _ = strings.Cut(text, "\n## ")
	quoted, notPaths := regexp.MustCompile("`([^`]+)`"), map[string]bool{"musterd.yaml": true}
	named := map[string]bool{}
	var folder string
	var order []string
	for line := range strings.Lines(text) {
		cells := strings.Split(line, "|")
		if len(cells) != 4 {
			continue
		}
		if m := quoted.FindStringSubmatch(cells[1]); m != nil {
			folder, named[m[1]] = m[1], true
			if subject, ok := strings.CutPrefix(folder, "feature/"); ok {
				order = append(order, subject)
			}
		}
		for _, m := range quoted.FindAllStringSubmatch(cells[2], -1) {
			path := folder + "/" + m[1]
			if _, err := os.Stat("../../" + path); err != nil && !notPaths[m[1]] {
				t.Errorf("the map names %s, which does not exist", path)
			}
			named[path] = true
		}
	}
	if got, want := strings.Join(order, " "), strings.Join(subjects, " "); got != want {
		t.Errorf("the map lists the subjects as %s, want %s", got, want)
	}
	features, _ := filepath.Glob("../../feature/*/*")
	edges, _ := filepath.Glob("../../edges/*")
	for _, dir := range append(features, edges...) {
		path := filepath.ToSlash(dir)[len("../../"):]
		if info, err := os.Stat(dir); err == nil && info.IsDir() && !named[path] && info.Name() != "testdata" {
			t.Errorf("add %s to the map", path)
		}
	}
}

// indexedFiles is the number of source files from which a package needs a README.md that lists them.
const indexedFiles = 8

// TestLargePackagesListTheirFiles: the first column of such a README.md has exactly the package's source files,
// and the paths under "Elsewhere" exist.
func TestLargePackagesListTheirFiles(t *testing.T) {
	sources := map[string][]string{}
	for _, f := range load(t).Files {
		if !f.Test && !f.Generated {
			sources[f.Dir] = append(sources[f.Dir], filepath.Base(f.Path))
		}
	}
	scripts, _ := filepath.Glob("../../edges/http/chat/static/*.[jt]s")
	views, _ := filepath.Glob("../../edges/http/chat/static/views/*.ts*")
	for _, script := range append(scripts, views...) {
		sources["edges/http/chat"] = append(sources["edges/http/chat"], strings.TrimPrefix(filepath.ToSlash(script), "../../edges/http/chat/"))
	}
	name := regexp.MustCompile("`(\\w+\\.go|static/[\\w./-]+\\.[jt]sx?)`")
	path := regexp.MustCompile("`(\\w[\\w./-]*/[\\w.-]+)`")
	for dir, files := range sources {
		text, _ := os.ReadFile("../../" + dir + "/README.md") // a missing one lists nothing
		var listed []string
		for line := range strings.Lines(string(text)) {
			if cells := strings.Split(line, "|"); len(cells) > 2 {
				for _, m := range name.FindAllStringSubmatch(cells[1], -1) {
					listed = append(listed, m[1])
				}
			}
		}
		_, elsewhere, _ := strings.Cut(string(text), "\nElsewhere:\n")
		for _, m := range path.FindAllStringSubmatch(elsewhere, -1) {
			if _, err := os.Stat("../../" + m[1]); err != nil {
				t.Errorf("%s/README.md refers to %s, which does not exist", dir, m[1])
			}
		}
		if len(files) < indexedFiles && listed == nil {
			continue
		}
		for _, file := range files {
			if !slices.Contains(listed, file) {
				t.Errorf("add %s and its job to %s/README.md", file, dir)
			}
		}
		for _, file := range listed {
			if !slices.Contains(files, file) {
				t.Errorf("%s/README.md lists %s, which does not exist", dir, file)
			}
		}
	}
}
