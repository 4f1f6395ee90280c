package operation

import (
	"slices"
	"strings"
)

// Matches reports whether every word of a search occurs in one of the texts, in any letter case.
// A list applies it before it cuts off.
func Matches(search string, texts ...string) bool {
	if search == "" {
		return true
	}

	all := strings.ToLower(strings.Join(texts, "\n"))
	isMissing := func(word string) bool { return !strings.Contains(all, word) }
	return !slices.ContainsFunc(strings.Fields(strings.ToLower(search)), isMissing)
}
