// Package namematch matches users' names with search terms and with the text of messages.
//
// Callers: user search, the LDAP client and mentions. The web chat's name-match.ts has the same rules, and both are
// tested against testdata/examples.json.
// Invariant: a name that contains a search term as a phrase always matches it.
package namematch

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// minLetters keeps a search in an alphabetic script from finding everybody.
const minLetters = 2

func isHan(r rune) bool { return r >= utf8.RuneSelf && unicode.Is(unicode.Han, r) }

// isUnspaced reports whether a character belongs to a script in which names are written without spaces.
func isUnspaced(r rune) bool {
	return r >= utf8.RuneSelf && unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul)
}

// Words splits a search term or a name.
func Words(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || r == ',' || r == '・' || r == '·' })
}

// MaxTerms bounds the work of one search. No name has more words.
const MaxTerms = 8

// Terms returns the words of a directory search, or the whole phrase if they are too many or all too short.
func Terms(phrase string) []string {
	words := Words(phrase)
	if len(words) > MaxTerms || !slices.ContainsFunc(words, Specific) {
		return []string{phrase}
	}
	return words
}

// Specific reports whether a term is long enough for a directory search. One character can be a Chinese or Korean surname.
func Specific(term string) bool {
	if strings.ContainsFunc(term, func(r rune) bool { return unicode.In(r, unicode.Han, unicode.Hangul) }) {
		return true
	}
	return utf8.RuneCountInString(term) >= minLetters && utf8.RuneCountInString(strings.TrimSpace(Fold(term))) >= minLetters
}

// Spellings returns the further folded forms by which a name is found, each after a space: without its spaces, in
// pinyin and by the pinyin's initials. A name in an alphabetic script has at most one, without its apostrophes.
func Spellings(name string) string {
	if !strings.ContainsFunc(name, isUnspaced) {
		if strings.ContainsAny(name, "'’") {
			return " " + strings.ReplaceAll(Fold(name), "'", "")
		}
		return ""
	}

	words := Words(Fold(name))
	joined := strings.Join(words, "")
	all := []string{""}
	if len(words) > 1 {
		all = append(all, joined)
	}
	return strings.Join(append(all, romanized(joined)...), " ")
}

// Matches reports whether a folded name with its Spellings contains all words of a folded term, in any order.
func Matches(spelled string, words []string) bool {
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(spelled, word) })
}
