package namematch

import (
	"cmp"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// undecomposed maps the letters that Unicode does not split into a base letter and an accent, and the
// typographic apostrophe, which phones type.
var undecomposed = strings.NewReplacer("ß", "ss", "æ", "ae", "œ", "oe", "ø", "o", "ł", "l", "đ", "d", "ı", "i", "ς", "σ", "’", "'")

// variants maps the variant kanji of common Japanese surnames to the forms that users type. Both have the same pinyin.
var variants = map[rune]rune{
	'髙': '高', '﨑': '崎', '𠮷': '吉', '德': '徳', '邊': '辺', '邉': '辺', '澤': '沢', '齋': '斎', '齊': '斉',
	'嶋': '島', '廣': '広', '國': '国', '櫻': '桜', '眞': '真', '惠': '恵', '瀨': '瀬', '栁': '柳', '濵': '濱',
}

// Fold removes case, accents and width, and turns katakana into hiragana and variant kanji into the usual ones.
func Fold(text string) string {
	if isASCII(text) {
		return strings.ToLower(text)
	}

	return strings.Map(func(r rune) rune {
		if r >= 'ァ' && r <= 'ヶ' {
			return r - 'ァ' + 'ぁ'
		}
		if isHan(r) {
			return cmp.Or(variants[r], r)
		}
		return r
	}, foldLetters(text))
}

func isASCII(text string) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

func foldLetters(text string) string {
	if isASCII(text) {
		return strings.ToLower(text)
	}
	return undecomposed.Replace(strings.Map(func(r rune) rune {
		if r >= 0x300 && r <= 0x36f { // other marks are vowels in their scripts
			return -1
		}
		return unicode.ToLower(r)
	}, norm.NFKD.String(text)))
}
