package phrase

import (
	"fmt"
	"testing"
)

func TestMatch(t *testing.T) {
	for _, c := range []struct{ format, text, want string }{
		{"plain", "plain", "[] true"},
		{"plain", "plain text", "[] false"},
		{"%d of %.5s", "1 of a of b", "[1 a of b] true"},
		{"%d %% full", "80 % full", "[80] true"},
		{"ab%sba", "aba", "[] false"},
		{"node %s: %s", "node a", "[] false"},
	} {
		if got := fmt.Sprintln(Compile(c.format).Match(c.text)); got != c.want+"\n" {
			t.Errorf("%q on %q: got %s want %s", c.format, c.text, got, c.want)
		}
	}
}

var (
	general  = New("test.general", "node %s")
	specific = New("test.specific", "node %s is down")
)

func TestFindPrefersTheSpecific(t *testing.T) {
	if found := Find(specific.Text("a")); len(found) != 2 || found[0].Key != specific.Key || found[1].Key != general.Key {
		t.Errorf("found %v", found)
	}
}

// FuzzMatch checks that a pattern recognizes its own output, whatever the arguments contain.
func FuzzMatch(f *testing.F) {
	f.Add("a: b", "%s.")
	f.Fuzz(func(t *testing.T, a, b string) {
		Compile(a).Match(b)
		p := Compile("node %s: %s.")
		text := p.Text(a, b)
		if args, ok := p.Match(text); !ok || p.Text(args...) != text {
			t.Errorf("%q yields %q, %v", text, args, ok)
		}
	})
}
