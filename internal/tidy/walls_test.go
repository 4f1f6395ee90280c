package tidy

import (
	"go/ast"
	"strings"
	"testing"
)

// wallReaders lists the files outside feature/compliance/walls that may take the snapshot of the walls, with the reason.
var wallReaders = map[string]string{
	"router/barriers.go":                      "is the check",
	"router/walls.go":                         "holds the snapshot",
	"feature/messaging/archive/forwards.go":   "compares the sides of two users, if an author is anonymous",
	"feature/messaging/membership/backlog.go": "skips work while there are no walls",
	"feature/messaging/pubsub/walls.go":       "skips work while there are no walls",
	"feature/messaging/rooms/history.go":      "caches history by side",
	"feature/messaging/rooms/walls.go":        "indexes occupants by side",
	"feature/peering/move/protection.go":      "asks whether a user who moves is behind a wall",
	"feature/presence/absence/absence.go":     "compares the sides of a user and a deputy",
	"feature/presence/privacy_inbound.go":     "compares the walls before and after a change",
}

// wallJudges lists those of them that may also ask a snapshot about two JIDs.
var wallJudges = map[string]bool{"router/barriers.go": true, "feature/presence/privacy_inbound.go": true}

// TestFeaturesAskTheRouter: code that tests the walls by itself forgets blocks, invisibility and hidden accounts.
func TestFeaturesAskTheRouter(t *testing.T) {
	tree, seen := load(t), map[string]bool{}
	for _, f := range tree.Files {
		if f.Test || strings.HasPrefix(f.Path, "feature/compliance/walls/") {
			continue
		}
		for n := range ast.Preorder(f.AST) {
			call, isCall := n.(*ast.CallExpr)
			if !isCall {
				continue
			}
			method, isMethod := call.Fun.(*ast.SelectorExpr)
			if !isMethod {
				continue
			}

			reads := method.Sel.Name == "Walls" && len(call.Args) == 0
			judges := strings.HasPrefix(method.Sel.Name, "Separates")
			seen[f.Path] = seen[f.Path] || reads
			if reads && wallReaders[f.Path] == "" || judges && !wallJudges[f.Path] {
				t.Errorf("%s: ask Router.May with a purpose, not the walls", tree.Fset.Position(n.Pos()))
			}
		}
	}

	for path := range wallReaders {
		if !seen[path] {
			t.Errorf("%s does not read the walls: delete it from wallReaders", path)
		}
	}
}
