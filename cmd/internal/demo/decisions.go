package demo

import (
	"regexp"
	"strings"
)

// decision is a question of the history that the visitor can answer, and later answer differently.
type decision struct {
	who, where string         // localparts; where is a room's, or "" for the chat with her
	subject    *regexp.Regexp // only a message about it changes a decision
	choices    []choice       // in the order in which they are tried
}

// choice is one way to decide, and the colleague's reaction.
type choice struct {
	words          *regexp.Regexp
	answer, change string // to her first decision, and to a later one
}

var (
	no = regexp.MustCompile(`(?i)^\W*(@\pL+( \pL+)?\W+)?(no|nope)($|[,.!])|` +
		`\b(not (yet|on|this|thursday)|don'?t (ship|tell|promise)|(let's|please) wait|postpone|next week)\b`)
	yes = statement(`yes|yep|yeah|sure|ok|okay|go ahead|ship it|agreed|sounds good|thursday (is fine|works)`, "👍")

	undecided = anyOf(`not sure|unsure|maybe|perhaps|don'?t know|no idea|let me (think|check|see)|(one|a) (sec|second|moment|minute)`)
)

// statement is anyOf for words that no question mark follows. It also matches the symbols.
func statement(alternatives string, symbols ...string) *regexp.Regexp {
	patterns := append([]string{`(?i)\b(` + alternatives + `)\b[^?]*$`}, symbols...)
	return regexp.MustCompile(strings.Join(patterns, "|"))
}

var decisions = []decision{
	{"bob", "release", anyOf(`thursday|friday|ship|release|postpone|next week`), []choice{
		{no, "Understood, we'll hold the release until you give the word.", "Good thing I haven't tagged it yet. We'll hold the release."},
		{yes, "Great, Thursday it is. I'll tag the release and let support know 🚀", "Thursday after all, then. I'll tag the release 🚀"},
	}},
	{"carol", "", anyOf(`thursday|friday|tell|promise|date|next week`), []choice{
		{no, "All right, I won't promise them a date yet.", "Oh! I'll tell them that the date may still move."},
		{yes, "I've told them, and they're delighted. Thank you!", "Thursday after all? They'll be delighted."},
	}},
	{"emma", "", anyOf(`both|import|german`), []choice{
		{statement(`both`), "Both it is. I'll find a headline with room for two.", "All right, both instead. The headline will be a long one."},
		{
			statement(`import|faster|the (first|former)`),
			"The import it is. “From 4 minutes to 9 seconds” makes a good headline.",
			"All right, the import instead. I'll change the headline.",
		},
		{
			statement(`german|translation|the (second|latter)`),
			"German first, then. Our customers in Hamburg will love that.",
			"All right, German instead. I'll change the headline.",
		},
	}},
}

// reaction returns the colleague's answer if a text makes or changes the decision. used has the answers so far.
func (d decision) reaction(text string, used map[string]bool) (answer string, found bool) {
	decided := false
	for _, c := range d.choices {
		decided = decided || used[c.answer]
	}
	if undecided.MatchString(text) || decided && !d.subject.MatchString(text) {
		return "", false
	}

	for _, c := range d.choices {
		switch {
		case !c.words.MatchString(text):
		case !decided:
			return c.answer, true
		default:
			return c.change, !used[c.answer] && !used[c.change]
		}
	}
	return "", false
}
