// Package styling writes spans as Message Styling (XEP-0393).
//
// Callers: package slack, and the bots feature for Clean. Guarantees: every code block ends; text starts no block and
// mentions nobody; a link shows its URL, delimited as the web chat expects (testdata/links.json); the output is linear
// in the size of the input.
//
// XEP-0393 has no escape character. Inline directives in text are written unchanged, because clients display them.
package styling

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// Kind is the meaning of a span.
type Kind int

// The kinds of spans.
const (
	Text      Kind = iota // may contain line breaks
	Mention               // Text is @all or @here
	Link                  // Text is the URL, and Children are the label
	Strong                // of Children
	Emphasis              // of Children
	Strike                // of Children
	Code                  // Text is the code
	CodeBlock             // Text is the code, and Language may be set
	Quote                 // of Children
)

// Span is a part of a message.
type Span struct {
	Kind     Kind
	Text     string
	Language string
	Children []Span
}

const (
	fence         = "```"
	joiner        = "\u2060" // invisible; keeps text from being read as markup
	maxQuoteDepth = 4        // as in the web chat; deeper quotes are merged
)

var (
	directives    = map[Kind]string{Strong: "*", Emphasis: "_", Strike: "~", Code: "`"}
	blockStart    = regexp.MustCompile("(?m)^(>|```)")
	fenceLine     = regexp.MustCompile("(?m)^```")
	groupMention  = regexp.MustCompile(`(?i)[a-z]+://\S+|[\p{Latin}\d/]?@(?:all|here)[\p{Latin}\d_-]*`) // with what makes it a part of a URL or word
	terminalColor = regexp.MustCompile("\x1b\\[[0-9;]*[mK]")
	lineEnds      = strings.NewReplacer("\r\n", "\n", "\r", "\n")
)

// Clean removes what XML forbids and what controls a terminal or the direction of text. Invalid UTF-8 becomes U+FFFD.
func Clean(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' || r == 0xFFFE || r == 0xFFFF || r > '\u200F' && unicode.Is(unicode.Bidi_Control, r) {
			return -1
		}
		return r
	}, lineEnds.Replace(terminalColor.ReplaceAllString(text, "")))
}

// Plain returns text as spans; none if it is empty.
func Plain(text string) []Span {
	if text == "" {
		return nil
	}
	return []Span{{Text: text}}
}

// Wrap returns a span around children; none if there are no children.
func Wrap(kind Kind, children []Span) []Span {
	if len(children) == 0 {
		return nil
	}
	return []Span{{Kind: kind, Children: children}}
}

// piece is a part of the output. Its kind is Text, Link for a URL, or CodeBlock for any finished block.
type piece struct {
	kind Kind
	text string
}

// Write returns the body of a message.
func Write(spans []Span) string { return write(spans, 0) }

func write(spans []Span, quotes int) string {
	var parts []string // each starts on a new line
	for pieces, afterBlock := flatten(spans, quotes), false; len(pieces) > 0; afterBlock = true {
		end := slices.IndexFunc(pieces, func(p piece) bool { return p.kind == CodeBlock })
		if end < 0 {
			end = len(pieces)
		}
		text := delimitLinks(pieces[:end])
		if afterBlock {
			text = strings.TrimLeft(text, " \t")
		}
		blank := strings.Count(text, "\n") > 1 // an empty line between two blocks
		if afterBlock {
			text = strings.TrimPrefix(text, "\n")
		}
		if end < len(pieces) {
			text = strings.TrimSuffix(strings.TrimRight(text, " \t"), "\n")
		}
		if text != "" || blank && afterBlock {
			parts = append(parts, blockStart.ReplaceAllString(text, joiner+"$1"))
		}
		if pieces = pieces[end:]; len(pieces) > 0 {
			parts, pieces = append(parts, pieces[0].text), pieces[1:]
		}
	}
	return strings.Join(parts, "\n")
}

func flatten(spans []Span, quotes int) (out []piece) {
	for _, s := range spans {
		switch text := Clean(s.Text); {
		case s.Kind == Text:
			out = append(out, piece{Text, groupMention.ReplaceAllStringFunc(text, disarmMention)})
		case s.Kind == Mention:
			out = append(out, piece{Text, text})
		case s.Kind == Link:
			out = append(out, link(flatten(s.Children, quotes), text)...)
		case s.Kind == CodeBlock, s.Kind == Code && strings.Contains(text, "\n"):
			caption := strings.ReplaceAll(Clean(s.Language), "\n", " ")
			if text = strings.Trim(text, "\n"); text == "" { // the author's text is on the line of the fence
				text, caption = caption, ""
			}
			if text != "" {
				out = append(out, piece{CodeBlock, fence + caption + "\n" + fenceLine.ReplaceAllString(text, joiner+fence) + "\n" + fence})
			}
		case s.Kind == Code:
			out = append(out, styled(Code, []piece{{Text, text}})...)
		case s.Kind == Quote && quotes == maxQuoteDepth:
			out = append(out, flatten(s.Children, quotes)...)
		case s.Kind == Quote:
			if quoted := write(s.Children, quotes+1); quoted != "" {
				out = append(out, piece{CodeBlock, "> " + strings.ReplaceAll(quoted, "\n", "\n> ")})
			}
		default:
			out = append(out, styled(s.Kind, flatten(s.Children, quotes))...)
		}
	}
	return slices.DeleteFunc(out, func(p piece) bool { return p.text == "" })
}

func disarmMention(word string) string {
	if strings.EqualFold(word, "@all") || strings.EqualFold(word, "@here") {
		return "@" + joiner + word[1:]
	}
	return word
}

// styled puts directives around pieces. It omits them where XEP-0393 would end the span early, except that struck text
// must stay recognizable.
func styled(kind Kind, pieces []piece) []piece {
	directive := directives[kind]
	if !slices.ContainsFunc(pieces, func(p piece) bool { return strings.TrimSpace(p.text) != "" }) ||
		kind != Strike && slices.ContainsFunc(pieces, func(p piece) bool { return strings.ContainsAny(p.text, directive+"\n") }) {
		return pieces
	}
	first, last := &pieces[0], &pieces[len(pieces)-1] // white space goes outside
	trimmed := strings.TrimLeftFunc(first.text, unicode.IsSpace)
	before := first.text[:len(first.text)-len(trimmed)]
	first.text = trimmed
	trimmed = strings.TrimRightFunc(last.text, unicode.IsSpace)
	after := last.text[len(trimmed):]
	last.text = trimmed
	return slices.Concat([]piece{{Text, before + directive}}, pieces, []piece{{Text, directive + after}})
}
