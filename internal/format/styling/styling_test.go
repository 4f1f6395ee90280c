package styling

import (
	"encoding/json"
	"os"
	"slices"
	"testing"
)

// The web chat's styling.test.mjs finds the links in the same texts.
func TestLinks(t *testing.T) {
	data, err := os.ReadFile("testdata/links.json")
	var examples []struct{ Before, Label, URL, After, Text string }
	if err != nil || json.Unmarshal(data, &examples) != nil || len(examples) == 0 {
		t.Fatal("cannot read the examples:", err)
	}
	for _, e := range examples {
		if got := Write([]Span{{Text: e.Before}, {Kind: Link, Text: e.URL, Children: Plain(e.Label)}, {Text: e.After}}); got != e.Text {
			t.Errorf("got %q, want %q", got, e.Text)
		}
	}
}

func TestWrite(t *testing.T) {
	code := []Span{{Kind: CodeBlock, Text: "x"}}
	for name, c := range map[string]struct {
		spans []Span
		want  string
	}{
		"block within a line":  {slices.Concat(Plain("a "), code, Plain(" b")), "a\n```\nx\n```\nb"},
		"adjacent blocks":      {slices.Concat(code, Plain("\n"), code, Plain("\n\n"), code), "```\nx\n```\n```\nx\n```\n\n```\nx\n```"},
		"fence in code":        {[]Span{{Kind: CodeBlock, Text: "a\n```\nb"}}, "```\na\n\u2060```\nb\n```"},
		"code in a quote":      {Wrap(Quote, code), "> ```\n> x\n> ```"},
		"text starts no block": {Plain("\x1b[31m```a\r> b > c"), "\u2060```a\n\u2060> b > c"},
		"text is no mention":   {append(Plain("@all @here a@all.test @allen http://a/?@all "), Span{Kind: Mention, Text: "@all"}), "@\u2060all @\u2060here a@all.test @allen http://a/?@all @all"},
		"white space":          {Wrap(Strong, Plain(" a ")), " *a* "},
		"nested":               {Wrap(Strong, Wrap(Emphasis, Plain("a"))), "*_a_*"},
		"directive in a span":  {Wrap(Strong, Plain("2*3")), "2*3"},
	} {
		if got := Write(c.spans); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
