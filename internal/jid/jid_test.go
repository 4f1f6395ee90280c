package jid

import (
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	tests := []struct {
		in, want string
		bad      bool
	}{
		{in: "alice@example.com", want: "alice@example.com"},
		{in: "Alice@Example.COM/Phone", want: "alice@example.com/Phone"},
		{in: "example.com", want: "example.com"},
		{in: "example.com/res", want: "example.com/res"},
		{in: "a@b.c/d/e@f", want: "a@b.c/d/e@f"},
		{in: "jürgen@bücher.example/Büro", want: "jürgen@bücher.example/Büro"},
		{in: "ＡLICE@XN--BCHER-KVA.example.", want: "alice@bücher.example"},
		{in: "Σ@example.com/a\u00a0e\u0301", want: "σ@example.com/a é"},
		{in: "fußball@example.com/♚", want: "fußball@example.com/♚"},
		{in: "a@192.0.2.1", want: "a@192.0.2.1"},
		{in: "a@[2001:DB8::1]", want: "a@[2001:DB8::1]"},
		{in: "a@2001:db8::1", bad: true},
		{in: "a@[192.0.2.1]", bad: true},
		{in: "a@[fe80::1%eth0]", bad: true},
		{in: "♚@example.com", bad: true},
		{in: "a＠b@example.com", bad: true},
		{in: "a@example.com/\xff", bad: true},
		{in: "a@example.com...", bad: true},
		{in: "", bad: true},
		{in: "@example.com", bad: true},
		{in: "alice@", bad: true},
		{in: "alice@example.com/", bad: true},
		{in: "al ice@example.com", bad: true},
		{in: "al\"ice@example.com", bad: true},
		{in: "alice@example.com/\x01", bad: true},
		{in: strings.Repeat("a", 1024) + "@example.com", bad: true},
		{in: "alice@" + strings.Repeat("a.", 512) + "com", bad: true},
	}
	for _, tt := range tests {
		t.Run(tt.in, func(t *testing.T) {
			j, err := Parse(tt.in)
			if (err != nil) != tt.bad {
				t.Fatalf("Parse: %v, want an error: %v", err, tt.bad)
			}
			if err == nil && (j.String() != tt.want || string(j.Append(nil)) != tt.want) {
				t.Errorf("got %q, want %q", j, tt.want)
			}
		})
	}
}

// FuzzParse compares the fast path with the full rules, and parsing with rendering.
func FuzzParse(f *testing.F) {
	for _, s := range []string{"alice@example.com/r", "A@B/C", "example.com", "a@b.c/d@e/f", "ſ@ſ/ſ", "a@1.2.3.4", "a@[::1]", "a@x-.y"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		j, err := Parse(s)
		if err != nil {
			return
		}
		if full, ok := enforce(j.Local, j.Domain, j.Resource); !ok || full != j {
			t.Fatalf("%q: parsed as %q, but the full rules give %q, %v", s, j, full, ok)
		}
		again, err := Parse(j.String())
		if err != nil || again != j {
			t.Fatalf("%q does not parse back: %v, %v", j, again, err)
		}
	})
}
