package manual

import (
	"math"
	"slices"
	"strings"
)

// A section's score is the sum of its terms' weights, each multiplied by the term's rarity. It grows with the share of
// the query that the section has, and with the share that stands close together.

// How well a word matches a term.
const (
	sameWord   = 1.0
	synonym    = 0.7
	longerWord = 0.3 // "ban" in "bandwidth"
)

// Weights of a term. Its occurrences in a section's text add less than 1.
const (
	headingWeight = 1.8 // if the query is the whole heading; a long heading gets down to half of it
	pageWeight    = 1.3 // likewise for the page's title
	usualLength   = 600 // bytes of a section; a longer one needs more occurrences for the same weight
)

const (
	nearby         = 6   // words within which terms stand close together
	closenessBonus = 0.2 // if all do
	outsideGuide   = 0.7 // the guide explains a task; command lists, measurements and formats only mention it
)

// synonyms are groups of words that administrators use for one thing.
var synonyms = groupsOf(`
	dead lost failed broken crashed
	remove delete erase purge
	large big size
	small little
	old age expired
	add create new
	change modify edit
	reset set
	replace renew swap
	setup configure install enable
	disable deactivate suspend
	ban outcast
	login logon signin
	alarm alert
	email mail smtp
	memory ram
	cpu core processor
	disk storage volume
	outgoing outbound
	incoming inbound
	slow latency
	clock time ntp
	room muc groupchat
	contact roster buddy
	picture avatar photo
	file upload attachment
	node server host
	admin administrator
	virus malware scanner
	upgrade update`)

func groupsOf(table string) map[string][]string {
	groups := map[string][]string{}
	for line := range strings.Lines(table) {
		stems := stemsOf(line)
		for _, s := range stems {
			groups[s] = append(groups[s], stems...)
		}
	}
	return groups
}

// stemsOf returns the words of a text in lower case and without their endings.
func stemsOf(text string) []string {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !isWordRune(r) })
	for i, word := range words {
		words[i] = stem(word)
	}
	return words
}

// term is a word of a query. One like files.max_size consists of several of the manual's words.
type term struct {
	text     string
	compound bool
	similar  []string
}

func newTerm(text string) term {
	return term{text, strings.ContainsFunc(text, func(r rune) bool { return !isWordRune(r) }), synonyms[text]}
}

func (t term) match(word string) float64 {
	switch {
	case word == t.text:
		return sameWord
	case slices.Contains(t.similar, word):
		return synonym
	case strings.HasPrefix(word, t.text):
		return longerWord
	}
	return 0
}

// in returns the best match of a term in a text, and the sum of all.
func (t term) in(text string, words []string) (best, sum float64) {
	if t.compound {
		n := occurrences(text, t.text)
		return float64(min(n, 1)), float64(n)
	}

	for _, word := range words {
		m := t.match(word)
		best, sum = max(best, m), sum+m
	}
	return best, sum
}

// inTitle weighs a term in a heading by the share of the heading that the query has.
func (t term) inTitle(title string, all []term) float64 {
	words := slices.DeleteFunc(stemsOf(title), func(word string) bool { return slices.Contains(fillers, word) })
	best, _ := t.in(strings.ToLower(title), words)
	if best == 0 {
		return 0
	}

	asked := 0
	for _, word := range words {
		if slices.ContainsFunc(all, func(t term) bool { return t.match(word) >= synonym }) {
			asked++
		}
	}
	return best * (1 + float64(asked)/float64(len(words))) / 2
}

// score sets the score of each hit, and the number of terms that it has.
func score(hits []Hit, query []string) {
	var terms []term
	for _, text := range query {
		terms = append(terms, newTerm(text))
	}

	for _, t := range terms {
		addScores(hits, t, terms)
	}

	for i := range hits {
		h := &hits[i]
		h.score *= float64(h.terms) / float64(len(terms))
		if h.terms > 1 {
			h.score *= 1 + closenessBonus*closeness(h.Section.words, terms)
		}
		if h.Page.isBackground() {
			h.score *= outsideGuide
		}
	}
}

// isBackground reports whether a page is neither in the operator guide nor one of the tables that it links to.
func (p *Page) isBackground() bool {
	return p.Path == "reference/cli.md" || !strings.Contains(p.Path, "/")
}

// addScores credits a term to the sections that have it. The rarer it is, the more it counts.
func addScores(hits []Hit, t term, all []term) {
	weights := map[int]float64{}
	found := 0.0
	for i, hit := range hits {
		if weight := hit.weight(t, all); weight > 0 {
			weights[i] = weight
			best, _ := t.in(hit.Section.lower, hit.Section.words)
			found += max(best*best, longerWord)
		}
	}

	for i, weight := range weights {
		hits[i].terms++
		hits[i].score += weight * math.Log1p(float64(len(hits))/found)
	}
}

func (h Hit) weight(t term, all []term) float64 {
	best, n := t.in(h.Section.lower, h.Section.words)
	weight := best * n / (n + 1 + float64(len(h.Section.lower))/usualLength)

	// A reference row ranks above the guide only for its whole name.
	if h.Section.Level > 0 {
		weight += headingWeight * t.inTitle(h.Section.Title, all)
	} else if stem(h.Section.Anchor) == t.text {
		weight += headingWeight
	}
	return weight + pageWeight*t.inTitle(h.Page.Title, all)
}

// closeness returns the greatest share of the other terms that follow one of them within a few words.
func closeness(words []string, terms []term) float64 {
	last := slices.Repeat([]int{-nearby - 1}, len(terms)) // position of each term's latest occurrence
	most := 1
	for at, word := range words {
		i := slices.IndexFunc(terms, func(t term) bool { return t.match(word) >= synonym })
		if i < 0 {
			continue
		}

		last[i] = at
		near := 0
		for _, position := range last {
			if at-position <= nearby {
				near++
			}
		}
		most = max(most, near)
	}
	return float64(most-1) / float64(len(terms)-1)
}
