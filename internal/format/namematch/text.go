package namematch

import (
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// chineseNameLength is the number of characters in the longer of the usual Chinese names.
const chineseNameLength = 3

// honorifics follow a Japanese or Korean name without a space.
var honorifics = strings.Fields("さん さま くん ちゃん 様 殿 氏 先生 部長 課長 社長 님 씨")

// Text is the text of a message, prepared for many names.
type Text struct {
	lower  string
	folded string // empty if it has no @
	known  func() []string
}

// NewText prepares a text. Chinese and Japanese do not show where a name ends, so there a name does not count inside a
// longer one that known returns. known is called only in such a case, and may be nil.
func NewText(text string, known func() []string) Text {
	t := Text{lower: strings.ToLower(text), known: known}
	if strings.ContainsAny(text, "@＠") {
		t.folded = foldText(text)
	}
	return t
}

// foldText keeps the two kana scripts apart and syllables whole, because both show where a word ends.
func foldText(text string) string { return norm.NFC.String(foldLetters(text)) }

// Names reports whether the text has a whole name, or an @ with the name or a short form of it. Without the @,
// accents matter: Lê is not the French article.
func (t Text) Names(name string) bool {
	if strings.TrimSpace(name) == "" {
		return false
	}
	if t.HasWholeName(name) {
		return true
	}
	return t.folded != "" && slices.ContainsFunc(aliases(foldText(name)), t.Addresses)
}

// HasWholeName is Names without the short forms.
func (t Text) HasWholeName(name string) bool {
	return strings.TrimSpace(name) != "" && hasWord(t.lower, strings.ToLower(name), t.known)
}

// Addresses reports whether the text has an @ with a word, such as a username.
func (t Text) Addresses(word string) bool {
	return t.folded != "" && word != "" && hasWord(t.folded, "@"+foldText(word), t.known)
}

// aliases returns the words after an @ that stand for a name.
func aliases(name string) []string {
	all := []string{name, firstName(name)}
	if first, _, _ := strings.Cut(name, " "); strings.HasSuffix(first, ",") { // "@Lee, please" for "Lee, Ann"
		all = append(all, first)
	}
	if !strings.ContainsFunc(name, isUnspaced) {
		return all
	}

	joined := strings.Join(Words(name), "")
	characters := []rune(joined)
	if len(characters) == chineseNameLength && leadingHan(joined) == joined {
		all = append(all, string(characters[1:]))
	}
	if joined != name {
		return append(all, joined)
	}

	// Only the honorific shows where the surname of 田中太郎 ends.
	for length := 1; length < len(characters) && length <= chineseNameLength && isHan(characters[length-1]); length++ {
		for _, honorific := range honorifics {
			all = append(all, string(characters[:length])+honorific)
		}
	}
	return all
}

// firstName allows for directories that write "Lee, Ann" and "Dr. Ann Lee".
func firstName(name string) string {
	given := name
	if surname, rest, ok := strings.Cut(name, ","); ok && !strings.Contains(surname, " ") {
		given = rest
	}

	for word := range strings.FieldsSeq(given) {
		if !strings.HasSuffix(word, ".") {
			return word
		}
	}
	return name
}

// HasWord reports whether a text has a non-empty word that is not part of a longer word.
func HasWord(text, word string) bool { return hasWord(text, word, nil) }

func hasWord(text, word string, known func() []string) bool {
	if !strings.Contains(text, word) {
		return false
	}

	longer := sync.OnceValue(func() []surround { return longerNames(word, known) })
	for at := 0; ; at++ {
		i := strings.Index(text[at:], word)
		if i < 0 {
			return false
		}

		at += i
		before, after := text[:at], text[at+len(word):]
		if begins(before, word) && ends(word, after) && !inLongerName(before, after, longer) {
			return true
		}
	}
}

func firstRune(text string) rune {
	r, _ := utf8.DecodeRuneInString(text)
	return r
}

func lastRune(text string) rune {
	r, _ := utf8.DecodeLastRuneInString(text)
	return r
}

func leadingHan(text string) string { return text[:len(text)-len(strings.TrimLeftFunc(text, isHan))] }

func isKatakana(r rune) bool { return r == 'ー' || unicode.Is(unicode.Katakana, r) }

// joins reports whether a neighbor continues the word that has edge as its first or last character. Chinese and
// Japanese have no spaces, so a Han character or a change of script ends a word.
func joins(edge, neighbor rune) bool {
	switch {
	case isKatakana(neighbor):
		return isKatakana(edge)
	case unicode.Is(unicode.Hiragana, neighbor):
		return unicode.Is(unicode.Hiragana, edge)
	}
	return !isHan(neighbor) && (unicode.IsLetter(neighbor) || unicode.IsDigit(neighbor))
}

func begins(before, word string) bool {
	inURL := word[0] == '@' && strings.HasSuffix(before, "/")
	return !inURL && !joins(firstRune(word), lastRune(before))
}

func ends(word, after string) bool {
	if slices.ContainsFunc(honorifics, func(h string) bool { return strings.HasPrefix(after, h) || strings.HasSuffix(word, h) }) {
		return true
	}

	if word[0] == '@' && strings.ContainsRune("-_.", firstRune(after)) { // @all-hands, @ann.lee
		after = after[1:]
	}
	return !joins(lastRune(word), firstRune(after))
}

// surround is what a longer name has before and after a shorter one.
type surround struct{ before, after string }

func longerNames(word string, known func() []string) (all []surround) {
	short := strings.TrimPrefix(word, "@")
	if known == nil || !strings.ContainsFunc(short, isUnspaced) {
		return nil
	}

	for _, name := range known() {
		joined := strings.Join(Words(strings.ToLower(name)), "")
		if before, after, ok := strings.Cut(joined, short); ok && joined != short {
			all = append(all, surround{before, after})
		}
	}
	return all
}

// inLongerName recognizes 王伟 in "@王伟东请看".
func inLongerName(before, after string, longer func() []surround) bool {
	if !isUnspaced(lastRune(before)) && !isUnspaced(firstRune(after)) {
		return false
	}
	return slices.ContainsFunc(longer(), func(s surround) bool {
		return strings.HasSuffix(before, s.before) && strings.HasPrefix(after, s.after)
	})
}
