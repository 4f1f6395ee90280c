package node_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"muster/edges/http/console"
	"muster/fsm/config"
)

// mayWait is how many new texts may wait for their translation, so that nobody who adds a setting has to know Chinese.
const mayWait = 40

// TestTranslations finds what settings, operations and alarms say and the console's second language lacks: edges/http/console/texts/sentences.zh.txt.
func TestTranslations(t *testing.T) {
	var all []string
	for _, d := range config.All() {
		if !strings.HasPrefix(d.Name, "test.") {
			all = append(all, d.Doc)
		}
	}
	d := newDesk(t)
	for _, o := range d.Operations() {
		all = append(all, o.Help)
		for _, f := range o.Fields() {
			all = append(all, f.Help)
		}
	}
	reasons := alarmReasons(t)
	if len(reasons) < 20 {
		t.Fatalf("only %d reasons of alarms were found: do they stand in the sources in another way?", len(reasons))
	}
	missing := console.Untranslated("zh", append(all, reasons...))
	for _, text := range missing {
		t.Logf("no translation of: %s", text)
	}
	if len(missing) > mayWait {
		t.Errorf("%d texts have no translation", len(missing))
	}
}

var verb = regexp.MustCompile(`%[+#.0-9]*[a-z]`)

// alarmReasons returns the reasons of all alarms in the sources, with an X for what varies.
func alarmReasons(t *testing.T) (all []string) {
	for _, dir := range []string{"cmd", "edges", "feature", "internal/auth", "monitor"} {
		err := filepath.WalkDir(filepath.Join("../../..", dir), func(path string, f fs.DirEntry, err error) error {
			if err != nil || f.IsDir() || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
			if err != nil {
				return err
			}
			ast.Inspect(file, func(n ast.Node) bool {
				lit, ok := n.(*ast.CompositeLit)
				if !ok {
					return true
				}
				reason := ""
				severity := false
				for _, e := range lit.Elts {
					if kv, ok := e.(*ast.KeyValueExpr); ok {
						key, _ := kv.Key.(*ast.Ident)
						switch {
						case key == nil:
						case key.Name == "Reason":
							reason = textOf(kv.Value)
						case key.Name == "Severity":
							severity = true
						}
					}
				}
				if severity && strings.Count(reason, " ") > 2 {
					all = append(all, reason)
				}
				return true
			})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// textOf returns a text as the source makes it.
func textOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		s, _ := strconv.Unquote(e.Value) // another literal is none
		return s
	case *ast.BinaryExpr:
		return textOf(e.X) + textOf(e.Y)
	case *ast.CallExpr:
		if f, ok := e.Fun.(*ast.SelectorExpr); ok && f.Sel.Name == "Sprintf" {
			return verb.ReplaceAllString(textOf(e.Args[0]), "X")
		}
	}
	return "X"
}
