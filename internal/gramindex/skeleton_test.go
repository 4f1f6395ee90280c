package gramindex

import (
	"strings"
	"testing"
	"unicode"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// Normalization otherwise only composes characters, which NFKD undoes, and reorders marks, which a skeleton lacks.
func TestNormalizationKeepsTheSkeletonOfEveryCharacter(t *testing.T) {
	var s skeletons
	steps := map[string]func(string) string{
		"fold": cases.Fold().String, "lower": strings.ToLower, "NFKC": norm.NFKC.String, "NFKD": norm.NFKD.String,
	}
	for r := range rune(unicode.MaxRune + 1) {
		text := string(r)
		for name, step := range steps {
			changed := step(text)
			if changed == text {
				continue
			}

			want := string(s.of(text))
			if got := string(s.of(changed)); got != want {
				t.Errorf("%U has the skeleton %q, but %q after %s", r, want, got, name)
			}
		}

		droppable := unicode.In(r, unicode.M, unicode.Cf) || norm.NFD.PropertiesString(text).CCC() != 0
		if droppable && len(s.of(text)) > 0 {
			t.Errorf("%U may be dropped or reordered, but has the skeleton %q", r, s.of(text))
		}
	}
}
