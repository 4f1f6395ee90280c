package tidy

import (
	"go/ast"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/feature/compliance/deletiontest"
)

// previews ask a guard without deleting.
var previews = []string{"compliance/preview.go:expiringRecords", "filetransfer/files/deletion.go:Expiring", "filetransfer/files/peer_claims.go:refuseRemoval", "filetransfer/files/drain.go:countEvidence",
	"operations/migration/cisco_records.go:expired"}

// TestDeletionsAskTheGuard finds a way of deleting that deletiontest does not list, and one that no longer consults compliance/state.Guard.
func TestDeletionsAskTheGuard(t *testing.T) {
	deletes := map[string]*regexp.Regexp{
		"":                             regexp.MustCompile(`\b(Trim|TrimPast|TrimDelivered|PurgePast|PurgeAccount|message\.Purge|compliance\.Drop|compliance\.Expire)Entry\b|MoveEntry\([a-z]`),
		"feature/compliance/":          regexp.MustCompile(`state\.(Expire|Drop)Entry`),
		"feature/filetransfer/files/":  regexp.MustCompile(`state\.(Remove|Withdraw)Entry|b\.Sweep\(|func .*expireOrphans`),
		"feature/messaging/message/":   regexp.MustCompile(`state\.PurgeEntry`),
		"feature/compliance/postgres/": regexp.MustCompile(`DELETE FROM muster\.messages WHERE|recorded = false`),
	}
	asks := regexp.MustCompile(`\.Keeps\(((compliance|state)\.Item|item)|\bkeeps\(compliance\.|\bkeptCopies\(|\bnewDeletion\(|guard\.Held\(`)
	tree, seen := load(t), map[string]bool{}
	for _, f := range tree.Files {
		if f.Test || isState(f.Dir) || !strings.HasPrefix(f.Dir, "feature/") && !strings.HasPrefix(f.Dir, "edges/") {
			continue
		}
		source, err := os.ReadFile("../../" + f.Path)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range f.AST.Decls {
			fn, ok := decl.(*ast.FuncDecl)
			if !ok {
				continue
			}
			name := strings.TrimPrefix(f.Path, "feature/") + ":" + fn.Name.Name
			body, found := source[tree.Fset.Position(fn.Pos()).Offset:tree.Fset.Position(fn.End()).Offset], false
			for dir, pattern := range deletes {
				found = found || strings.HasPrefix(f.Path, dir) && pattern.Match(body)
			}
			if found && !asks.Match(source) {
				t.Errorf("%s deletes without asking a guard", name)
			}
			if seen[name] = seen[name] || found || asks.Match(body); seen[name] && !deletiontest.Listed(name) && !slices.Contains(previews, name) {
				t.Errorf("%s deletes or asks a guard: add it to deletiontest.Paths", name)
			}
		}
	}
	for _, path := range deletiontest.Paths() {
		for name := range strings.FieldsSeq(path.Functions) {
			if !seen[name] {
				t.Errorf("%s of the path %q neither deletes nor asks a guard", name, path.Name)
			}
		}
	}
}
