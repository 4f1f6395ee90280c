package console

import (
	"os"
	"slices"
	"strings"
	"testing"

	"muster/edges/http/console/manual"
)

// TestEveryPageHasHelp: each route and navigation entry leads to an existing section of the operator guide.
func TestEveryPageHasHelp(t *testing.T) {
	var paths []string
	values := strings.NewReplacer("{$}", "", "{integration}", "ldap")
	for _, r := range all {
		path, isPage := strings.CutPrefix(r.pattern, "GET "+Root)
		if isPage && path != "live" && !strings.HasPrefix(path, "manual") {
			paths = append(paths, values.Replace(path))
		}
	}
	for _, section := range navigation {
		for _, entry := range section.entries {
			paths = append(paths, entry.path)
		}
	}

	docs := manual.New(os.DirFS("../../../docs"))
	for _, path := range paths {
		if target := pageHelp(path); !docs.Has(target) {
			t.Errorf("the Help link of %q leads to %q: correct helpPages", path, target)
		}
	}
	for path := range helpPages {
		if !slices.Contains(paths, path) {
			t.Errorf("helpPages lists %q, which is not a page", path)
		}
	}
}
