package slack

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/text"
	"github.com/yuin/goldmark/v2/util"

	"muster/internal/format/styling"
)

const (
	// maxMarkdown is the number of bytes per payload that are parsed as Markdown, whose worst case is quadratic. It is
	// Mattermost's limit for a post. Further text is parsed as mrkdwn.
	maxMarkdown = 16 << 10
	// maxMarkup is the number of bytes per payload that are parsed at all, which bounds the number of spans. It is
	// several times what a message can hold.
	maxMarkup  = 128 << 10
	maxNesting = 16 // of Markdown elements; deeper ones lose their style
)

var (
	// Markdown that means nothing in mrkdwn: bold, strikethrough, a link or a subheading.
	onlyMarkdown = regexp.MustCompile(`(?m)(?:^|[^\w*/])\*\*[^\s*/][^\n]*\*\*|(?:^|\s)~~[^\s~][^\n]*~~|\]\(<?(?:https?://|mailto:)|^#{2,6} +[^\s#]`)
	backticks    = regexp.MustCompile("`{3,}")
	fenceLine    = regexp.MustCompile("(?m)^[ >]*`{3,} ?[\\w+#.-]*[ \t]*$")
	indentation  = regexp.MustCompile(`^[^\n]*\n(?: {0,3}> ?)*([ \t]*)`)
	scheme       = regexp.MustCompile(`^[a-zA-Z][a-zA-Z+.-]*:|^www\.`)
	bareURL      = regexp.MustCompile(`^https?://[^\s<>]*[^\s<>*_~]`)
	bareWWW      = regexp.MustCompile(`^www\.[\w.-]+\.[a-z]+(?:[/#?][!-;=?-~]*)?`) // ends before other scripts and markup
	escaped      = regexp.MustCompile(`\\[[:punct:]]|&#?\w{1,32};`)
	nonSpace     = regexp.MustCompile(`\S+`)
	literal      = regexp.MustCompile(`\\[\pL\pN]|\\\.\S|^[A-Za-z]:\\`) // marks a Windows path or a regular expression, which senders do not escape
	controlHere  = regexp.MustCompile("^" + controlPattern)
)

// markdownParser omits what would drop or change a sender's characters, or needs no conversion: HTML, link
// definitions, lists, tables and rules.
var markdownParser = parser.New(
	parser.WithDefaultParsers(false),
	parser.WithBlockParsers(
		util.Prioritized(parser.NewCodeBlockParser(), 1),
		util.Prioritized(parser.NewATXHeadingParser(), 2),
		util.Prioritized(parser.NewFencedCodeBlockParser(), 3),
		util.Prioritized(parser.NewBlockquoteParser(), 4),
		util.Prioritized(parser.NewParagraphParser(), 5)),
	parser.WithInlineParsers(
		util.Prioritized(parser.NewCodeSpanParser(), 1),
		util.Prioritized(parser.NewLinkParser(), 2),
		util.Prioritized[parser.InlineParser](sequenceParser{}, 3),
		util.Prioritized[parser.InlineParser](delimiter('*'), 4),
		util.Prioritized[parser.InlineParser](delimiter('_'), 5),
		util.Prioritized[parser.InlineParser](delimiter('~'), 6)),
	parser.WithExtensions(extension.NewLinkifyParser(extension.WithURLRegexp(bareURL), extension.WithWWWRegexp(bareWWW))))

// markup parses a text in either dialect. Slack and Mattermost share the payload format, so only the text can tell.
func (r *reader) markup(text string) spans {
	if text == "" { // as most fields are
		return nil
	}
	if text = strings.Trim(text, "\n"); onlyMarkdown.MatchString(controlOrCode.ReplaceAllString(codeBlock.ReplaceAllString(text, " "), "x")) {
		return r.markdown(text)
	}
	return r.slack(text)
}

// slack parses mrkdwn.
func (r *reader) slack(text string) spans {
	end := min(len(text), maxMarkup-r.markupBytes)
	for end > 0 && end < len(text) && !utf8.RuneStart(text[end]) {
		end--
	}
	r.markupBytes += end
	return append(splitCode(text[:end], mrkdwn), styling.Plain(text[end:])...)
}

// markdown parses Mattermost's Markdown, which includes Slack's sequences in angle brackets.
func (r *reader) markdown(source string) spans {
	if source == "" {
		return nil
	}
	if r.markdownBytes+len(source) > maxMarkdown {
		return r.slack(source)
	}
	r.markdownBytes += len(source)
	parse := func(source string) spans {
		d := document(source)
		return d.children(markdownParser.Parse(d), 0)
	}
	if n := len(fenceLine.FindAllString(source, -1)); n%2 == 0 && n == len(backticks.FindAllString(source, -1)) {
		return parse(source)
	}
	return splitCode(source, parse) // CommonMark would extend such a code block to the end
}

// document is the source to which the nodes refer.
type document []byte

func (d document) children(parent ast.Node, depth int) (out spans) {
	var run []byte // goldmark splits text at unmatched delimiters, as in an emoji code
	flush := func() { out, run = append(out, words(unescape(run), true)...), nil }
	for n := parent.FirstChild(); n != nil; n = n.NextSibling() {
		if t, ok := n.(*ast.Text); ok {
			if run = append(run, t.Value.Bytes(d)...); t.SoftLineBreak() || t.HardLineBreak() {
				run = append(run, '\n')
				if m := indentation.FindSubmatch(d[t.Value.Index().Stop:]); m != nil {
					run = append(run, m[1]...)
				}
			}
			continue
		}
		flush()
		if block, ok := n.(ast.BlockNode); ok && n.PreviousSibling() != nil {
			out = append(out, styling.Plain("\n")...)
			if block.HasBlankPreviousLines() {
				out = append(out, styling.Plain("\n")...)
			}
		}
		out = append(out, d.node(n, depth+1)...)
	}
	flush()
	return out
}

func (d document) node(n ast.Node, depth int) spans {
	wrap := func(kind styling.Kind) spans {
		if depth > maxNesting {
			return d.children(n, depth)
		}
		return styling.Wrap(kind, d.children(n, depth))
	}
	switch n := n.(type) {
	case *ast.Heading:
		return wrap(styling.Strong)
	case *ast.Blockquote:
		return wrap(styling.Quote)
	case *ast.CodeBlock:
		return spans{{Kind: styling.CodeBlock, Text: codeText(n.Value.Str(d)), Language: n.Info.Str(d)}}
	case *ast.CodeSpan:
		return spans{{Kind: styling.Code, Text: codeText(d.code(n))}}
	case *ast.AutoLink: // without brackets, where it ends is the reader's guess as much as ours
		return styling.Plain(entities.Replace(n.Label.Str(d)))
	case *ast.Link:
		return markdownLink("[", d.children(n, depth), n.Destination.Bytes(d), n.Title.Bytes(d))
	case *ast.Image:
		return markdownLink("![", d.children(n, depth), n.Destination.Bytes(d), n.Title.Bytes(d))
	case *sequenceNode:
		return sequence(n.source)
	case *delimited:
		if kind, ok := n.style(d); ok {
			return wrap(kind)
		}
		return slices.Concat(styling.Plain(n.mark), d.children(n, depth), styling.Plain(n.mark))
	}
	return d.children(n, depth)
}

// code returns a code span's text without its padding. Unlike CommonMark, it retains line breaks.
func (d document) code(n *ast.CodeSpan) string {
	raw := n.Value.Str(d)
	if len(n.Value.Value(d)) == len(raw)-2 {
		return raw[1 : len(raw)-1]
	}
	return raw
}

func markdownLink(opening string, label spans, destination, title []byte) (out spans) {
	if address := unescape(destination); scheme.MatchString(address) {
		out = link(label, address)
	} else { // such as handlers[0](request)
		out = slices.Concat(styling.Plain(opening), label, styling.Plain("]("+address+")"))
	}
	if len(title) > 0 {
		out = append(out, styling.Plain(` "`+unescape(title)+`"`)...)
	}
	return out
}

func unescape(raw []byte) string {
	return string(nonSpace.ReplaceAllFunc(raw, func(w []byte) []byte {
		keep := literal.Match(w)
		return escaped.ReplaceAllFunc(w, func(match []byte) []byte {
			switch {
			case match[0] != '\\':
				return text.NewDecoder().Decode(match)
			case keep:
				return match
			}
			return match[1:]
		})
	}))
}

var kindSequence, kindDelimited = ast.NewNodeKind("SlackSequence"), ast.NewNodeKind("Delimited")

// sequenceNode is one of Slack's sequences in angle brackets, which include Markdown's autolinks.
type sequenceNode struct {
	ast.BaseInline
	source string
}

func (*sequenceNode) Kind() ast.NodeKind          { return kindSequence }
func (n *sequenceNode) Dump([]byte) *ast.NodeDump { return ast.NewNodeDump(n, nil) }

type sequenceParser struct{}

func (sequenceParser) Trigger() []byte { return []byte{'<'} }

func (sequenceParser) Parse(_ ast.Node, block text.Reader, _ parser.Context) ast.Node {
	line, _ := block.PeekLine()
	match := controlHere.Find(line)
	if match == nil {
		return nil
	}
	block.Advance(len(match))

	n := &sequenceNode{source: string(match)}
	n.Init(n)
	return n
}

// delimited is emphasis or strikethrough. Unlike goldmark's nodes, it retains its delimiter.
type delimited struct {
	ast.BaseInline
	mark string
}

func (*delimited) Kind() ast.NodeKind          { return kindDelimited }
func (n *delimited) Dump([]byte) *ast.NodeDump { return ast.NewNodeDump(n, nil) }

// style returns false for delimiters that are likely to be text, as in 2*3*4, logs/*/*.gz or __init__.
func (n *delimited) style(d document) (styling.Kind, bool) {
	if before, ok := n.PreviousSibling().(*ast.Text); ok && !before.SoftLineBreak() && !before.HardLineBreak() {
		if v := before.Value.Bytes(d); len(v) > 0 && (util.IsAlphaNumeric(v[len(v)-1]) || v[len(v)-1] == '/') {
			return 0, false
		}
	}
	switch n.mark {
	case "**":
		return styling.Strong, true
	case "__":
		return styling.Strong, !n.isWord(d)
	case "~~":
		return styling.Strike, true
	}
	return styling.Emphasis, n.mark != "~"
}

// isWord reports whether the delimiters enclose only text without spaces or line breaks.
func (n *delimited) isWord(d document) bool {
	for child := n.FirstChild(); child != nil; child = child.NextSibling() {
		t, ok := child.(*ast.Text)
		if !ok || t.SoftLineBreak() || t.HardLineBreak() || bytes.ContainsRune(t.Value.Bytes(d), ' ') {
			return false
		}
	}
	return true
}

// delimiter parses the runs of one character.
type delimiter byte

func (c delimiter) Trigger() []byte                         { return []byte{byte(c)} }
func (c delimiter) IsDelimiter(b byte) bool                 { return b == byte(c) }
func (delimiter) CanOpenCloser(a, b *parser.Delimiter) bool { return a.Char == b.Char }
func (c delimiter) OnMatch(length int) ast.Node {
	n := &delimited{mark: strings.Repeat(string(rune(c)), length)}
	n.Init(n)
	return n
}

func (c delimiter) Parse(_ ast.Node, block text.Reader, pc parser.Context) ast.Node {
	return parser.ParseDelimiter(block, 1, c, pc)
}
