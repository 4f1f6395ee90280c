package tidy

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// deleters are the files that delete messages, records or uploaded files. docs/operator/retention.md lists their paths.
var deleters = strings.Fields(`
	feature/compliance/maintain.go feature/files/deletion.go feature/files/bucket.go feature/files/repair.go
	feature/message/retention.go feature/message/tombstones.go feature/rooms/destroy.go feature/transfer/history.go
	feature/postgres/edits.go feature/postgres/offload.go feature/postgres/retention.go`)

// TestDeletionsAskTheGuard finds a new way of deleting, and one that no longer consults compliance/state.Guard.
func TestDeletionsAskTheGuard(t *testing.T) {
	deletes := map[string]*regexp.Regexp{
		"":                    regexp.MustCompile(`\b(Trim|TrimPast|TrimDelivered|PurgePast|PurgeArchive|message\.Purge|compliance\.Drop|compliance\.Expire)Entry\b|MoveEntry\([a-z]`),
		"feature/compliance/": regexp.MustCompile(`state\.(Expire|Drop)Entry`),
		"feature/files/":      regexp.MustCompile(`state\.(Remove|Withdraw)Entry|b\.Sweep\(|func .*expireOrphans`),
		"feature/message/":    regexp.MustCompile(`state\.PurgeEntry`),
		"feature/postgres/":   regexp.MustCompile(`DELETE FROM muster\.messages WHERE|recorded = false`),
	}
	asks := regexp.MustCompile(`\.Keeps\(|\bkeeps(Copy)?\(|guard\.Held\(`)
	for _, f := range load(t).Files {
		if f.Test || isState(f.Dir) || !strings.HasPrefix(f.Dir, "feature/") && !strings.HasPrefix(f.Dir, "edges/") {
			continue
		}
		source, err := os.ReadFile("../../" + f.Path)
		if err != nil {
			t.Fatal(err)
		}
		found := false
		for dir, pattern := range deletes {
			found = found || strings.HasPrefix(f.Path, dir) && pattern.Match(source)
		}
		if listed := slices.Contains(deleters, f.Path); found != listed || found && !asks.Match(source) {
			t.Errorf("%s: deletes: %v, listed: %v, asks a guard: %v; see TestEveryDeletionSparesProtectedData", f.Path, found, listed, asks.Match(source))
		}
	}
}
