package tidy

import (
	"go/ast"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

// declaration matches the forms of fsm.Personal that say something. A literal or a variable could be the zero value.
var declaration = regexp.MustCompile(`^(fsm\.)?(Impersonal$|(ByKey\([1-9], |ByField\("\w+", |Naming\()(fsm\.)?[A-Z]\w+, )`)

// TestTablesDeclarePersonalData: each table says whose personal data it holds and what ends it, or that it holds none.
func TestTablesDeclarePersonalData(t *testing.T) {
	found := 0
	for _, f := range load(t).Files {
		ast.Inspect(f.AST, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok || f.Test {
				return true
			}
			generic, ok := call.Fun.(*ast.IndexListExpr)
			if !ok {
				return true
			}
			if name := types.ExprString(generic.X); name != "fsm.NewTable" && (name != "NewTable" || f.Dir != "fsm") {
				return true
			}
			found++
			personal := types.ExprString(call.Args[len(call.Args)-1])
			switch {
			case !declaration.MatchString(personal):
				t.Errorf("%s: declare the table with fsm.ByKey, ByField, Naming or Impersonal, not with %s", f.Path, personal)
			case strings.Contains(personal, "Naming(") && strings.Contains(personal, "Shown"):
				t.Errorf("%s: a table can be shown only if it says which user a row belongs to: %s", f.Path, personal)
			}
			return true
		})
	}
	if found == 0 {
		t.Error("nothing declares a table: does this test look for the right call?")
	}
}
