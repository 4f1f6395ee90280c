package tidy

import (
	"go/ast"
	"testing"
)

// TestPanicsAreRecoveredByTheHelper: a panic that is recovered elsewhere is not counted, so no test fails on it.
func TestPanicsAreRecoveredByTheHelper(t *testing.T) {
	tree := load(t)
	for _, f := range tree.Files {
		if f.Test || !within(f.Dir, []string{"feature", "edges", "monitor", "cmd/internal/node"}) {
			continue
		}
		ast.Inspect(f.AST, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok {
				if name, ok := call.Fun.(*ast.Ident); ok && name.Name == "recover" {
					t.Errorf("%s calls recover: defer panics.Recover instead", tree.Fset.Position(call.Pos()))
				}
			}
			return true
		})
	}
}
