package search

import (
	"cmp"
	"slices"
	"strings"

	details "muster/feature/identity/details/state"
	"muster/internal/format/namematch"
)

// Bounds of matching phone numbers, in digits.
const (
	minNumberPart = 3 // a shorter number matches only as a whole, so that "Ward 1" does not find every 1
	maxExtension  = 5 // a longer number may begin with a trunk prefix
	maxSubscriber = 9 // of a longer number only the last ones count, because its prefix has several spellings
)

// detailsOf returns what finds a user besides the name. The CUCM line stands in for a missing phone number.
func detailsOf(d details.Details, line string, withLDAP bool) (shown details.Details, searched string) {
	if d.FromLDAP && !withLDAP {
		d = details.Details{}
	}

	var words []string
	for _, text := range []string{d.Title, d.Department, d.Phone, d.Mobile, line} {
		words = append(words, detailWords(namematch.Fold(text))...)
		words = append(words, namematch.Words(namematch.Spellings(text))...)
	}

	d.Phone = cmp.Or(d.Phone, line)
	if len(words) == 0 {
		return d, ""
	}
	return d, " " + strings.Join(words, " ") + " "
}

// detailWords splits a folded text. Adjacent parts of a phone number become one word of digits. A short number after a
// word, as in "Ward 3", begins no phone number.
func detailWords(text string) (words []string) {
	inNumber := false
	for _, word := range namematch.Words(strings.ReplaceAll(text, "(0)", " ")) {
		digits := strings.Map(dropNumberSigns, word)
		switch {
		case !isNumber(digits) && digits != "":
			words, inNumber = append(words, word), false
		case digits == "":
		case inNumber:
			words[len(words)-1] += digits
		default:
			isLabel := len(words) > 0 && word == digits && len(digits) < minNumberPart
			words, inNumber = append(words, digits), !isLabel
		}
	}
	return words
}

func dropNumberSigns(r rune) rune {
	if strings.ContainsRune("+-–./()", r) {
		return -1
	}
	return r
}

func isNumber(word string) bool { return word != "" && strings.Trim(word, "0123456789") == "" }

// detailTerms returns the words of a folded search as they are looked for in a name and its details.
func detailTerms(text string) []string {
	words := detailWords(text)
	if len(words) > namematch.MaxTerms || !slices.ContainsFunc(words, namematch.Specific) {
		return nil
	}

	for i, word := range words {
		switch {
		case !isNumber(word):
		case len(word) < minNumberPart:
			words[i] = " " + word + " "
		case len(word) > maxSubscriber:
			words[i] = word[len(word)-maxSubscriber:]
		case len(word) > maxExtension && word[0] == '0':
			words[i] = word[1:]
		}
	}
	return words
}

// matchesDetails reports whether each word of a condition is in the entry's name or details.
func (e *entry) matchesDetails(c condition) bool {
	missing := func(word string) bool { return !strings.Contains(e.searched, word) }
	return len(c.details) > 0 && len(e.searched) > len(e.foldedName()) && !slices.ContainsFunc(c.details, missing)
}
