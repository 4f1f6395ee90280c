package tidy

import (
	"go/ast"
	"go/types"
	"strings"
	"testing"
)

// TestNodesStartThroughTheFixture: a test may only pass node.Open to package nodetest, which requires virtual time or a reason.
func TestNodesStartThroughTheFixture(t *testing.T) {
	tree := load(t)
	for _, f := range tree.Files {
		open := nodeOpenIn(f)
		if open == "" || !f.Test && (f.Dir == "cmd/musterd" || f.Dir == "cmd/internal/node") {
			continue
		}
		allowed := map[ast.Node]bool{}
		ast.Inspect(f.AST, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				for _, arg := range n.Args {
					allowed[arg] = strings.HasPrefix(types.ExprString(n.Fun), "nodetest.")
				}
			case *ast.SelectorExpr: // this and the next two: fields and methods named Open
				allowed[n.Sel] = true
			case *ast.KeyValueExpr:
				allowed[n.Key] = true
			case *ast.FuncDecl:
				allowed[n.Name] = true
			}
			if e, ok := n.(ast.Expr); ok && !allowed[n] && types.ExprString(e) == open {
				t.Errorf("%s uses node.Open directly: pass it to nodetest.Start", tree.Fset.Position(n.Pos()))
			}
			return true
		})
	}
}

// nodeOpenIn returns how a file spells node.Open; "" if it cannot refer to it.
func nodeOpenIn(f *File) string {
	const dir = "cmd/internal/node"
	if f.Dir == dir && f.AST.Name.Name == "node" {
		return "Open"
	}
	for _, spec := range f.AST.Imports {
		if spec.Path.Value == `"`+Module+"/"+dir+`"` {
			if spec.Name != nil {
				return spec.Name.Name + ".Open"
			}
			return "node.Open"
		}
	}
	return ""
}
