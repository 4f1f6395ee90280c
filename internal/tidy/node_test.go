package tidy

import (
	"go/ast"
	"path"
	"strings"
	"testing"
)

// TestNodeNamesNoFeature: features get what they need from router.Env, and the node finds them by interfaces of its own.
func TestNodeNamesNoFeature(t *testing.T) {
	tree := load(t)
	for _, f := range tree.Files {
		if f.Test || !within(f.Dir, []string{"cmd/internal/node"}) {
			continue
		}
		features := map[string]bool{}
		for _, spec := range f.AST.Imports {
			imp := strings.Trim(spec.Path.Value, `"`)
			name := path.Base(imp)
			if spec.Name != nil {
				name = spec.Name.Name
			}
			features[name] = strings.HasPrefix(imp, Module+"/feature/")
		}
		ast.Inspect(f.AST, func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok && s.Sel.Name == "Feature" {
				if pkg, ok := s.X.(*ast.Ident); ok && features[pkg.Name] {
					t.Errorf("%s names %s.Feature: use router.Env or an interface", tree.Fset.Position(s.Pos()), pkg.Name)
				}
			}
			return true
		})
	}
}
