package jid

import (
	"strings"
	"testing"
)

func TestExplainUser(t *testing.T) {
	for _, tt := range []struct {
		in   string
		want []string // parts of the explanation; none: it is an address
	}{
		{"alice@example.com", nil},
		{"Jürgen@example.com", nil},
		{"o'brien@example.com", []string{"the letter '", `o\27brien@example.com`, "XEP-0106"}},
		{"anna maria@example.com", []string{"a space", `anna\20maria@example.com`}},
		{"alice @example.com", []string{"a space", "; alice@example.com can be used"}},
		{"a@b@example.com", []string{"the letter @", `a\40b@example.com`}},
		{"r&d@example.com", []string{"the letter &", `r\26d@example.com`}},
		{"tab\tbed@example.com", []string{"U+0009"}},
		{"alice", []string{"name@domain"}},
		{"@example.com", []string{"empty"}},
		{"alice@exa mple.com", []string{"not a valid domain"}},
		{"alice@example.com/phone", []string{"omit /phone", "alice@example.com"}},
		{strings.Repeat("x", 2000) + "@example.com", []string{"1023 bytes"}},
	} {
		got := ExplainUser(tt.in)
		if (got == "") != (tt.want == nil) {
			t.Errorf("%q: %q", tt.in, got)
		}
		for _, part := range tt.want {
			if !strings.Contains(got, part) {
				t.Errorf("%q: %q lacks %q", tt.in, got, part)
			}
		}
	}
}

// TestEscape holds the examples of XEP-0106 section 5.1.
func TestEscape(t *testing.T) {
	for in, want := range map[string]string{
		"space cadet": `space\20cadet`, `call me "ishmael"`: `call\20me\20\22ishmael\22`, "at&t guy": `at\26t\20guy`, "d'artagnan": `d\27artagnan`,
		"/.fanboy": `\2f.fanboy`, "::foo::": `\3a\3afoo\3a\3a`, "<foo>": `\3cfoo\3e`, "user@host": `user\40host`, `c:\net`: `c\3a\net`,
		`c:\\net`: `c\3a\\net`, `c:\cool stuff`: `c\3a\cool\20stuff`, `c:\5commas`: `c\3a\5c5commas`, " bob ": "bob",
	} {
		if got := Escape(in); got != want {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
}
