package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// Metrics are declared where they are sampled, and many only while an integration runs, so the reference reads them from the source.

// walkSource visits every node of the server's non-test source, with the top-level declaration that contains it.
func walkSource(t *testing.T, visit func(path string, in scope, n ast.Node)) {
	for _, dir := range []string{"cmd/internal/node", "auth", "store", "edges", "feature", "internal", "monitor", "replication", "router"} {
		err := filepath.WalkDir("../../"+dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "/http/console/") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for _, decl := range file.Decls {
				for n := range ast.Preorder(decl) {
					visit(path, scope{decl, file}, n)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// scope lists where to look for an identifier's definition, innermost first.
type scope []ast.Node

// resolve returns the expression that defines e, or that defines the function that e calls; otherwise e.
func (s scope) resolve(e ast.Expr) ast.Expr {
	target := e
	if call, ok := e.(*ast.CallExpr); ok {
		target = call.Fun
	}
	id, ok := target.(*ast.Ident)
	if !ok {
		return e
	}
	for _, root := range s {
		for n := range ast.Preorder(root) {
			for name, value := range definitions(n) {
				if name == id.Name {
					return value
				}
			}
		}
	}
	return e
}

// definitions returns the identifiers to which a statement or declaration gives a value.
func definitions(n ast.Node) map[string]ast.Expr {
	all := map[string]ast.Expr{}
	switch n := n.(type) {
	case *ast.ValueSpec:
		for i, value := range n.Values {
			all[n.Names[i].Name] = value
		}
	case *ast.AssignStmt:
		for i, value := range n.Rhs {
			if id, ok := n.Lhs[i].(*ast.Ident); ok {
				all[id.Name] = value
			}
		}
	}
	return all
}

// literal returns a string literal's value, or that of the first operand of a concatenation; otherwise "".
func literal(e ast.Expr) (s string) {
	switch e := e.(type) {
	case *ast.BasicLit:
		s, _ = strconv.Unquote(e.Value)
	case *ast.BinaryExpr:
		s = literal(e.X)
	}
	return s
}

// keyed returns the value of a key in a composite literal; nil if n is none or lacks the key.
func keyed(n ast.Node, key string) ast.Expr {
	if lit, ok := n.(*ast.CompositeLit); ok {
		for _, e := range lit.Elts {
			if kv, ok := e.(*ast.KeyValueExpr); ok {
				if id, ok := kv.Key.(*ast.Ident); ok && id.Name == key {
					return kv.Value
				}
			}
		}
	}
	return nil
}

type sourceMetric struct {
	kind, help string
	labels     []string
}

// sourceMetrics finds calls like metric.Gauge(name, help, value, labels...) and metric.Sample literals.
func sourceMetrics(t *testing.T) map[string]sourceMetric {
	all := map[string]sourceMetric{}
	walkSource(t, func(path string, in scope, n ast.Node) {
		args := []ast.Expr{keyed(n, "Name"), keyed(n, "Help"), nil}
		if call, ok := n.(*ast.CallExpr); ok && len(call.Args) >= len(args) {
			args = call.Args
		} else if labels, ok := keyed(n, "Labels").(*ast.CompositeLit); ok {
			args = append(args, labels.Elts...)
		}
		name := literal(args[0])
		if !strings.HasPrefix(name, "muster_") {
			return
		}
		m := sourceMetric{kind: "gauge", help: literal(in.resolve(args[1]))}
		if strings.HasSuffix(name, "_total") {
			m.kind = "counter"
		}
		for _, label := range args[3:] {
			for part := range ast.Preorder(in.resolve(label)) {
				if key := literal(keyed(part, "Name")); key != "" {
					m.labels = append(m.labels, code(key))
				}
			}
		}
		if m.help == "" || len(m.labels) < len(args[3:]) {
			t.Errorf("%s: cannot read the help or labels of %s; define them in the same file", path, name)
		}
		all[name] = m
	})
	if len(all) < 100 {
		t.Errorf("only %d metrics were found", len(all))
	}
	return all
}
