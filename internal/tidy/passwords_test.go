package tidy

import (
	"go/ast"
	"go/types"
	"testing"
)

// TestNewPasswordsPassThePolicy: only auth hashes new passwords, apart from tools that create their own clusters.
func TestNewPasswordsPassThePolicy(t *testing.T) {
	for _, f := range load(t).Files {
		if f.Test || within(f.Dir, []string{"auth", "cmd/internal/localcluster"}) {
			continue
		}
		for n := range ast.Preorder(f.AST) {
			if s, ok := n.(*ast.SelectorExpr); ok && s.Sel.Name == "Derive" && types.ExprString(s.X) == "scram" {
				t.Errorf("%s calls scram.Derive, which skips the password policy; use auth.NewVerifiers", f.Path)
			}
		}
	}
}
