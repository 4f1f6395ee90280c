package namematch

import (
	"cmp"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
)

type example struct {
	Name    string
	Others  []string // in the room
	Yes, No []string
}

func check(t *testing.T, examples []example, matches func(e example, input string) bool) {
	t.Helper()
	if len(examples) == 0 {
		t.Fatal("no examples")
	}

	for _, e := range examples {
		for i, input := range slices.Concat(e.Yes, e.No) {
			if got := matches(e, input); got != (i < len(e.Yes)) {
				t.Errorf("%q matches %q: %t", input, e.Name, got)
			}
		}
	}
}

func finds(name, term string) bool { return Matches(Fold(name)+Spellings(name), Words(Fold(term))) }

// TestExamples shares its table with the web chat's unit tests.
func TestExamples(t *testing.T) {
	var examples struct {
		Readings     Readings
		Specific     map[string]bool
		Search, Text []example
	}
	data, err := os.ReadFile("testdata/examples.json")
	if err = cmp.Or(err, json.Unmarshal(data, &examples)); err != nil {
		t.Fatal(err)
	}

	check(t, examples.Search, func(e example, term string) bool { return finds(e.Name, term) })
	check(t, examples.Text, func(e example, text string) bool {
		return NewText(text, func() []string { return append(e.Others, e.Name) }).Names(e.Name)
	})
	for term, want := range examples.Specific {
		if Specific(term) != want {
			t.Errorf("%q is specific: %t", term, !want)
		}
	}

	served := AllReadings()
	for syllable, characters := range examples.Readings.Characters {
		if missing := strings.Trim(characters, served.Characters[syllable]); missing != "" {
			t.Errorf("the web chat does not get the reading %s for %s", syllable, missing)
		}
	}
}

func FuzzNames(f *testing.F) {
	f.Add("malice, alice", "alice")
	f.Add("aaaa", "a")
	f.Add("\xff\xffa", "\xff")
	f.Add("@王伟东", "王伟")
	f.Fuzz(func(t *testing.T, text, name string) {
		if strings.TrimSpace(name) != "" && !NewText(text+"("+name+")", nil).Names(name) {
			t.Errorf("%q is not found after %q", name, text)
		}

		NewText(text, func() []string { return Words(text) }).Names(name)
		if !finds(name, name) {
			t.Errorf("%q does not find itself", name)
		}
	})
}

func TestVariantsKeepTheirPinyin(t *testing.T) {
	for variant, usual := range variants {
		if want := reading(variant); want != "" && reading(usual) != want {
			t.Errorf("%c reads %q, but %c reads %q", variant, want, usual, reading(usual))
		}
	}
}
