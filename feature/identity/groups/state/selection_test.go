package state_test

import (
	"testing"

	"muster/feature/identity/groups/state"
)

func TestMatchesName(t *testing.T) {
	patterns := []string{"Ward *", "R&D [a]?", `A\B`}
	for name, want := range map[string]bool{
		"ward 1":     true,
		"Ward 3/4":   true,
		"Ward":       false,
		"Old Ward 1": false,
		"r&d [A]?":   true,
		"R&D ax":     false,
		`a\b`:        true,
	} {
		if state.MatchesName(patterns, name) != want {
			t.Errorf("%q must match: %v", name, want)
		}
	}
}
