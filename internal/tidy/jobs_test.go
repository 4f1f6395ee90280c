package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// ownLoops lists the jobs that may set Run, with the reason.
var ownLoops = map[string]string{
	"calendar": "holds EWS streaming connections, and keeps several requests in flight",
	"sync":     "holds an AXL session and a position in the change queue of each CUCM cluster",
}

// TestJobsUseTheRunner: a job with its own loop can report a success that it did not have.
func TestJobsUseTheRunner(t *testing.T) {
	tree, seen := load(t), map[string]bool{}
	for _, f := range tree.Files {
		if f.Test {
			continue
		}
		for _, name := range jobsWithRun(f.AST) {
			if seen[name] = true; ownLoops[name] == "" {
				t.Errorf("%s: the job %s sets Run: use Step or Keys, or add it to ownLoops if it holds a connection", f.Path, name)
			}
		}
		for _, pos := range constantReports(f.AST) {
			t.Errorf("%s: pass jobs.Report the result of the work, not a constant", tree.Fset.Position(pos))
		}
	}
	for name := range ownLoops {
		if !seen[name] {
			t.Errorf("the job %s does not set Run: delete it from ownLoops", name)
		}
	}
}

func TestJobRulesFindViolations(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "", `package p
		func f() {
			_, _, _ = router.Job{Name: "a", Run: run}, jobs.Job{Name: "b", Step: step}, health.Check{Name: "c", Run: run}
			job.Run = run
			jobs.Report(ctx, nil)
			jobs.Report(ctx, error(nil))
			jobs.Report(ctx, err)
			jobs.Report(ctx, work(nil))
		}`, 0)
	if err != nil {
		t.Fatal(err)
	}
	if names, reports := jobsWithRun(file), constantReports(file); !slices.Equal(names, []string{"a", "job"}) || len(reports) != 2 {
		t.Errorf("jobs with Run: %v; constant reports: %d", names, len(reports))
	}
}

// jobsWithRun returns the names of the jobs that set Run. In a file that declares jobs, any assignment to a field Run counts.
func jobsWithRun(file *ast.File) (names []string) {
	var assigned []string
	declares := false
	for n := range ast.Preorder(file) {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for _, left := range n.Lhs {
				if field, ok := left.(*ast.SelectorExpr); ok && field.Sel.Name == "Run" {
					assigned = append(assigned, types.ExprString(field.X))
				}
			}
		case *ast.CompositeLit:
			if of, ok := n.Type.(*ast.SelectorExpr); !ok || of.Sel.Name != "Job" {
				continue
			}
			fields := map[string]string{}
			for _, e := range n.Elts {
				if field, ok := e.(*ast.KeyValueExpr); ok {
					fields[types.ExprString(field.Key)] = types.ExprString(field.Value)
				}
			}
			if declares = true; fields["Run"] != "" {
				names = append(names, strings.Trim(fields["Name"], `"`))
			}
		}
	}
	if !declares {
		return nil
	}
	return append(names, assigned...)
}

// constantReports returns the calls of jobs.Report with nil, which is the only constant error.
func constantReports(file *ast.File) (found []token.Pos) {
	for n := range ast.Preorder(file) {
		if call, ok := n.(*ast.CallExpr); ok && len(call.Args) == 2 && types.ExprString(call.Fun) == "jobs.Report" {
			if result := types.ExprString(ast.Unparen(call.Args[1])); result == "nil" || result == "error(nil)" {
				found = append(found, call.Pos())
			}
		}
	}
	return found
}
