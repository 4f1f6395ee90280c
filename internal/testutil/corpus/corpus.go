// Package corpus generates the chat messages on which the searches of the built-in store and of PostgreSQL are measured.
//
// Callers: benchmarks.
//
// Invariants: every Corpus yields the same messages. Words and Chinese characters follow Zipf's law.
package corpus

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// Dimensions of the corpus.
const (
	Messages   = 1_000_000
	RareEvery  = 200_000 // one in so many messages has the rare words
	PageSize   = 50      // of a search
	users      = 5000
	vocabulary = 50_000
	characters = 3000
	letters    = "eeetttaaooiinnsshhrrdlcumwfgypbvk"
)

// Corpus is a sequence of messages, a quarter of them Chinese.
type Corpus struct {
	random          *rand.Rand
	words           []string
	word, character *rand.Zipf
	n               int
}

// New returns a corpus at its first message.
func New() *Corpus {
	c := &Corpus{random: rand.New(rand.NewPCG(1, 1)), words: make([]string, vocabulary)}
	for i := range c.words {
		for range 3 + c.random.IntN(7) {
			c.words[i] += string(letters[c.random.IntN(len(letters))])
		}
	}

	c.word = rand.NewZipf(c.random, 1.05, 2, vocabulary-1)
	c.character = rand.NewZipf(c.random, 1.05, 5, characters)
	return c
}

// Next returns the bare JIDs and the body of the next message.
func (c *Corpus) Next() (from, to, body string) {
	var text strings.Builder
	for range 3 + c.random.IntN(15) {
		if c.n%4 == 0 {
			text.WriteRune(0x4e00 + rune(c.character.Uint64()))
			text.WriteRune(0x4e00 + rune(c.character.Uint64()))
		} else {
			text.WriteString(c.words[c.word.Uint64()] + " ")
		}
	}
	if c.n%RareEvery == 0 {
		text.WriteString(" nightingale 收购合同")
	}

	c.n++
	return c.user(), c.user(), text.String()
}

func (c *Corpus) user() string { return fmt.Sprintf("user%d@example.com", c.random.IntN(users)) }

// Search is a query, and the number of records on its first page.
type Search struct {
	Name, Words, Participant string
	Want                     int
}

// Searches returns the searches to measure in a number of messages.
func (c *Corpus) Searches(messages int) []Search {
	rare := (messages + RareEvery - 1) / RareEvery
	return []Search{
		{"common word", c.words[0], "", PageSize},
		{"rare word", "nightingale", "", rare},
		{"no match", "xylophone", "", 0},
		{"two common letters and no match", "e1", "", 0},
		{"Chinese, common", "\u4e00\u4e01", "", PageSize},
		{"Chinese, rare", "收购", "", rare},
		{"participant and common word", c.words[0], "user7@example.com", PageSize},
	}
}
