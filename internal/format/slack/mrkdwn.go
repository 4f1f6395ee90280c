package slack

import (
	"cmp"
	"regexp"
	"strings"

	"muster/internal/format/styling"
)

type spans = []styling.Span

// Other text in angle brackets, such as Go's <nil>, stays: few senders escape it.
const controlPattern = `<(?:[!@#]|[a-z]+://|mailto:|tel:|xmpp:|sip:)[^<>\n]+>`

var (
	control       = regexp.MustCompile(controlPattern)
	controlOrCode = regexp.MustCompile(controlPattern + "|`[^`\\s](?:[^`\n]*[^`\\s])?`")
	codeBlock     = regexp.MustCompile("(?s)```(.+?`*)```")
	language      = regexp.MustCompile(`(?s)^([a-z][a-z\d+#-]*)\n(.+)\n$`)
	quoteMark     = regexp.MustCompile(`^(?:>|&gt;) ?`)
	entities      = strings.NewReplacer("&lt;", "<", "&gt;", ">", "&amp;", "&")
	broadcasts    = map[string]string{"channel": "@all", "everyone": "@all", "all": "@all", "here": "@here"}
)

// split converts the matches of a pattern with one function, and the text between them with another.
func split(pattern *regexp.Regexp, text string, match, between func(string) spans) (out spans) {
	from := 0
	for _, at := range pattern.FindAllStringIndex(text, -1) {
		out = append(append(out, between(text[from:at[0]])...), match(text[at[0]:at[1]])...)
		from = at[1]
	}
	return append(out, between(text[from:])...)
}

// splitCode finds code blocks by Slack's rule, under which the backticks may be anywhere in a line.
func splitCode(text string, prose func(string) spans) spans {
	return split(codeBlock, text, func(block string) spans {
		code := styling.Span{Kind: styling.CodeBlock, Text: block[3 : len(block)-3]}
		if m := language.FindStringSubmatch(code.Text); m != nil {
			code.Language, code.Text = m[1], m[2]
		}
		code.Text = codeText(code.Text)
		return spans{code}
	}, prose)
}

// codeText resolves entities, and the brackets that Slack requires around URLs even in code.
func codeText(code string) string {
	return entities.Replace(control.ReplaceAllStringFunc(code, func(sequence string) string {
		if strings.ContainsAny(sequence[1:2], "!@#") {
			return sequence
		}
		target, label, _ := strings.Cut(sequence[1:len(sequence)-1], "|")
		if label == "" || label == target {
			return target
		}
		return label + " (" + target + ")"
	}))
}

// mrkdwn parses Slack's markup outside code blocks. Bold, italics and strikethrough remain text, since XEP-0393 has the
// same directives.
func mrkdwn(text string) (out spans) {
	var quoted []string
	endQuote := func() {
		out, quoted = append(out, styling.Wrap(styling.Quote, inline(strings.Join(quoted, "\n")))...), nil
	}
	for i, line := range strings.Split(text, "\n") {
		if mark := quoteMark.FindString(line); mark != "" {
			if len(quoted) == 0 && i > 0 {
				out = append(out, styling.Plain("\n")...)
			}
			quoted = append(quoted, line[len(mark):])
			continue
		}
		if endQuote(); i > 0 {
			line = "\n" + line
		}
		out = append(out, inline(line)...)
	}
	endQuote()
	return out
}

func inline(text string) spans {
	return split(controlOrCode, text, func(match string) spans {
		if match[0] == '`' {
			return spans{{Kind: styling.Code, Text: codeText(match[1 : len(match)-1])}}
		}
		return sequence(match)
	}, func(text string) spans { return words(entities.Replace(text), true) })
}

// sequence converts a link, a mention or a date in angle brackets.
func sequence(text string) spans {
	target, label, _ := strings.Cut(entities.Replace(text[1:len(text)-1]), "|")
	switch sign, name := text[1:2], target[1:]; {
	case sign == "!" && broadcasts[name] != "":
		return spans{{Kind: styling.Mention, Text: broadcasts[name]}}
	case sign == "!":
		return styling.Plain(cmp.Or(label, text))
	case sign == "@" || sign == "#":
		return words(sign+strings.TrimPrefix(cmp.Or(label, name), sign), sign == "@")
	}
	return link(words(label, false), target)
}

func link(label spans, address string) spans {
	if address == "" {
		return label
	}
	return spans{{Kind: styling.Link, Text: address, Children: label}}
}
