package manual

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	maxTerms     = 32 // words of a query: enough for a pasted error message, and each costs a pass over the manual
	maxHits      = 30 // sections in a result: about three screens
	excerptWords = 36 // about three lines
	excerptLead  = 6  // words before an excerpt's first match
)

// Results are the sections that match a query, best first.
type Results struct {
	Hits    []Hit
	Partial bool // no section has all words, so the hits have only some
	More    bool // further sections match
}

// Hit is a section that matches a query.
type Hit struct {
	Page    *Page
	Section Section
	Excerpt []Word

	terms int // how many of the query's it has
	score float64
}

// Word is a word of an excerpt.
type Word struct {
	Text  string
	Match bool
}

// Search returns the sections that have all words of a query, and those with some of them that rank higher than one of
// these. If no section has all words, it returns those that have some.
// A word matches in any letter case, as the beginning of a longer one, and by its synonyms. See ranking.go for the order.
func (m *Manual) Search(query string) (Results, error) {
	pages, err := m.Pages()
	if err != nil {
		return Results{}, err
	}

	var hits []Hit
	for _, page := range pages {
		for _, section := range page.Sections {
			hits = append(hits, Hit{Page: page, Section: section})
		}
	}
	terms := termsOf(query)
	score(hits, terms)

	hits = slices.DeleteFunc(hits, func(h Hit) bool { return h.terms == 0 })
	slices.SortStableFunc(hits, func(a, b Hit) int { return cmp.Compare(b.score, a.score) })

	complete := false
	for i, hit := range slices.Backward(hits) {
		if hit.terms == len(terms) {
			hits, complete = hits[:i+1], true
			break
		}
	}

	results := Results{
		Hits:    hits[:min(len(hits), maxHits)],
		Partial: !complete && len(hits) > 0,
		More:    len(hits) > maxHits,
	}
	for i, hit := range results.Hits {
		results.Hits[i].Excerpt = excerpt(hit.Section.text, terms)
	}
	return results, nil
}

// fillers are the words of a question that say nothing about its subject.
var fillers = strings.Fields("a an and are be by can do does for from how i in is it many much my of on the to too what when where which why with")

// termsOf returns the distinct words of a query, in lower case and without their endings.
func termsOf(query string) (terms []string) {
	query = strings.NewReplacer("/", " ", "@", " ").Replace(query) // node-down/im1@im2
	for word := range strings.FieldsSeq(strings.ToLower(query)) {
		word = strings.TrimFunc(word, func(r rune) bool { return !isWordRune(r) })
		term := stem(word)
		if word == "" || slices.Contains(fillers, word) || slices.Contains(terms, term) {
			continue
		}

		terms = append(terms, term)
		if len(terms) == maxTerms {
			break
		}
	}
	return terms
}

// stem removes an English ending, so that "restoring" finds "restore". At least four letters remain.
func stem(word string) string {
	for _, ending := range []string{"ing", "ed", "es", "e", "s"} {
		if rest, ok := strings.CutSuffix(word, ending); ok && len(rest) >= 4 {
			return rest
		}
	}
	return word
}

// occurrences counts the words that begin with a term, so that "port" does not find "import".
func occurrences(text, term string) (n int) {
	for at := 0; ; at += len(term) {
		next := strings.Index(text[at:], term)
		if next < 0 {
			return n
		}

		at += next
		if before, _ := utf8.DecodeLastRuneInString(text[:at]); !isWordRune(before) {
			n++
		}
	}
}

func isWordRune(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

// excerpt returns the first passage of a text that has the most terms.
func excerpt(text string, terms []string) []Word {
	var words []Word
	var termAt []int // for each word, the index of its term or -1
	for word := range strings.FieldsSeq(text) {
		lower := strings.ToLower(word)
		term := slices.IndexFunc(terms, func(term string) bool { return occurrences(lower, term) > 0 })
		words = append(words, Word{Text: word, Match: term >= 0})
		termAt = append(termAt, term)
	}

	start, most := 0, 0
	for i, word := range words {
		if !word.Match {
			continue
		}

		found := map[int]bool{}
		for _, term := range termAt[i:min(i+excerptWords-excerptLead, len(words))] {
			found[term] = true
		}
		delete(found, -1)
		if len(found) > most {
			start = max(i-excerptLead, 0)
			most = len(found)
		}
	}

	end := min(start+excerptWords, len(words))
	passage := slices.Clone(words[start:end])
	if start > 0 {
		passage = slices.Insert(passage, 0, Word{Text: "…"})
	}
	if end < len(words) {
		passage = append(passage, Word{Text: "…"})
	}
	return passage
}
