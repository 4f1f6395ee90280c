package tidy

import (
	"go/ast"
	"go/token"
	"go/types"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"muster/fsm/config"
)

// storedNamePlaces lists where a text may contain the stored name of a setting that has a preferred one.
var storedNamePlaces = map[string]*regexp.Regexp{
	"fsm/config/common.go":       regexp.MustCompile(`(?s).*`),                    // a list of names, split at spaces
	"fsm/config/versions.go":     regexp.MustCompile(`(?s).*`),                    // likewise
	"CHANGELOG.md":               regexp.MustCompile(`.*`),                        // releases up to 1.6 know only the stored names
	"docs/operator/settings.md":  regexp.MustCompile(`.* stored as .*`),           // explains the two names
	"docs/reference/settings.md": regexp.MustCompile(`[Ss]tored as .*`),           // for a search by the stored name
	"docs/operator/roles.md":     regexp.MustCompile("`directory\\.groups`, `.*"), // an operation with the same name
}

// TestMessagesUsePreferredNames checks the strings of the Go code. One that is only a stored name is an identifier.
func TestMessagesUsePreferredNames(t *testing.T) {
	tree := load(t)
	stored := storedNames(t)
	for _, f := range productFiles(t) {
		ast.Inspect(f.AST, func(n ast.Node) bool {
			text := stringOf(n)
			if slices.Contains(stored, text) {
				return true
			}

			for _, name := range storedNamesIn(f.Path, text, stored) {
				t.Errorf("%s: write %s instead of %s", tree.Fset.Position(n.Pos()), config.PreferredName(name), name)
			}
			return true
		})
	}
}

// TestManualAndConsoleUsePreferredNames checks the documents, the console's templates and scripts, and the translations.
func TestManualAndConsoleUsePreferredNames(t *testing.T) {
	out, err := exec.Command("git", "-C", "../..", "ls-files", "*.md", "docs/*.yaml", "packaging", "edges/http/console", ":!*.go").Output()
	if err != nil {
		t.Fatalf("git ls-files: %v", err)
	}

	stored := storedNames(t)
	for file := range strings.FieldsSeq(string(out)) {
		for i, line := range strings.Split(read(t, file), "\n") {
			if path.Dir(file) == "edges/http/console/texts" {
				_, line, _ = strings.Cut(line, " = ") // the key has the stored name
			}

			for _, name := range storedNamesIn(file, line, stored) {
				t.Errorf("%s:%d: write %s instead of %s", file, i+1, config.PreferredName(name), name)
			}
		}
	}
}

func TestStoredNamesAreFound(t *testing.T) {
	stored := storedNames(t)
	for text, want := range map[string]string{
		"set directory.base or callmanager.user.": "directory.base callmanager.user",
		"请设置directory.servers以启用":                 "directory.servers",
		"all `directory.*` settings":              "directory.*",
		"muster settings set ldap.base DN":        "",
		"directory.groups-off, directory.md":      "",
		"ldap://directory.base, acme.directory.":  "",
	} {
		if got := strings.Join(storedNamesIn("", text, stored), " "); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// dottedWord includes the rest of a URL, host name or phrase key, so that no part of one is taken for a setting.
var dottedWord = regexp.MustCompile(`[\w/-]+(\.([\w-]+|\*))+`)

// storedNamesIn returns the stored names, and prefixes such as directory.*, that a text in a file must not contain.
func storedNamesIn(file, text string, stored []string) (found []string) {
	if allowed := storedNamePlaces[file]; allowed != nil {
		text = allowed.ReplaceAllString(text, "")
	}

	for _, word := range dottedWord.FindAllString(text, -1) {
		storedPrefix := strings.HasSuffix(word, ".*") && config.PreferredName(word) != word
		if storedPrefix || slices.Contains(stored, word) {
			found = append(found, word)
		}
	}
	return found
}

// storedNames returns the stored name of each setting that has two, from declarations such as config.Bool(NAME, ...).
func storedNames(t *testing.T) (names []string) {
	t.Helper()
	for _, f := range productFiles(t) {
		ast.Inspect(f.AST, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok || len(call.Args) == 0 || !strings.HasPrefix(types.ExprString(call.Fun), "config.") {
				return true
			}

			if name := stringOf(call.Args[0]); config.PreferredName(name) != name {
				names = append(names, name)
			}
			return true
		})
	}

	if len(names) < 35 {
		t.Fatalf("only %d settings with two names were found: is the parsing right?", len(names))
	}
	return names
}

func productFiles(t *testing.T) []*File {
	return slices.DeleteFunc(slices.Clone(load(t).Files), func(f *File) bool { return f.Test || f.Generated })
}

// stringOf returns the value of a string literal; "" for any other node.
func stringOf(n ast.Node) string {
	literal, ok := n.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return ""
	}

	text, _ := strconv.Unquote(literal.Value) // the parser has accepted it
	return text
}
