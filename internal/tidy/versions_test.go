package tidy

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/types/typeutil"

	"muster/internal/testutil/slow"
	"muster/log"
)

// belowServing lists the files that may test for an old cluster version because they run before old data is raised.
var belowServing = map[string]string{
	"cmd/internal/node/audittrail/trail.go":    "removing a node and writing a backup are audited",
	"feature/operations/backups/repository.go": "an administrator can write a backup",
	"replication/join.go":                      "an older member would take a witness for an ordinary node",
}

// TestOldVersionsOnlyInState: only log handlers and readers of stored data meet a version below log.ServingVersion.
func TestOldVersionsOnlyInState(t *testing.T) {
	slow.Test(t)
	cfg := &packages.Config{Dir: "../..", Mode: packages.NeedName | packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesInfo}
	pkgs, err := packages.Load(cfg, "./...")
	if err != nil {
		t.Fatal(err)
	}

	gates := versionPredicates(pkgs)
	seen := map[string]bool{}
	for _, p := range pkgs {
		dir := strings.TrimPrefix(p.PkgPath, Module+"/")
		for _, e := range p.Errors {
			t.Errorf("%s: %v", dir, e)
		}
		if top(dir) == "fsm" || isState(dir) || strings.HasSuffix(dir, "test") {
			continue
		}

		for _, f := range p.Syntax {
			file := path.Join(dir, filepath.Base(p.Fset.Position(f.Pos()).Filename))
			for n := range ast.Preorder(f) {
				if !testsOldVersion(p.TypesInfo, n, gates) {
					continue
				}
				seen[file] = true
				if belowServing[file] == "" {
					t.Errorf("%v: the cluster and all its nodes have version %d or higher here: delete the test", p.Fset.Position(n.Pos()), log.ServingVersion)
				}
			}
		}
	}

	for file := range belowServing {
		if !seen[file] {
			t.Errorf("%s tests for no old version: delete it from belowServing", file)
		}
	}
}

// versionPredicates returns the full names of the functions that do nothing but test for an old version.
func versionPredicates(pkgs []*packages.Package) map[string]bool {
	names := map[string]bool{}
	for _, p := range pkgs {
		for _, f := range p.Syntax {
			for _, d := range f.Decls {
				fn, ok := d.(*ast.FuncDecl)
				if !ok || fn.Body == nil || len(fn.Body.List) != 1 {
					continue
				}
				ret, ok := fn.Body.List[0].(*ast.ReturnStmt)
				if ok && len(ret.Results) == 1 && testsOldVersion(p.TypesInfo, ret.Results[0], nil) {
					names[p.TypesInfo.Defs[fn.Name].(*types.Func).FullName()] = true
				}
			}
		}
	}
	return names
}

func testsOldVersion(info *types.Info, n ast.Node, predicates map[string]bool) bool {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		compares := n.Op.Precedence() == token.EQL.Precedence()
		ofVersions := isVersion(info, n.X) || isVersion(info, n.Y)
		return compares && ofVersions && (isOldVersion(info, n.X) || isOldVersion(info, n.Y))
	case *ast.CallExpr:
		fn, ok := typeutil.Callee(info, n).(*types.Func)
		if ok && fn.FullName() == Module+"/fsm/cluster.AtLeast" {
			return isOldVersion(info, n.Args[1])
		}
		return ok && predicates[fn.FullName()]
	}
	return false
}

func isVersion(info *types.Info, e ast.Expr) bool {
	return types.TypeString(info.TypeOf(unconverted(info, e)), nil) == Module+"/log.ClusterVersion"
}

// isOldVersion reports whether e is a constant from 1 to log.ServingVersion. That name itself is how code awaits the raise.
func isOldVersion(info *types.Info, e ast.Expr) bool {
	value := info.Types[e].Value
	if value == nil || types.ExprString(unconverted(info, e)) == "log.ServingVersion" {
		return false
	}

	n, _ := constant.Int64Val(constant.ToInt(value))
	return n >= 1 && n <= int64(log.ServingVersion)
}

func unconverted(info *types.Info, e ast.Expr) ast.Expr {
	if call, ok := e.(*ast.CallExpr); ok && info.Types[call.Fun].IsType() {
		return call.Args[0]
	}
	return e
}
