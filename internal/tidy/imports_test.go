package tidy

import (
	"slices"
	"strings"
	"sync"
	"testing"
)

// layers says which top-level folders each may import, besides internal/ and
// itself (docs/ARCHITECTURE.md). More exact rules stand in allowed.
var layers = map[string][]string{
	"cmd":         {"log", "fsm", "replication", "monitor", "router", "feature", "edges", "auth", "store"},
	"edges":       {"router", "auth", "monitor", "fsm", "log"},
	"feature":     {"router", "auth", "monitor", "fsm", "log"},
	"router":      {"fsm", "log"},
	"replication": {"store", "fsm", "log"},
	"auth":        {"monitor", "fsm", "log"},
	"store":       {"fsm"},
	"monitor":     {"fsm"}, // settings, and facts about failovers; replication is seen through the monitor's own interface
	"fsm":         {"log"},
	"log":         {},
}

// assembly packages put the parts together and may import all that cmd may.
var assembly = []string{"cmd/internal", "internal/testutil", "internal/tidy"}

// subjects are the folders of feature/. Each may import only itself and those before it.
var subjects = []string{"records", "identity", "contacts", "presence", "messaging", "clients", "filetransfer", "federation",
	"telephony", "peering", "compliance", "operations"}

// stateImports are the imports of state packages beyond fsm, log, internal and other state packages, each with its reason.
var stateImports = table(`
feature/messaging/message/state -> router/stanza: a rename tags only messages without an occupant ID
`)

// table reads lines of "what: why". They are not aligned, so that a new one changes no other.
func table(text string) map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(strings.TrimSpace(text)) {
		what, why, _ := strings.Cut(strings.TrimSpace(line), ": ")
		all[what] = why
	}
	return all
}

// TestImports holds the import table.
func TestImports(t *testing.T) {
	for _, f := range load(t).Files {
		ours, _ := f.Imports()
		for _, imp := range ours {
			if why := refused(f, imp); why != "" {
				t.Errorf("%s imports %s: %s", f.Path, imp, why)
			}
		}
	}
}

func refused(f *File, imp string) string {
	from, to := top(f.Dir), top(imp)
	switch {
	case imp == "docs":
		if f.Dir == "cmd/musterd" {
			return ""
		}
		return "only musterd imports the manual, so that an edited page recompiles nothing else"
	case within(f.Dir, assembly) || f.Test && (from != "fsm" && from != "log" || to == "store"):
		return "" // tests may assemble what they need
	case to == "internal" && !within(imp, assembly):
		return "" // a self-contained helper
	case within(imp, assembly):
		if from == "cmd" || f.Test {
			return ""
		}
		return "only cmd puts the parts together"
	case from == "internal":
		return "a helper imports helpers only"
	case from == to && from == "feature" && rank(imp) > rank(f.Dir):
		return "a subject imports only those before it: " + strings.Join(subjects, " < ")
	case isState(f.Dir):
		if to == "fsm" || to == "log" || isState(imp) || stateImports[f.Dir+" -> "+imp] != "" {
			return ""
		}
		return "a state package imports only fsm, log and other state packages"
	case from == to && from == "edges":
		if imp == "edges" || area(f.Dir) == area(imp) {
			return ""
		}
		return "an edge never imports another edge"
	case from == to:
		return ""
	}
	if slices.Contains(layers[from], to) {
		return ""
	}
	return "the import table of docs/ARCHITECTURE.md does not allow it"
}

func top(dir string) string { first, _, _ := strings.Cut(dir, "/"); return first }

// area returns the folder below the top level that a package belongs to: its subject or edge.
func area(dir string) string {
	_, below, _ := strings.Cut(dir, "/")
	return top(below)
}

// rank returns the position of a feature's subject in subjects, or -1.
func rank(dir string) int { return slices.Index(subjects, area(dir)) }

// TestSubjectsAreOrdered fails for a new subject until it has a place in the order, and shows that the order is enforced.
func TestSubjectsAreOrdered(t *testing.T) {
	for _, f := range load(t).Files {
		if strings.HasPrefix(f.Dir, "feature/") && rank(f.Dir) < 0 {
			t.Errorf("%s: add its subject to the order in this test and in docs/ARCHITECTURE.md", f.Path)
		}
	}
	for _, c := range []struct {
		dir, imp string
		allowed  bool
	}{
		{"cmd/internal/node", "docs", false},
		{"feature/messaging/rooms", "feature/identity/groups", true},
		{"feature/identity/groups", "feature/messaging/rooms/state", false},
		{"feature/messaging/rooms/state", "feature/identity/groups/state", true},
		{"feature/messaging/rooms/state", "feature/identity/groups", false},
		{"feature/identity/groups/state", "feature/messaging/rooms/state", false},
	} {
		if why := refused(&File{Dir: c.dir}, c.imp); (why == "") != c.allowed {
			t.Errorf("%s importing %s: %q", c.dir, c.imp, why)
		}
	}
}

func isState(dir string) bool {
	parts := strings.Split(dir, "/")
	return len(parts) >= 3 && parts[0] == "feature" && slices.Contains(parts[2:], "state")
}

func within(dir string, list []string) bool {
	for _, p := range list {
		if dir == p || strings.HasPrefix(dir, p+"/") {
			return true
		}
	}
	return false
}

// TestStandardLogIsBanned: "log." always means the event log; messages go to log/slog.
func TestStandardLogIsBanned(t *testing.T) {
	for _, f := range load(t).Files {
		_, others := f.Imports()
		for _, imp := range others {
			if imp == "log" {
				t.Errorf("%s imports the standard log package; use log/slog", f.Path)
			}
		}
	}
}

// loadTree parses the module once for all tests, which only read it.
var loadTree = sync.OnceValues(func() (*Tree, error) { return Load("../..") })

func load(t *testing.T) *Tree {
	t.Helper()
	tree, err := loadTree()
	if err != nil {
		t.Fatal(err)
	}
	if len(tree.Files) < 20 {
		t.Fatalf("only %d files read: is the root right?", len(tree.Files))
	}
	return tree
}
