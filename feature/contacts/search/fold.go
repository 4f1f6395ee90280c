package search

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// undecomposed maps the Latin letters that Unicode does not split into a base letter and an accent.
var undecomposed = strings.NewReplacer("ß", "ss", "æ", "ae", "œ", "oe", "ø", "o", "ł", "l", "đ", "d", "ı", "i")

// fold removes case and accents. It matches fold in the web chat's names.js.
func fold(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return strings.ToLower(text)
	}
	return undecomposed.Replace(strings.Map(func(r rune) rune {
		if r >= 0x300 && r <= 0x36f { // other marks are vowels in their scripts
			return -1
		}
		return unicode.ToLower(r)
	}, norm.NFKD.String(text)))
}
