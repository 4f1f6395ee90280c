package state

import (
	"path"
	"slices"
	"strings"

	"muster/fsm"
)

// literal hides the characters other than * that are special to path.Match.
var literal = strings.NewReplacer("/", "\x00", `\`, `\\`, "?", `\?`, "[", `\[`)

// MatchesName reports whether a group's name matches one of the patterns, in any letter case. * matches any text.
func MatchesName(patterns []string, name string) bool {
	name = strings.ReplaceAll(strings.ToLower(name), "/", "\x00")
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(literal.Replace(strings.ToLower(pattern)), name) // no pattern is malformed
		return matches
	})
}

// Incarnation distinguishes a group from earlier ones that had its ID, which is possible if that is a name or a DN.
// It is 0 for an ID that its source never reuses.
func Incarnation(r fsm.Reader, g Group) uint64 {
	if g.Source() != Local && !strings.Contains(g.ID, "=") {
		return 0
	}

	row := Groups.Value(r, g.ID)
	return row.Created
}
