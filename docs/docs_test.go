package docs

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/edges/http/console/manual"
)

// TestLinks checks every link, anchor and picture in the repository's pages, as far as links lead.
func TestLinks(t *testing.T) {
	var names []string
	for _, pattern := range []string{"../*.md", "../docs/*.md", "../docs/*/*.md"} {
		files, _ := filepath.Glob(pattern)
		for _, file := range files {
			names = append(names, strings.TrimPrefix(file, "../"))
		}
	}

	repository := manual.New(os.DirFS(".."))
	links := 0
	for i := 0; i < len(names); i++ {
		page, err := repository.Page(names[i])
		if err != nil {
			t.Fatal(err)
		}

		for _, link := range page.Links {
			links++
			file, _, _ := strings.Cut(link, "#")
			if !repository.Has(link) {
				t.Errorf("%s links to %s, which does not exist", page.Path, link)
			} else if manual.IsPage(file) && !slices.Contains(names, file) {
				names = append(names, file)
			}
		}
	}

	t.Logf("%d links in %d pages", links, len(names))
	if links < 500 {
		t.Error("too few links were found")
	}
}

// TestEmbeddedPages: the console can show each page whole, and the contents list the whole operator guide.
func TestEmbeddedPages(t *testing.T) {
	embedded := manual.New(Manual)
	pages, err := embedded.Pages()
	if err != nil {
		t.Fatal(err)
	}
	contents, err := embedded.Page("operator/README.md")
	if err != nil {
		t.Fatal(err)
	}

	shownAsText := regexp.MustCompile(`^(\.\./|adr/|(ARCHITECTURE|DEPENDENCIES|adding-a-feature|simulation)\.md)`)
	blocked := regexp.MustCompile(`<[^>]* (style="|src="[a-z]+:)`)
	for _, page := range pages {
		for _, link := range page.Links {
			if !embedded.Has(link) && !shownAsText.MatchString(link) {
				t.Errorf("%s links to %s, which is not embedded", page.Path, link)
			}
		}
		if tag := blocked.FindString(string(page.HTML)); tag != "" {
			t.Errorf("%s has %s, which the Content-Security-Policy blocks", page.Path, tag)
		}
		if page != contents && path.Dir(page.Path) == "operator" && !slices.Contains(contents.Links, page.Path) {
			t.Errorf("add %s to %s", page.Path, contents.Path)
		}
	}
}

// TestPrintedPaths: the paths that programs print lead to a page.
func TestPrintedPaths(t *testing.T) {
	embedded := manual.New(Manual)
	for _, printed := range []string{"operator/first-steps.md", "operator/federation.md", "chaos.md"} {
		if !embedded.Has(printed) {
			t.Errorf("%s is missing", printed)
		}
	}
}
