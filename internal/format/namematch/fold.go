package namematch

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// undecomposed maps the letters that Unicode does not split into a base letter and an accent, and the
// typographic apostrophe, which phones type.
var undecomposed = strings.NewReplacer("ß", "ss", "æ", "ae", "œ", "oe", "ø", "o", "ł", "l", "đ", "d", "ı", "i", "ς", "σ", "’", "'")

// Fold removes case, accents and width, and turns katakana into hiragana.
func Fold(text string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'ァ' && r <= 'ヶ' {
			return r - 'ァ' + 'ぁ'
		}
		return r
	}, foldLetters(text))
}

func foldLetters(text string) string {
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
