package backups

import "testing"

func TestSecondNodeIsWriter(t *testing.T) {
	self := candidate{node: 2, up: true, repository: "a"}
	for name, c := range map[string]struct {
		first        candidate
		storedIDs    []string
		remote, want bool
	}{
		"one repository":    {first: candidate{up: true, repository: "a"}},
		"the first is down": {first: candidate{repository: "a"}, want: true},
		"the first fails":   {first: candidate{up: true, failing: true, repository: "a"}, want: true},
		"another time":      {first: candidate{up: true, repository: "a", daily: "03:00"}, want: true},
		"two repositories":  {first: candidate{up: true, repository: "b"}, storedIDs: []string{"a"}, want: true},
		"created at once":   {first: candidate{up: true, repository: "b"}, storedIDs: []string{"a", "b"}},
		"remote":            {first: candidate{up: true}, remote: true},
	} {
		c.first.node = 1
		if got := isWriter(self, []candidate{c.first, self}, c.storedIDs, c.remote); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
