package slack

import (
	"strings"
	"testing"
	"unicode/utf8"

	"muster/internal/format/styling"
)

// texts has an empty want where the text must not change.
var texts = map[string]struct{ text, want string }{
	"code block":           {"*Failed*\n```refused\nexit 1```\n<https://a.test|Runbook>", "*Failed*\n```\nrefused\nexit 1\n```\nRunbook (https://a.test)"},
	"code within a line":   {"a ```b &lt; :fire: <https://a.test>``` c", "a\n```\nb < :fire: https://a.test\n```\nc"},
	"code with language":   {text: "```json\n{}\n```"},
	"unclosed code block":  {"```a\n<https://a.test>", "\u2060```a\nhttps://a.test"},
	"inline code":          {text: "run `a :fire: **b** <!here>` now"},
	"quotes":               {"a\n&gt; b\n>c\n\nd", "a\n> b\n> c\n\nd"},
	"Slack styles":         {text: "*a* _b_ ~c~ # of errors\n# 5 \\\\host\\share **/src/**"},
	"emoji":                {":white_check_mark: *:red_circle:* :+1::skin-tone-2: :large_green_circle:: :own_logo:", "✅ *🔴* 👍🏻 🟢: :own_logo:"},
	"no emoji":             {text: "10:100:00 00:ab:cd:ef fe80::a:b std::thread::id https://a.test/:fire:/ a:x:b"},
	"no mention":           {text: "ann@channel.test https://a.test/@channel @channels @all-hands"},
	"Markdown styles":      {"**a** *b* ~~c~~ ***d*** __e f__ 状态：**高**", "*a* _b_ ~c~ _*d*_ *e f* 状态：*高*"},
	"Markdown links":       {"[a](https://a.test/x_(y)) ![b](https://b.test/i.png \"c\") <https://c.test|d> <!channel>", "a (<https://a.test/x_(y)>) b (https://b.test/i.png) \"c\" d (https://c.test) @all"},
	"Markdown blocks":      {"## T :white_check_mark:\n\n3. a\n7. b\n   * c\n\n> ```go\n> x\n> ```\n\n    y", "*T ✅*\n\n3. a\n7. b\n   * c\n\n> ```go\n> x\n> ```\n\n```\ny\n```"},
	"host name in bold":    {"**www.a.test**，已恢复 www.a.test/_b_/c", "*www.a.test*，已恢复 www.a.test/_b_/c"},
	"underscored word":     {"**a** __b*c__", "*a* __b*c__"},
	"padded code":          {"**a** `` b ``", "*a* `b`"},
	"Markdown table":       {"| **a** |\n|:-:|\n| b | c |", "| *a* |\n|:-:|\n| b | c |"},
	"Markdown escapes":     {`**a** \[b\] &lt;!here&gt; &amp;lt;`, "*a* [b] <!here> &lt;"},
	"Markdown backslashes": {`**a** \\srv\share C:\logs\_old\*.log .*\.example\.com 1\. b\_c`, `*a* \\srv\share C:\logs\_old\*.log .*\.example\.com 1. b_c`},
	"only a fence":         {"**a**\n> ```disk full\nb", "*a*\n> ```\n> disk full\n> ```\nb"},
	"Slack code in it":     {"**a**\n```b c\nd```\n[e](https://a.test)", "*a*\n```\nb c\nd\n```\ne (https://a.test)"},
	"text in Markdown": {"**a** 2*3*4 __init__ <nil> <b>x</b> f[0](y) https://a.test/_b_/*c*/d\n\n[1]: z",
		"*a* 2*3*4 __init__ <nil> <b>x</b> f[0](y) https://a.test/_b_/*c*/d\n\n[1]: z"},
}

func convert(text string) string { return styling.Write(new(reader).markup(styling.Clean(text))) }

func TestMarkup(t *testing.T) {
	for name, c := range texts {
		if c.want == "" {
			c.want = c.text
		}
		if got := convert(c.text); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestLongTextIsNotParsedToItsEnd(t *testing.T) {
	text := strings.Repeat("中\n", maxMarkup) + "**a** :fire:"
	if got := new(reader).markup(text); len(got) > maxMarkup || styling.Write(got) != text {
		t.Errorf("%d spans, or changed text", len(got))
	}
}

// endsInCode reports whether a code block is left open, by the rule of XEP-0393.
func endsInCode(body string) (open bool) {
	for line := range strings.SplitSeq(body, "\n") {
		if open && line == "```" || !open && strings.HasPrefix(line, "```") {
			open = !open
		}
	}
	return open
}

func FuzzMarkup(f *testing.F) {
	for _, c := range texts {
		f.Add(c.text)
	}
	for _, unit := range []string{">", "> a\n", "[", "![a](", "*a ", "_*", "`", "<!", ":a"} {
		f.Add("**a**\n" + strings.Repeat(unit, 100) + "a\nb")
	}
	f.Fuzz(func(t *testing.T, text string) {
		got := convert(text)
		if !utf8.ValidString(got) || len(got) > 32*len(text) || endsInCode(got) || got != styling.Clean(got) {
			t.Errorf("%q yields %q", text, got)
		}
		// Z is in no emoji code. Only entities, terminal colors and sequences in angle brackets may drop it, and a label that repeats its URL.
		if !strings.ContainsAny(text, "&\x1b<") && !strings.Contains(styling.Clean(text), "](") && strings.Count(got, "Z") != strings.Count(text, "Z") {
			t.Errorf("%q loses text: %q", text, got)
		}
	})
}
